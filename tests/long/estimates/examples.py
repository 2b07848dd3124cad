"""An example data set: a social network with skewed distributions, and queries on it."""

__all__ = ["QUERIES", "SETUP"]

#: A tenth of the people write most posts, comments form trees below posts, and some tags are used far more than others.
SETUP = """
CREATE INDEX FOR (p:Person) ON (p.id);
CREATE INDEX FOR (p:Post) ON (p.id);
CREATE INDEX FOR (t:Tag) ON (t.name);
UNWIND range(0, 19) AS i CREATE (:City {name: 'City ' + i, size: i * i});
UNWIND range(0, 99) AS i CREATE (:Tag {name: 'tag' + i});
UNWIND range(0, 1999) AS i MATCH (c:City {name: 'City ' + toInteger(sqrt(i % 400))})
CREATE (:Person {id: i, name: 'Name ' + (i % 300), born: 1950 + i % 60})-[:LIVES_IN]->(c);
UNWIND range(0, 9999) AS i MATCH (a:Person {id: i % 2000}), (b:Person {id: (i * i + 7) % 2000})
WHERE a <> b CREATE (a)-[:KNOWS {since: 2000 + i % 20}]->(b);
UNWIND range(0, 4999) AS i MATCH (p:Person {id: (i * i) % 200}), (t:Tag {name: 'tag' + toInteger(sqrt(i % 10000))})
CREATE (p)-[:WROTE]->(m:Post:Message {id: i, day: i % 365, language: CASE i % 20 WHEN 0 THEN 'sv' ELSE 'en' END}),
  (m)-[:HAS_TAG]->(t);
UNWIND range(0, 9999) AS i MATCH (p:Person {id: i % 2000}), (m:Post {id: (i * 7) % 1000})
CREATE (p)-[:WROTE]->(:Comment:Message {id: 10000 + i, day: i % 365})-[:REPLY_OF]->(m);
CREATE INDEX FOR (c:Comment) ON (c.id);
UNWIND range(0, 9999) AS i MATCH (p:Person {id: i % 2000}), (m:Comment {id: 10000 + (i * 3) % 5000})
CREATE (p)-[:WROTE]->(:Comment:Message {id: 20000 + i, day: i % 365})-[:REPLY_OF]->(m)
"""

QUERIES = (
    "MATCH (p:Person {id: 7}) RETURN p.name",
    "MATCH (p:Person {id: 7})-[:KNOWS]->(f) RETURN f.name",
    "MATCH (p:Person {id: 7})-[:KNOWS]-(f)-[:KNOWS]-(g) RETURN count(DISTINCT g)",
    "MATCH (p:Person {id: 7})-[:KNOWS*1..3]-(f:Person) RETURN count(DISTINCT f)",
    "MATCH (p:Person)-[:LIVES_IN]->(c:City {name: 'City 3'}) RETURN count(*)",
    "MATCH (p:Person)-[:LIVES_IN]->(c:City) RETURN c.name, count(*) AS people ORDER BY people DESC LIMIT 5",
    "MATCH (p:Person)-[:WROTE]->(m:Post)-[:HAS_TAG]->(t:Tag {name: 'tag3'}) RETURN p.name, m.id",
    "MATCH (t:Tag)<-[:HAS_TAG]-(m:Post) WHERE m.language = 'sv' RETURN t.name, count(*)",
    "MATCH (c:Comment)-[:REPLY_OF*1..]->(m:Post) WHERE m.day = 7 RETURN count(*)",
    "MATCH (c:Comment)-[:REPLY_OF*1..]->(m:Post {id: 7}) RETURN c.id",
    "MATCH (c:Comment {id: 20007})-[:REPLY_OF*1..]->(m:Post) RETURN m.id",
    "MATCH (p:Person {id: 7})-[:WROTE]->(m:Message) RETURN m.id",
    "MATCH (p:Person {id: 7})-[:WROTE]->(c:Comment)-[:REPLY_OF]->(m:Post)<-[:WROTE]-(q) RETURN q.name, count(*)",
    "MATCH (a:Person)-[:KNOWS]->(b)-[:KNOWS]->(c)-[:KNOWS]->(a) RETURN count(*)",
    "MATCH (a:Person {name: 'Name 3'}), (b:Person {name: 'Name 4'}) RETURN count(*)",
    "MATCH (a:Person), (b:Person) WHERE a.name = b.name AND a.id < b.id RETURN count(*)",
    "MATCH (p:Person) WHERE p.born = 1980 RETURN count(*)",
    "MATCH (p:Person) WHERE p.born > 1980 AND p.born < 1985 RETURN count(*)",
    "MATCH (p:Person) WHERE p.id = 7 OR p.id = 9 RETURN p.name",
    "MATCH (p:Person) WHERE p.id > 10 AND p.id < 20 RETURN p.name",
    "MATCH (p:Person) WHERE p.id IN range(1, 500) RETURN count(*)",
    "MATCH (p:Person) WHERE p.name STARTS WITH 'Name 29' RETURN count(*)",
    "MATCH (p:Person) WHERE p.nickname IS NULL RETURN count(*)",
    "MATCH (p:Person) WHERE p.nickname IS NOT NULL RETURN count(*)",
    "MATCH (p:Person) WHERE NOT (p)-[:WROTE]->(:Post) RETURN count(*)",
    "MATCH (p:Person) WHERE p.born <> 1980 RETURN count(*)",
    "MATCH (m:Message) RETURN m.day, count(*)",
    "MATCH (m:Message) RETURN DISTINCT m.language",
    "MATCH (p:Person) OPTIONAL MATCH (p)-[:WROTE]->(m:Post) RETURN p.id, count(m)",
    "MATCH (a:Person {id: 1}), (b:Person {id: 2}) MATCH p = shortestPath((a)-[:KNOWS*]-(b)) RETURN length(p)",
    "UNWIND range(1, 300) AS id MATCH (p:Person {id: id}) RETURN p.name",
    "UNWIND ['Name 1', 'Name 2'] AS name MATCH (p:Person {name: name}) RETURN p.id",
    "MATCH (p:Person)-[k:KNOWS]->(q) WHERE k.since = 2010 RETURN count(*)",
    "MATCH (p:Person)-[:WROTE]->(m) WITH p, count(m) AS messages WHERE messages > 100 RETURN p.name, messages",
)
