/** The tutorial graph: Ada Lovelace and her circle. */

/** Every node of the example has this value in `from`, so that it can be removed without touching others. */
const MARK = "first steps";

const PEOPLE: [string, number][] = [
  ["Ada Lovelace", 1815],
  ["Charles Babbage", 1791],
  ["Mary Somerville", 1780],
  ["Augustus De Morgan", 1806],
  ["Luigi Menabrea", 1809],
  ["Michael Faraday", 1791],
  ["Charles Wheatstone", 1802],
  ["Charles Dickens", 1812],
  ["John Herschel", 1792],
  ["William Herschel", 1738],
  ["Caroline Herschel", 1750],
  ["Annabella Byron", 1792],
  ["Lord Byron", 1788],
];

const THINGS: [label: string, name: string, year: number][] = [
  ["Machine", "Difference Engine", 1822],
  ["Machine", "Analytical Engine", 1837],
  ["Text", "Sketch of the Analytical Engine", 1842],
  ["Text", "Notes by the Translator", 1843],
  ["Text", "On the Connexion of the Physical Sciences", 1834],
];

const RELATIONSHIPS: Record<string, [string, string][]> = {
  KNOWS: [
    ["Ada Lovelace", "Charles Babbage"],
    ["Ada Lovelace", "Michael Faraday"],
    ["Ada Lovelace", "Charles Wheatstone"],
    ["Ada Lovelace", "Charles Dickens"],
    ["Charles Babbage", "John Herschel"],
    ["Charles Babbage", "Mary Somerville"],
    ["Charles Babbage", "Charles Wheatstone"],
    ["Charles Babbage", "Charles Dickens"],
    ["Charles Babbage", "Luigi Menabrea"],
    ["Michael Faraday", "Charles Babbage"],
    ["Mary Somerville", "John Herschel"],
  ],
  TAUGHT: [
    ["Mary Somerville", "Ada Lovelace"],
    ["Augustus De Morgan", "Ada Lovelace"],
  ],
  PARENT_OF: [
    ["Annabella Byron", "Ada Lovelace"],
    ["Lord Byron", "Ada Lovelace"],
    ["William Herschel", "John Herschel"],
  ],
  SISTER_OF: [["Caroline Herschel", "William Herschel"]],
  DESIGNED: [
    ["Charles Babbage", "Difference Engine"],
    ["Charles Babbage", "Analytical Engine"],
  ],
  WROTE: [
    ["Luigi Menabrea", "Sketch of the Analytical Engine"],
    ["Ada Lovelace", "Notes by the Translator"],
    ["Mary Somerville", "On the Connexion of the Physical Sciences"],
  ],
  TRANSLATED: [["Ada Lovelace", "Sketch of the Analytical Engine"]],
  DESCRIBES: [
    ["Sketch of the Analytical Engine", "Analytical Engine"],
    ["Notes by the Translator", "Analytical Engine"],
  ],
};

/** Writes the graph as one statement. Running it again changes nothing. */
export function createExample(): string {
  const names = new Map<string, string>();
  const node = (label: string, name: string, properties: string) => {
    names.set(name, `n${names.size}`);
    return `MERGE (${names.get(name)}:${label} {name: '${name}', from: '${MARK}'}) SET ${names.get(name)}.${properties}`;
  };
  const people = PEOPLE.map(([name, born]) => node("Person", name, `born = ${born}`));
  const things = THINGS.map(([label, name, year]) => node(label, name, `year = ${year}`));
  const relationships = Object.entries(RELATIONSHIPS).flatMap(([type, pairs]) =>
    pairs.map(([from, to]) => `MERGE (${names.get(from)})-[:${type}]->(${names.get(to)})`),
  );
  return [...people, ...things, ...relationships].join("\n");
}

export const REMOVE_EXAMPLE = `MATCH (n:Person|Machine|Text {from: '${MARK}'}) DETACH DELETE n`;
/** Looks at machines only, because a database may have millions of people. */
export const COUNT_EXAMPLE = `MATCH (n:Machine {from: '${MARK}'}) RETURN count(n) AS nodes`;

export interface Lesson {
  title: string;
  query: string;
  explanation: string;
}

export const LESSONS: Lesson[] = [
  {
    title: "What is in the graph?",
    query: "MATCH (n) RETURN n LIMIT 100",
    explanation:
      "MATCH looks for a pattern. Parentheses stand for a node; this pattern matches any node. The console adds the relationships between the nodes.",
  },
  {
    title: "Who was born before 1800?",
    query: "MATCH (p:Person)\nWHERE p.born < 1800\nRETURN p.name AS name, p.born AS born\nORDER BY born",
    explanation:
      "A colon comes before a label. WHERE keeps the matches for which the condition is true. RETURN names the columns.",
  },
  {
    title: "Whom could Ada meet through friends?",
    query:
      "MATCH (ada:Person {name: 'Ada Lovelace'})-[:KNOWS]-(friend)-[:KNOWS]-(other)\nWHERE NOT (ada)-[:KNOWS]-(other)\n" +
      "RETURN other.name AS name, collect(friend.name) AS through",
    explanation:
      "Square brackets stand for a relationship, and a colon comes before its type. collect() makes a list for each name.",
  },
  {
    title: "How are two people connected?",
    query:
      "MATCH p = shortestPath((a:Person {name: 'Caroline Herschel'})-[*]-(b:Person {name: 'Ada Lovelace'}))\nRETURN p",
    explanation:
      "The star stands for any number of steps. shortestPath() finds a path with as few of them as possible.",
  },
  {
    title: "How does the database find this?",
    query:
      "PROFILE MATCH (p:Person)-[:WROTE]->(t:Text)-[:DESCRIBES]->(m:Machine)\nRETURN p.name AS author, t.name AS text, m.name AS machine",
    explanation:
      "PROFILE shows the steps of a query, and how much time each of them took. EXPLAIN shows them without running the query.",
  },
];
