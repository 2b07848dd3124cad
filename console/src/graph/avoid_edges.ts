/** A layout force that pushes nodes off unrelated edges, which would otherwise seem to end at them. */
import type { SimulationNodeDatum } from "d3-force";

const STRENGTH = 0.5;

/** `links` are pairs of indexes into `nodes`. Each step compares every node with every link, so it suits small graphs. */
export function forceAvoidEdges(
  nodes: SimulationNodeDatum[],
  links: [number, number][],
  clearance: number,
): () => void {
  return () => {
    for (const [start, end] of links) {
      const [{ x: fromX = 0, y: fromY = 0 } = {}, { x: toX = 0, y: toY = 0 } = {}] = [nodes[start], nodes[end]];
      const length = Math.hypot(toX - fromX, toY - fromY);
      if (length === 0) continue;
      const [cos, sin] = [(toX - fromX) / length, (toY - fromY) / length];
      nodes.forEach((node, i) => {
        const [x, y] = [(node.x ?? 0) - fromX, (node.y ?? 0) - fromY];
        const [along, across] = [x * cos + y * sin, y * cos - x * sin];
        if (i === start || i === end || along < 0 || along > length || Math.abs(across) >= clearance) return;
        const push = STRENGTH * (across < 0 ? -clearance - across : clearance - across);
        node.vx = (node.vx ?? 0) - push * sin;
        node.vy = (node.vy ?? 0) + push * cos;
      });
    }
  };
}
