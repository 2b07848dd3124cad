// Neo4j's GraphQL library: mutations, filters, aggregations, pages, abstract types and authorization.

import { appendFileSync } from "node:fs";
import { Neo4jGraphQL } from "@neo4j/graphql";
import { graphql } from "graphql";
import neo4j from "neo4j-driver";

const typeDefs = `
  interface Production { title: String! }
  union Favourite = Movie | Person
  type Movie implements Production @node
    @fulltext(indexes: [{ indexName: "titles", queryName: "moviesByTitle", fields: ["title"] }])
    @vector(indexes: [{ indexName: "plots", queryName: "moviesByPlot", embeddingProperty: "plot" }]) {
    id: ID! @id
    title: String!
    year: Int
    rating: Float
    takings: BigInt
    tags: [String!]
    plot: [Float!]
    released: DateTime
    length: Duration
    place: Point
    created: DateTime @timestamp(operations: [CREATE])
    actors: [Person!]! @relationship(type: "ACTED_IN", direction: IN, properties: "Role")
    castSize: Int @cypher(statement: "RETURN COUNT { (this)<-[:ACTED_IN]-() } AS n", columnName: "n")
  }
  type Series implements Production @node { title: String! episodes: Int }
  type Person @node {
    name: String!
    born: Date
    actedIn: [Production!]! @relationship(type: "ACTED_IN", direction: OUT, properties: "Role")
    likes: [Favourite!]! @relationship(type: "LIKES", direction: OUT)
    friends: [Person!]! @relationship(type: "KNOWS", direction: OUT, queryDirection: UNDIRECTED)
  }
  type Role @relationshipProperties { role: String minutes: Int }
  type Note @node @authorization(
    filter: [{ operations: [READ], where: { node: { owner: { eq: "$jwt.sub" } } } }]
    validate: [{ operations: [CREATE, UPDATE], where: { node: { owner: { eq: "$jwt.sub" } } } }]
  ) { owner: String! text: String }
  type Query {
    newest: [Movie!]! @cypher(statement: "MATCH (m:Movie) RETURN m ORDER BY m.year DESC LIMIT 1", columnName: "m")
  }`;

const MATRIX = `where: { title: { eq: "The Matrix" } }`;
const KEANU = `where: { name: { eq: "Keanu" } }`;
const BY_TITLE = "sort: [{ title: ASC }]";
const CREATED = "info { nodesCreated relationshipsCreated }";
const UPDATED = "info { nodesCreated nodesDeleted relationshipsCreated relationshipsDeleted }";
const CAST = `{ movies(${BY_TITLE}) { title actors(sort: [{ name: ASC }]) { name } } }`;

