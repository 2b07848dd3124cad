/** Edge geometry, shared by the canvas and the SVG export. */
import type { SceneLine, SceneNode } from "./scene.ts";

export interface Point {
  x: number;
  y: number;
}

/** A quadratic curve. It is straight if the line has no bend. */
export interface Curve {
  start: Point;
  control: Point;
  end: Point;
  middle: Point;
}

/** Gap between the tip of an arrow and the node. */
const GAP = 2;

export function curveOf({ from, to, bend }: SceneLine): Curve {
  const [dx, dy] = [to.x - from.x, to.y - from.y];
  const length = Math.hypot(dx, dy) || 1;
  const centre = { x: (from.x + to.x) / 2, y: (from.y + to.y) / 2 };
  const middle = { x: centre.x + (dy / length) * bend, y: centre.y - (dx / length) * bend };
  const control = { x: 2 * middle.x - centre.x, y: 2 * middle.y - centre.y };
  return { start: rim(from, control), control, end: rim(to, control), middle };
}

/** The point of a curve between its start (0) and its end (1). */
export function pointOn({ start, control, end }: Curve, share: number): Point {
  const [a, b, c] = [(1 - share) ** 2, 2 * share * (1 - share), share ** 2];
  return { x: a * start.x + b * control.x + c * end.x, y: a * start.y + b * control.y + c * end.y };
}

/** The point on the rim of a node in the direction of another point. */
function rim(node: SceneNode, towards: Point): Point {
  const length = Math.hypot(towards.x - node.x, towards.y - node.y) || 1;
  const share = (node.radius + GAP) / length;
  return { x: node.x + (towards.x - node.x) * share, y: node.y + (towards.y - node.y) * share };
}

/** The circle of a self-loop, partly covered by its node. */
export function loopOf({ from, bend }: SceneLine): Point & { radius: number; top: number } {
  const radius = from.radius * 0.75 + bend / 2;
  // It is above the node, or below if most neighbours are above.
  const heights = from.lines.map((line) => line.from.y + line.to.y - 2 * from.y);
  const side = heights.reduce((sum, height) => sum + height, 0) < 0 ? 1 : -1;
  const y = from.y + side * (from.radius * 0.55 + radius);
  return { x: from.x, y, radius, top: y + side * radius };
}

/** The three corners of the arrowhead at the end of a curve. */
export function arrowOf({ control, end }: Curve): [Point, Point, Point] {
  const [length, half] = [9, 4];
  const distance = Math.hypot(end.x - control.x, end.y - control.y) || 1;
  const along = { x: (end.x - control.x) / distance, y: (end.y - control.y) / distance };
  const back = { x: end.x - along.x * length, y: end.y - along.y * length };
  return [
    end,
    { x: back.x - along.y * half, y: back.y + along.x * half },
    { x: back.x + along.y * half, y: back.y - along.x * half },
  ];
}

/** The angle that keeps text along the line upright. */
export function readableAngle({ from, to }: SceneLine): number {
  const angle = Math.atan2(to.y - from.y, to.x - from.x);
  return Math.abs(angle) > Math.PI / 2 ? angle + Math.PI : angle;
}
