/** Computes node positions off the main thread. See `layout.ts` for the messages. */
import {
  forceCollide,
  forceLink,
  forceManyBody,
  forceSimulation,
  forceX,
  forceY,
  type SimulationLinkDatum,
  type SimulationNodeDatum,
} from "d3-force";
import { type LayoutRequest, NODE_RADIUS } from "./layout_types.ts";
import { forceAvoidEdges } from "./avoid_edges.ts";

/** Small graphs get longer edges, to fit long type names. */
const FEW_NODES = 8;
/** With more edges, nodes cannot avoid them. */
const SPARSE_LINKS_MAX = 100;
/** Edges repel nodes only below this alpha. Until then, nodes must cross edges freely to untangle. */
const UNTANGLED_ALPHA = 0.1;

/** Interval between position updates. Larger graphs take longer to draw. */
function reportEveryMs(nodes: number): number {
  return Math.max(40, nodes / 10);
}

function coordinates(nodes: SimulationNodeDatum[]): Float32Array {
  const result = new Float32Array(nodes.length * 2);
  nodes.forEach((node, i) => {
    result[i * 2] = node.x ?? 0;
    result[i * 2 + 1] = node.y ?? 0;
  });
  return result;
}

onmessage = ({ data }: MessageEvent<LayoutRequest>) => {
  const { positions, fixed, links, alpha } = data;
  const nodes: SimulationNodeDatum[] = fixed.map((isFixed, i) => {
    const [x, y] = [positions[i * 2], positions[i * 2 + 1]] as [number, number];
    return isFixed ? { x, y, fx: x, fy: y } : { x, y };
  });
  const isLarge = nodes.length > 1000;
  const edges: SimulationLinkDatum<SimulationNodeDatum>[] = links.map(([source, target]) => ({ source, target }));
  const simulation = forceSimulation(nodes)
    .stop()
    .alpha(alpha)
    // A large graph gets fewer iterations, so that it settles within seconds.
    .alphaDecay(isLarge ? 0.1 : 0.0228)
    .force("link", forceLink(edges).distance(isLarge ? 60 : nodes.length <= FEW_NODES ? 210 : 150))
    .force(
      "charge",
      forceManyBody()
        .strength(isLarge ? -200 : -1600)
        .theta(isLarge ? 1.5 : 0.9)
        .distanceMax(isLarge ? 3000 : 600),
    )
    .force("x", forceX(0).strength(0.05))
    .force("y", forceY(0).strength(0.08));
  if (!isLarge) simulation.force("collide", forceCollide(NODE_RADIUS * 2));
  if (!isLarge && links.length <= SPARSE_LINKS_MAX) {
    const avoidEdges = forceAvoidEdges(nodes, links, NODE_RADIUS * 1.6);
    simulation.force("avoid edges", (alpha) => alpha < UNTANGLED_ALPHA && avoidEdges());
  }

  const pause = reportEveryMs(nodes.length);
  let reported = performance.now();
  while (simulation.alpha() > simulation.alphaMin()) {
    simulation.tick();
    if (performance.now() - reported > pause) {
      reported = performance.now();
      postMessage({ coordinates: coordinates(nodes), isDone: false });
    }
  }
  postMessage({ coordinates: coordinates(nodes), isDone: true });
};
