MATCH (c:Claim) DELETE c WITH count(*) AS deleted UNWIND range(1, 150) AS key CREATE (:Claim {key: key})