const OPERATIONS = {
  "create, nested": `mutation { createMovies(input: [
    { title: "The Matrix", year: 1999, rating: 8.7, takings: "4670000000", tags: ["action"], plot: [1, 0],
      released: "1999-03-31T12:00:00Z", length: "PT2H16M", place: { longitude: 151.2, latitude: -33.9 },
      actors: { create: [{ node: { name: "Keanu", born: "1964-09-02" }, edge: { role: "Neo", minutes: 90 } },
                         { node: { name: "Carrie" }, edge: { role: "Trinity", minutes: 50 } }] } },
    { title: "Memento", year: 2000, rating: 8.4, plot: [0, 1] }
  ]) { ${CREATED} movies { title year takings released length place { latitude srid } } } }`,
  "create and connect": `mutation { createMovies(input: [{ title: "Speed", year: 1994, rating: 7.3, plot: [1, 1],
    actors: { connect: [{ where: { node: { name: { eq: "Keanu" } } }, edge: { role: "Jack", minutes: 100 } }] }
  }]) { ${CREATED} movies { actors { name born } } } }`,
  "create through an interface and a union": `mutation { createPeople(input: [{ name: "Hugo",
    actedIn: { create: [{ node: { Series: { title: "Rake", episodes: 40 } }, edge: { role: "Graham" } }] },
    likes: { Movie: { connect: [{ where: { node: { year: { eq: 2000 } } } }] } },
    friends: { connect: [{ where: { node: { name: { startsWith: "K" } } } }] } }]) { ${CREATED} } }`,
  "sort and page": `{ movies(sort: [{ year: DESC }], limit: 2, offset: 1) { title castSize } }`,
  "filter by values": `{ movies(${BY_TITLE}, where: { OR: [{ tags: { includes: "action" } },
    { NOT: { rating: { gte: 8 } }, title: { contains: "pee" } }] }) { title } }`,
  "filter by time and place": `{ movies(where: { released: { lt: "2000-01-01T00:00:00Z" }, length: { gt: "PT2H" },
    place: { distance: { from: { longitude: 151, latitude: -34 }, lt: 50000 } } }) { title } }`,
  ...Object.fromEntries(["some", "all", "none", "single"].map((quantifier) => [
    `filter by ${quantifier} of the actors`,
    `{ movies(${BY_TITLE}, where: { actors: { ${quantifier}: { name: { eq: "Keanu" } } } }) { title } }`,
  ])),
  "filter by an aggregate": `{ movies(where: { actorsConnection: { aggregate: { count: { nodes: { gt: 1 } },
    edge: { minutes: { average: { eq: 70 } } } } } }) { title } }`,
  "filter and sort by a computed field": `{ movies(where: { castSize: { gt: 0 } }, sort: [{ castSize: ASC }]) { title } }`,
  connections: `{ moviesConnection(first: 2, ${BY_TITLE}) { totalCount pageInfo { hasNextPage endCursor }
    edges { node { title actorsConnection(sort: [{ edge: { minutes: DESC } }]) {
      totalCount edges { properties { role } node { name } } } } } } }`,
  aggregates: `{ moviesConnection { aggregate { count { nodes } node { title { longest shortest }
    year { min max average sum } released { min } } } } }`,
  "nested aggregates": `{ movies(${MATRIX}) { actorsConnection { aggregate { count { nodes edges }
    edge { minutes { sum max } } node { name { longest } } } } } }`,
  "an interface": `{ productions(${BY_TITLE}) { __typename title ... on Series { episodes } } }`,
  "a union, and both directions": `{ people(sort: [{ name: ASC }]) { name friends { name }
    likes { ... on Movie { title } } actedIn(${BY_TITLE}) { __typename title } } }`,
  "a query in Cypher": `{ newest { title castSize } }`,
  "full-text search": `{ moviesByTitle(phrase: "matrix") { edges { node { title } } } }`,
  "vector search": `{ moviesByPlot(vector: [1, 0.2], sort: [{ score: DESC }]) { edges { node { title } } } }`,
  "update values": `mutation { updateMovies(${MATRIX}, update: { year: { add: 1 }, rating: { multiply: 2 },
    tags: { push: ["classic"] } }) { movies { year rating tags } } }`,
  "update, nested": `mutation { updateMovies(${MATRIX}, update: { actors: [
    { update: { where: { node: { name: { eq: "Keanu" } } }, edge: { minutes: { add: 5 } }, node: { born: { set: null } } } },
    { disconnect: [{ where: { node: { name: { eq: "Carrie" } } } }] },
    { connect: [{ where: { node: { name: { eq: "Hugo" } } }, edge: { role: "Smith" } }] },
    { create: [{ node: { name: "Laurence" }, edge: { role: "Morpheus" } }] }
  ] }) { ${UPDATED} movies { actorsConnection(sort: [{ node: { name: ASC } }]) {
    edges { properties { role minutes } node { name born } } } } } }`,
  "update with a nested delete": `mutation { updatePeople(${KEANU}, update: { actedIn: [
    { delete: [{ where: { node: { title: { eq: "Speed" } } } }] }] }) { ${UPDATED} } }`,
  "the cast after the updates": CAST,
  "create a note of one's own": `mutation { createNotes(input: [{ owner: "ada", text: "a" }]) { notes { text } } }`,
  "read one's own notes": `{ notes { owner text } }`,
  "delete, nested": `mutation { deleteMovies(${MATRIX}, delete: { actors: [
    { where: { node: { name: { in: ["Hugo", "Laurence"] } } } }] }) { nodesDeleted relationshipsDeleted } }`,
  "the cast after the deletion": CAST,
};

const REJECTED = {
  "create another's note": `mutation { createNotes(input: [{ owner: "bob" }]) { notes { text } } }`,
  "give a note away": `mutation { updateNotes(update: { owner: { set: "bob" } }) { notes { text } } }`,
  "violate a constraint": `mutation { createMovies(input: [{ title: "Memento" }]) { movies { title } } }`,
  "overflow an integer": `mutation { updateMovies(update: { year: { add: 2147483647 } }) { movies { year } } }`,
};

async function step(name, action) {
  const outcome = await action().then((result) => ({ result }), (error) => ({ error: String(error) }));
  appendFileSync("steps.jsonl", JSON.stringify({ step: name, ...outcome }) + "\n");
}

const { NEO4J_URI, NEO4J_USER, NEO4J_PASSWORD } = process.env;
const driver = neo4j.driver(NEO4J_URI, neo4j.auth.basic(NEO4J_USER, NEO4J_PASSWORD));
const library = new Neo4jGraphQL({ typeDefs, driver, features: { authorization: { key: "unused" } } });
const schema = await library.getSchema();
const execute = (source) => graphql({ schema, source, contextValue: { jwt: { sub: "ada" } } });

await step("the server is compatible", () => library.checkNeo4jCompat());
await step("the indexes are found", async () => {
  await driver.executeQuery("CREATE CONSTRAINT FOR (m:Movie) REQUIRE m.title IS UNIQUE");
  await driver.executeQuery("CREATE FULLTEXT INDEX titles FOR (m:Movie) ON EACH [m.title]");
  await driver.executeQuery("CREATE VECTOR INDEX plots FOR (m:Movie) ON m.plot");
  await driver.executeQuery("CALL db.awaitIndexes()");
  await library.assertIndexesAndConstraints();
});
for (const [name, source] of Object.entries(OPERATIONS)) {
  await step(name, async () => {
    const { data, errors } = await execute(source);
    if (errors) throw errors[0];
    return data;
  });
}
for (const [name, source] of Object.entries(REJECTED)) {
  // The library translates these server errors into its own.
  await step(`rejected: ${name}`, async () => (await execute(source)).errors[0].message);
}
await step("the rejected mutations have no effect", () => execute("{ notes { owner } movies { year } }"));
await driver.close();
