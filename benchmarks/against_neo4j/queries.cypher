// The queries of `make bench NAME=neo4j`. Each has its name in the line above it and ends with a semicolon. queries.py
// draws the parameters by their names. $day is the length of a day. Every ORDER BY is a total order, so that the
// results can be compared. The groups short, complex, bi and lsqb implement the queries that LDBC has published (SNB
// Interactive, SNB Business Intelligence, Labelled Subgraph Query Benchmark) under their numbers.

// point.property
MATCH (p:Person {id: $person}) RETURN p.firstName;

// point.all_properties
MATCH (m:Message {id: $message}) RETURN properties(m);

// point.hundred_ids
MATCH (p:Person) WHERE p.id IN $people RETURN p.id, p.lastName;

// point.either_index
MATCH (p:Person) WHERE p.id = $person OR p.firstName = $name RETURN count(*);

// point.range
MATCH (m:Message) WHERE $date <= m.creationDate < $date + $day RETURN count(*), sum(m.length);

// hops.one
MATCH (:Person {id: $person})-[:KNOWS]-(f) RETURN f.id, f.firstName;

// hops.two
MATCH (:Person {id: $person})-[:KNOWS]-()-[:KNOWS]-(f) RETURN count(DISTINCT f);

// hops.two_filtered
MATCH (:Person {id: $person})-[:KNOWS]-()-[:LIKES]->(m:Post) WHERE m.length > 100 RETURN m.language, count(*);

// hops.three
MATCH (:Person {id: $person})-[:KNOWS]-()-[:KNOWS]-()-[:KNOWS]-(f) RETURN count(*);

// hops.three_distinct
MATCH (p:Person {id: $person})-[:KNOWS*1..3]-(f) WHERE f <> p RETURN count(DISTINCT f);

// hops.four
MATCH (:Person {id: $person})-[:KNOWS]-()<-[:HAS_CREATOR]-()-[:HAS_TAG]->()-[:HAS_TYPE]->(c) RETURN c.name, count(*);

// hops.four_distinct
MATCH (p:Person {id: $person})-[:KNOWS*1..4]-(f) WHERE f <> p RETURN count(DISTINCT f);

// hops.recommend
MATCH (p:Person {id: $person})-[:KNOWS]-()-[:KNOWS]-(f) WHERE NOT (p)-[:KNOWS]-(f)
RETURN f.id AS id, count(*) AS common ORDER BY common DESC, id LIMIT 10;

// cycle.own_triangles
MATCH (p:Person {id: $person})-[:KNOWS]-()-[:KNOWS]-()-[:KNOWS]-(p) RETURN count(*);

// cycle.own_squares
MATCH (p:Person {id: $person})-[:KNOWS]-()-[:HAS_INTEREST]->()<-[:HAS_INTEREST]-()-[:KNOWS]-(p) RETURN count(*);

// cycle.triangles
MATCH (a:Person)-[:KNOWS]->(b)-[:KNOWS]->(c)<-[:KNOWS]-(a) WHERE a.browserUsed = 'Edge' RETURN count(*);

// path.shortest
MATCH (a:Person {id: $person1}), (b:Person {id: $person2}) WHERE a <> b
MATCH p = shortestPath((a)-[:KNOWS*..6]-(b)) RETURN length(p);

// path.all_shortest
MATCH (a:Person {id: $person1}), (b:Person {id: $person2}) WHERE a <> b
MATCH p = allShortestPaths((a)-[:KNOWS*]-(b)) RETURN count(p);

// path.several_types
MATCH (a:Person {id: $person}), (m:Message {id: $message})
MATCH p = shortestPath((a)-[:LIKES|HAS_CREATOR|REPLY_OF*..8]-(m)) RETURN length(p);

// path.quantified
MATCH (:Person {id: $person}) (()-[k:KNOWS]-() WHERE k.creationDate > $date){1,2} (f) RETURN count(DISTINCT f);

// aggregate.count
MATCH ()-[r:LIKES]->() RETURN count(r);

// aggregate.average
MATCH (m:Message) RETURN avg(m.length), min(m.length), max(m.length);

// aggregate.filtered
MATCH (m:Comment) WHERE m.length > 40 AND m.browserUsed = 'Safari' RETURN count(*);

// aggregate.few_groups
MATCH (m:Post) RETURN m.browserUsed, m.language, count(*), sum(m.length);

