import assert from "node:assert/strict";
import { test } from "node:test";
import neo4j from "neo4j-driver-lite";
import { asText, rowsAsCsv, rowsAsJson } from "../src/result/values.ts";
import { collectGraph } from "../src/graph/collect.ts";

const ada = new neo4j.types.Node(1n, ["Person"], { name: "Ada", "born in": 1815n }, "4:a:1");
const charles = new neo4j.types.Node(2n, [], {}, "4:a:2");
const knows = new neo4j.types.Relationship(3n, 1n, 2n, "KNOWS", {}, "5:a:3", "4:a:1", "4:a:2");
const path = new neo4j.types.Path(charles, ada, [new neo4j.types.PathSegment(charles, knows, ada)]);

test("values are formatted as Cypher", () => {
  assert.equal(asText(ada), '(:Person {name: "Ada", `born in`: 1815})');
  assert.equal(asText(path), '()<-[:KNOWS]-(:Person {name: "Ada", `born in`: 1815})');
  assert.equal(asText([1n, 2, 0.5, null, true, { a: "b" }]), '[1, 2.0, 0.5, null, true, {a: "b"}]');
});

test("JSON keeps every digit of large integers", () => {
  assert.deepEqual(JSON.parse(rowsAsJson(["a", "b"], [[9007199254740993n, 1n]])), [{ a: "9007199254740993", b: 1 }]);
});

test("CSV quotes special characters", () => {
  assert.equal(
    rowsAsCsv(
      ["a", "b"],
      [
        ['say "x"', null],
        ["1,2", [1n]],
      ],
    ),
    'a,b\r\n"say ""x""",\r\n"1,2",[1]\r\n',
  );
});

test("nodes and relationships are found wherever they are, each once", () => {
  const graph = collectGraph([[{ list: [ada, ada] }], [path], [1n]]);
  assert.deepEqual(graph.nodes.map(({ id }) => id).toSorted(), ["4:a:1", "4:a:2"]);
  assert.deepEqual(graph.relationships, [{ id: "5:a:3", type: "KNOWS", start: "4:a:1", end: "4:a:2", properties: {} }]);
});

test("CSV has no formulas, and keeps negative numbers", () => {
  const rows = [["+1"], ["-1+1"], ["@A1"], [" =1"], ["\t1"], ["a;=1"], [-1n], [-0.5]];
  const lines = ["'=1+1", "'+1", "'-1+1", "'@A1", "' =1", `"'\t1"`, '"a;=1"', "-1", "-0.5", ""];
  assert.deepEqual(rowsAsCsv(["=1+1"], rows).split("\r\n"), lines);
});

test("an escape in a name stays part of the name", () => {
  assert.equal(asText({ "a\\u0060`": 1n }), "{`a\\u005Cu0060```: 1}");
});
