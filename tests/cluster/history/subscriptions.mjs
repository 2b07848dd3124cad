// Subscribes with @neo4j/graphql, changes the graph, and prints each event that arrives as a line of JSON.
import { createRequire } from "node:module";

const require = createRequire(`${process.cwd()}/`);
const { Neo4jGraphQL, Neo4jGraphQLSubscriptionsCDCEngine } = require("@neo4j/graphql");
const { graphql, parse, subscribe } = require("graphql");
const neo4j = require("neo4j-driver");

const driver = neo4j.driver(process.argv[2]);
const subscriptions = new Neo4jGraphQLSubscriptionsCDCEngine({ driver, pollTime: 50 });
const typeDefs = "type Film @node @subscription { title: String!, year: Int }";
const schema = await new Neo4jGraphQL({ typeDefs, driver, features: { subscriptions } }).getSchema();

async function printNext(fields, change) {
  const events = await subscribe({ schema, document: parse(`subscription { ${fields} }`), contextValue: {} });
  const next = events.next();
  await change();
  console.log(JSON.stringify((await next).value));
}

const mutate = (text) => graphql({ schema, source: `mutation { ${text} }`, contextValue: {} });
await printNext("filmCreated { createdFilm { title } }", () =>
  mutate('createFilms(input: [{title: "Metropolis"}]) { info { nodesCreated } }'),
);
await printNext("filmUpdated { previousState { year } updatedFilm { year } }", () =>
  driver.executeQuery("CREATE (:Other) WITH 1 AS one MATCH (f:Film) SET f.year = 1927"),
);
await printNext("filmDeleted { deletedFilm { title year } }", () => mutate("deleteFilms { nodesDeleted }"));
subscriptions.close();
await driver.close();
