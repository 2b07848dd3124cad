import assert from "node:assert/strict";
import { test } from "node:test";
import { splitStatements, statementAt } from "../src/cypher/statements.ts";

const texts = (text: string) => splitStatements(text).map((statement) => statement.text);

test("semicolons end statements, but not inside of strings, names and comments", () => {
  assert.deepEqual(texts("RETURN 1; RETURN ';' ;\nRETURN `a;b` // one; two\n;"), [
    "RETURN 1",
    "RETURN ';'",
    "RETURN `a;b` // one; two",
  ]);
  assert.deepEqual(texts(String.raw`RETURN 'it\'s; ' AS a; /* ; */ RETURN 2`), [
    String.raw`RETURN 'it\'s; ' AS a`,
    "/* ; */ RETURN 2",
  ]);
});

test("empty and comment-only statements are skipped", () => {
  assert.deepEqual(texts(" ;; // nothing\n; /* nothing */"), []);
});

test("a statement has its offset", () => {
  const text = "RETURN 1;\n  RETURN 2";
  assert.deepEqual(splitStatements(text)[1], { text: "RETURN 2", from: 12, to: 20 });
  assert.equal(statementAt(text, 4)?.text, "RETURN 1");
  assert.equal(statementAt(text, 20)?.text, "RETURN 2");
});
