import assert from "node:assert/strict";
import { test } from "node:test";
import type { SceneNode } from "../src/graph/scene.ts";
import { TextPlacer } from "../src/graph/text_placer.ts";

/** The side of a node at (0, 0) that gets its caption, given the positions of other nodes. */
function side(...others: [number, number][]): number[] | undefined {
  const nodes = [[0, 0], ...others].map(([x, y]) => ({ x, y, radius: 20, caption: "Ada" }) as SceneNode);
  const [placed] = new TextPlacer(nodes, 1, () => 40).captions(nodes.slice(0, 1), -500, 500);
  return placed && [Math.sign(placed.x), Math.sign(placed.y)];
}

test("a caption takes a side on which it covers no node, or is hidden", () => {
  assert.deepEqual(side(), [0, 1]);
  assert.deepEqual(side([0, 45]), [0, -1]);
  assert.deepEqual(side([0, 45], [0, -45]), [1, 0]);
  assert.equal(side([0, 45], [0, -45], [50, 0], [-50, 0]), undefined);
});

test("a caption cannot be mistaken for another node's", () => {
  assert.deepEqual(side([0, 60]), [0, -1]);
  assert.deepEqual(side([0, 70]), [0, 1]);
});
