import assert from "node:assert/strict";
import { test } from "node:test";
import { captionOf } from "../src/graph/model.ts";

function caption(properties: Record<string, unknown>, key?: string): string {
  return captionOf({ id: "1", labels: ["Person"], properties }, key);
}

test("a first and a last name are joined, however their keys are spelled", () => {
  assert.equal(caption({ id: 4398046511325n, lastName: "Lovelace", firstName: "Ada" }), "Ada Lovelace");
  assert.equal(caption({ title: "Countess", given_name: "Ada", Surname: "Lovelace" }), "Ada Lovelace");
  assert.equal(caption({ id: 1n, lastName: "Lovelace" }), "Lovelace");
});

test("a property that reads like a name is preferred to an identifier", () => {
  assert.equal(caption({ firstName: "Augusta", name: "Ada" }), "Ada");
  assert.equal(caption({ id: 1n, productName: "Loom" }), "Loom");
  assert.equal(caption({ id: 1n, name: "", fileName: "notes.txt", title: "Notes" }), "Notes");
});

test("a node without a name shows its identifier, any string, or its label", () => {
  assert.equal(caption({ browser: "Firefox", id: 0n }), "0");
  assert.equal(caption({ length: 5n, content: "Hello" }), "Hello");
  assert.equal(caption({ born: 1815n }), "Person");
});

test("the property that the user chose is shown instead of the name", () => {
  assert.equal(caption({ id: 7n, name: "Ada" }, "id"), "7");
  assert.equal(caption({ name: "Ada" }, "id"), "Person");
});
