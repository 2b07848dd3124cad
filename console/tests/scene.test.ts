import assert from "node:assert/strict";
import { test } from "node:test";
import { curveOf } from "../src/graph/curve.ts";
import { Scene } from "../src/graph/scene.ts";

const node = (id: string) => ({ id, labels: ["N"], properties: {} });
const line = (id: string, start: string, end: string) => ({ id, type: "T", start, end, properties: {} });

test("parallel edges do not overlap, regardless of direction", () => {
  const scene = new Scene();
  scene.add({
    nodes: [node("a"), node("b")],
    relationships: [line("1", "a", "b"), line("2", "b", "a"), line("3", "a", "b")],
  });
  const middles = [...scene.lines.values()].map((entry) => curveOf(entry).middle);
  const distances = [
    [0, 1],
    [1, 2],
    [0, 2],
  ].map(([i, j]) => {
    const [first, other] = [middles[i as number], middles[j as number]] as const;
    return Math.round(Math.hypot((first?.x ?? 0) - (other?.x ?? 0), (first?.y ?? 0) - (other?.y ?? 0)));
  });
  assert.deepEqual(distances, [34, 34, 68]);
});

test("nothing is added twice, and hiding a node hides its edges", () => {
  const scene = new Scene();
  const data = { nodes: [node("a"), node("b")], relationships: [line("1", "a", "b"), line("2", "a", "elsewhere")] };
  assert.equal(scene.add(data), true);
  assert.equal(scene.add(data), false);
  scene.remove("a");
  assert.deepEqual([scene.nodes.size, scene.lines.size, scene.nodes.get("b")?.lines.length], [1, 0, 0]);
});