// aggregate.distinct
MATCH (m:Post) RETURN count(DISTINCT m.locationIP);

// aggregate.relationships
MATCH ()-[k:KNOWS]->() WHERE k.creationDate > $date RETURN count(*), max(k.creationDate);

// aggregate.by_neighbour
MATCH (m:Post)-[:IS_LOCATED_IN]->(c:Country) RETURN c.name, avg(m.length);

// aggregate.degrees
MATCH (p:Person) WITH COUNT { (p)-[:KNOWS]-() } AS degree RETURN degree / 10 AS tens, count(*);

// top.longest
MATCH (m:Post) RETURN m.id AS id, m.content, m.length AS length ORDER BY length DESC, id LIMIT 10;

// top.newest
MATCH (m:Message) WHERE m.creationDate < $date RETURN m.creationDate ORDER BY m.creationDate DESC LIMIT 20;

// top.tags
MATCH (:Post)-[:HAS_TAG]->(t:Tag) RETURN t.name AS name, count(*) AS uses ORDER BY uses DESC, name LIMIT 10;

// top.liked
MATCH (m:Post)<-[:LIKES]-() WITH m, count(*) AS likes RETURN m.id AS id, likes ORDER BY likes DESC, id LIMIT 10;

// text.prefix
MATCH (p:Person) WHERE p.firstName STARTS WITH left($name, 3) RETURN count(*);

// text.contains_indexed
MATCH (f:Forum) WHERE f.title CONTAINS $word RETURN count(*);

// text.contains
MATCH (m:Post) WHERE m.content CONTAINS $word RETURN count(*);

// text.regular_expression
MATCH (f:Forum) WHERE f.title =~ '.*ka[lm]. da.*' RETURN count(*);

// text.word_counts
MATCH (f:Forum) UNWIND split(toUpper(f.title), ' ') AS word
RETURN word, count(*) AS uses ORDER BY uses DESC, word LIMIT 10;

// text.fulltext
CALL db.index.fulltext.queryNodes('titles', $word) YIELD node RETURN node.id;

// short.1_profile
MATCH (p:Person {id: $person})-[:IS_LOCATED_IN]->(c:City)
RETURN p.firstName, p.lastName, p.birthday, p.locationIP, p.browserUsed, c.id, p.gender, p.creationDate;

// short.2_recent_messages
MATCH (:Person {id: $person})<-[:HAS_CREATOR]-(m)
WITH m ORDER BY m.creationDate DESC, m.id LIMIT 10
MATCH (m)-[:REPLY_OF*0..]->(root:Post)-[:HAS_CREATOR]->(a)
RETURN m.id, m.content, m.creationDate, root.id, a.id, a.firstName, a.lastName ORDER BY m.creationDate DESC, m.id;

// short.3_friends
MATCH (:Person {id: $person})-[k:KNOWS]-(f)
RETURN f.id, f.firstName, f.lastName, k.creationDate ORDER BY k.creationDate DESC, f.id;

// short.4_content
MATCH (m:Message {id: $message}) RETURN m.creationDate, m.content;

// short.5_creator
MATCH (:Message {id: $message})-[:HAS_CREATOR]->(a) RETURN a.id, a.firstName, a.lastName;

// short.6_forum
MATCH (:Message {id: $message})-[:REPLY_OF*0..]->(:Post)<-[:CONTAINER_OF]-(f)-[:HAS_MODERATOR]->(p)
RETURN f.id, f.title, p.id, p.firstName, p.lastName;

// short.7_replies
MATCH (a)<-[:HAS_CREATOR]-(:Message {id: $post})<-[:REPLY_OF]-(c)-[:HAS_CREATOR]->(b)
RETURN c.id, c.content, c.creationDate, b.id, b.firstName, b.lastName, EXISTS { (a)-[:KNOWS]-(b) } AS known
ORDER BY c.creationDate DESC, c.id;

// complex.1_friends_by_name
MATCH (p:Person {id: $person}), (f:Person {firstName: $name}) WHERE f <> p
MATCH way = shortestPath((p)-[:KNOWS*..3]-(f))
WITH f, length(way) AS distance ORDER BY distance, f.lastName, f.id LIMIT 20
MATCH (f)-[:IS_LOCATED_IN]->(home)
RETURN f.id, f.lastName, distance, f.birthday, f.email, f.speaks, home.name,
  [(f)-[s:STUDY_AT]->(u)-[:IS_LOCATED_IN]->(at) | [u.name, s.classYear, at.name]] AS studies,
  COLLECT { MATCH (f)-[w:WORK_AT]->(c)-[:IS_LOCATED_IN]->(at) RETURN [c.name, w.workFrom, at.name] ORDER BY c.name } AS jobs
