import assert from "node:assert/strict";
import { test } from "node:test";
import { mayBeSecret } from "../src/query/history.ts";
import secrets from "./secrets.json" with { type: "json" };

test("a statement with a password is recognised despite typos", () => {
  for (const text of [...secrets.right, ...secrets.mistyped]) assert.ok(mayBeSecret(text), text);
  for (const text of secrets.harmless) assert.ok(!mayBeSecret(text), text);
});