ORDER BY distance, f.lastName, f.id;

// complex.2_messages_of_friends
MATCH (:Person {id: $person})-[:KNOWS]-(f)<-[:HAS_CREATOR]-(m) WHERE m.creationDate < $date
RETURN f.id, f.firstName, f.lastName, m.id, m.content, m.creationDate ORDER BY m.creationDate DESC, m.id LIMIT 20;

// complex.3_travellers
MATCH (p:Person {id: $person})-[:KNOWS*1..2]-(f) WHERE f <> p
WITH DISTINCT f
MATCH (f)-[:IS_LOCATED_IN]->()-[:IS_PART_OF]->(home) WHERE NOT home.name IN [$country1, $country2]
MATCH (f)<-[:HAS_CREATOR]-(m)-[:IS_LOCATED_IN]->(c)
WHERE $date <= m.creationDate < $date + 365 * $day AND c.name IN [$country1, $country2]
WITH f, count(CASE c.name WHEN $country1 THEN 1 END) AS x, count(CASE c.name WHEN $country2 THEN 1 END) AS y
WHERE x > 0 AND y > 0
RETURN f.id, f.firstName, f.lastName, x, y ORDER BY x + y DESC, f.id LIMIT 20;

// complex.4_new_topics
MATCH (:Person {id: $person})-[:KNOWS]-()<-[:HAS_CREATOR]-(m:Post)-[:HAS_TAG]->(t)
WHERE m.creationDate < $date + 30 * $day
WITH t, count(*) AS posts, min(m.creationDate) AS first WHERE first >= $date
RETURN t.name, posts ORDER BY posts DESC, t.name LIMIT 10;

// complex.5_new_groups
MATCH (p:Person {id: $person})-[:KNOWS*1..2]-(f) WHERE f <> p
WITH DISTINCT f
MATCH (f)<-[j:HAS_MEMBER]-(forum) WHERE j.joinDate > $date + 330 * $day
WITH forum, collect(f) AS joined
OPTIONAL MATCH (forum)-[:CONTAINER_OF]->(m)-[:HAS_CREATOR]->(a) WHERE a IN joined
WITH forum, count(m) AS posts
RETURN forum.title, posts ORDER BY posts DESC, forum.id LIMIT 20;

// complex.6_tags_together
MATCH (p:Person {id: $person})-[:KNOWS*1..2]-(f) WHERE f <> p
WITH DISTINCT f
MATCH (f)<-[:HAS_CREATOR]-(m:Post)-[:HAS_TAG]->(:Tag {name: $tag}), (m)-[:HAS_TAG]->(other)
RETURN other.name AS name, count(*) AS posts ORDER BY posts DESC, name LIMIT 10;

// complex.7_recent_likers
MATCH (p:Person {id: $person})<-[:HAS_CREATOR]-(m)<-[l:LIKES]-(fan)
WITH p, fan, m, l.creationDate AS at ORDER BY at DESC, m.id
WITH p, fan, collect(m)[0] AS m, max(at) AS at
RETURN fan.id, fan.firstName, fan.lastName, at, m.id, m.content, (at - m.creationDate) / 60000 AS minutes,
  NOT EXISTS { (p)-[:KNOWS]-(fan) } AS stranger
ORDER BY at DESC, fan.id LIMIT 20;

// complex.8_recent_replies
MATCH (:Person {id: $person})<-[:HAS_CREATOR]-()<-[:REPLY_OF]-(c)-[:HAS_CREATOR]->(a)
RETURN a.id, a.firstName, a.lastName, c.creationDate, c.id, c.content ORDER BY c.creationDate DESC, c.id LIMIT 20;

// complex.9_messages_nearby
MATCH (p:Person {id: $person})-[:KNOWS*1..2]-(f) WHERE f <> p
WITH DISTINCT f
MATCH (f)<-[:HAS_CREATOR]-(m) WHERE m.creationDate < $date
RETURN f.id, f.firstName, f.lastName, m.id, m.content, m.creationDate ORDER BY m.creationDate DESC, m.id LIMIT 20;

// complex.10_similar_people
MATCH (p:Person {id: $person})-[:KNOWS*2]-(f) WHERE f <> p AND NOT (p)-[:KNOWS]-(f)
WITH DISTINCT p, f
WITH p, f, datetime({epochMillis: f.birthday}) AS born
WHERE (born.month = $month AND born.day >= 21) OR (born.month = $month % 12 + 1 AND born.day < 22)
MATCH (f)-[:IS_LOCATED_IN]->(city)
WITH f, city, COUNT { (f)<-[:HAS_CREATOR]-(:Post) } AS posts,
  COUNT { MATCH (f)<-[:HAS_CREATOR]-(m:Post) WHERE (m)-[:HAS_TAG]->()<-[:HAS_INTEREST]-(p) } AS common
RETURN f.id, f.firstName, f.lastName, 2 * common - posts AS score, f.gender, city.name ORDER BY score DESC, f.id LIMIT 10;

// complex.11_job_referral
MATCH (p:Person {id: $person})-[:KNOWS*1..2]-(f) WHERE f <> p
WITH DISTINCT f
MATCH (f)-[w:WORK_AT]->(c)-[:IS_LOCATED_IN]->(:Country {name: $country}) WHERE w.workFrom < $year
RETURN f.id, f.firstName, f.lastName, c.name, w.workFrom ORDER BY w.workFrom, f.id, c.name DESC LIMIT 10;

// complex.12_experts
MATCH (:Person {id: $person})-[:KNOWS]-(f)<-[:HAS_CREATOR]-(c:Comment)-[:REPLY_OF]->(:Post)-[:HAS_TAG]->(t),
  (t)-[:HAS_TYPE]->()-[:IS_SUBCLASS_OF*0..]->(:TagClass {name: $tagClass})
WITH f, c, t.name AS tag ORDER BY tag
RETURN f.id AS id, f.firstName, f.lastName, collect(DISTINCT tag) AS tags, count(DISTINCT c) AS replies
ORDER BY replies DESC, id LIMIT 20;

// complex.13_distance
MATCH (a:Person {id: $person1}), (b:Person {id: $person2}) WHERE a <> b
OPTIONAL MATCH way = shortestPath((a)-[:KNOWS*]-(b)) RETURN coalesce(length(way), -1);

// complex.14_trusted_paths
MATCH (a:Person {id: $person1}), (b:Person {id: $person2}) WHERE a <> b
MATCH way = allShortestPaths((a)-[:KNOWS*]-(b))
UNWIND relationships(way) AS k
WITH [n IN nodes(way) | n.id] AS ids, startNode(k) AS x, endNode(k) AS y
OPTIONAL MATCH (x)<-[:HAS_CREATOR]-(m)-[:REPLY_OF]-(n)-[:HAS_CREATOR]->(y)
RETURN ids, sum(CASE WHEN m IS NULL THEN 0.0 WHEN m:Post OR n:Post THEN 1.0 ELSE 0.5 END) AS weight
ORDER BY weight DESC, ids;

// bi.1_posting_summary
MATCH (m:Message) WHERE m.creationDate < $date
RETURN datetime({epochMillis: m.creationDate}).year AS year, m:Comment AS comment,
  CASE WHEN m.length < 40 THEN 0 WHEN m.length < 80 THEN 1 WHEN m.length < 160 THEN 2 ELSE 3 END AS size,
  count(*), avg(m.length), sum(m.length)
ORDER BY year DESC, comment, size;

// bi.2_tag_evolution
MATCH (:TagClass {name: $tagClass})<-[:HAS_TYPE]-(t)
OPTIONAL MATCH (t)<-[:HAS_TAG]-(m:Message) WHERE $date <= m.creationDate < $date + 200 * $day
WITH t, count(m) AS both, count(CASE WHEN m.creationDate < $date + 100 * $day THEN 1 END) AS early
RETURN t.name, early, both - early AS late, abs(both - 2 * early) AS change ORDER BY change DESC, t.name LIMIT 100;

// bi.3_popular_topics
MATCH (:Country {name: $country})<-[:IS_PART_OF]-()<-[:IS_LOCATED_IN]-(p)<-[:HAS_MODERATOR]-(f),
  (f)-[:CONTAINER_OF]->()<-[:REPLY_OF*0..]-(m)-[:HAS_TAG]->()-[:HAS_TYPE]->(:TagClass {name: $tagClass})
RETURN f.id AS id, f.title, p.id, count(DISTINCT m) AS messages ORDER BY messages DESC, id LIMIT 20;

// bi.5_active_posters
MATCH (:Tag {name: $tag})<-[:HAS_TAG]-(m:Message)-[:HAS_CREATOR]->(p)
WITH p, COUNT { (m)<-[:LIKES]-() } AS likes, COUNT { (m)<-[:REPLY_OF]-() } AS replies
RETURN p.id AS id, count(*) + 2 * sum(replies) + 10 * sum(likes) AS score ORDER BY score DESC, id LIMIT 100;

// bi.7_related_topics
MATCH (t:Tag {name: $tag})<-[:HAS_TAG]-(:Message)<-[:REPLY_OF]-(c)-[:HAS_TAG]->(other) WHERE NOT (c)-[:HAS_TAG]->(t)
RETURN other.name AS name, count(DISTINCT c) AS comments ORDER BY comments DESC, name LIMIT 100;

// bi.9_thread_starters
MATCH (p)<-[:HAS_CREATOR]-(root:Post:Message)<-[:REPLY_OF*0..]-(m)
WHERE $date <= root.creationDate < $date + 30 * $day AND m.creationDate < $date + 30 * $day
RETURN p.id AS id, count(DISTINCT root) AS threads, count(m) AS messages ORDER BY messages DESC, id LIMIT 100;

// bi.11_friend_triangles
MATCH (land:Country {name: $country})<-[:IS_PART_OF]-()<-[:IS_LOCATED_IN]-(a:Person)-[:KNOWS]-(b)
WHERE a.id < b.id AND (b)-[:IS_LOCATED_IN]->()-[:IS_PART_OF]->(land)
MATCH (b)-[:KNOWS]-(c)-[:KNOWS]-(a) WHERE b.id < c.id AND (c)-[:IS_LOCATED_IN]->()-[:IS_PART_OF]->(land)
RETURN count(*);

// lsqb.2_replies_of_friends
MATCH (a:Person)<-[:HAS_CREATOR]-(:Comment)-[:REPLY_OF]->(:Post)-[:HAS_CREATOR]->(b:Person), (a)-[:KNOWS]-(b)
RETURN count(*);

// lsqb.4_stars
MATCH (m:Message)-[:HAS_TAG]->(:Tag), (m)-[:HAS_CREATOR]->(:Person), (m)<-[:LIKES]-(:Person), (m)<-[:REPLY_OF]-(:Comment)
RETURN count(*);

// lsqb.5_other_tags
MATCH (c:Comment)-[:REPLY_OF]->(m:Message), (c)-[:HAS_TAG]->(s:Tag), (m)-[:HAS_TAG]->(t:Tag) WHERE s <> t
RETURN count(*);

// update.set_property
MATCH (p:Person {id: $person}) SET p.visits = coalesce(p.visits, 0) + 1 RETURN p.visits;

// update.add_person
MATCH (c:City {id: $city}), (t:Tag {name: $tag})
CREATE (c)<-[:IS_LOCATED_IN]-(p:Person {id: $new, firstName: $name, creationDate: $date})-[:HAS_INTEREST]->(t)
RETURN p.id;

// update.add_like
MATCH (p:Person {id: $person}), (m:Message {id: $message}) CREATE (p)-[:LIKES {creationDate: $date}]->(m)
RETURN count(*);

// update.add_comment
MATCH (p:Person {id: $person}), (m:Message {id: $message}), (land:Country {name: $country})
CREATE (p)<-[:HAS_CREATOR]-(c:Comment:Message {id: $new, creationDate: $date, content: $word, length: 6}),
  (land)<-[:IS_LOCATED_IN]-(c)-[:REPLY_OF]->(m)
RETURN c.id;

// update.merge_friendship
MATCH (a:Person {id: $person1}), (b:Person {id: $person2})
MERGE (a)-[k:KNOWS]-(b) ON CREATE SET k.creationDate = $date RETURN k.creationDate;

// update.hundred_members
MATCH (f:Forum {id: $forum}) UNWIND $people AS id MATCH (p:Person {id: id})
CREATE (f)-[:HAS_MEMBER {joinDate: $date}]->(p) RETURN count(*);

// update.delete_message
MATCH (m:Message {id: $message}) DETACH DELETE m RETURN count(*);
