/** State shared by the graph and its panel, and the actions that expand the graph. */
import type { Signal } from "@preact/signals";
import { count } from "../result/outcome.ts";
import { asProblem } from "../server/errors.ts";
import type { Drawing } from "./drawing.ts";
import { fetchBetween, fetchNeighbours, fetchNodes } from "./fetch.ts";
import type { GraphData, GraphNode, GraphRelationship } from "./model.ts";
import type { GraphStyle } from "./scene.ts";

/** Up to this many nodes, the relationships between them are fetched too. */
const COMPLETED_MAX = 1000;

export interface GraphState {
  drawing: Signal<Drawing | undefined>;
  style: Signal<GraphStyle>;
  selected: Signal<GraphNode | GraphRelationship | undefined>;
  /** Increases when nodes or relationships are added or removed. */
  version: Signal<number>;
  message: Signal<string>;
}

export async function expand(state: GraphState, node: GraphNode): Promise<void> {
  const drawing = state.drawing.value;
  if (!drawing) return;
  const before = drawing.scene.nodes.size;
  try {
    const neighbours = await fetchNeighbours(node.id);
    drawing.add(neighbours);
    drawing.add(await fetchBetween([...drawing.scene.nodes.keys()].slice(0, COMPLETED_MAX)));
    const added = drawing.scene.nodes.size - before;
    state.message.value =
      added === 0 ? "All neighbours are already shown." : `${count(added, "neighbour", "neighbours")} added.`;
  } catch (error) {
    state.message.value = asProblem(error).message;
  }
  state.version.value += 1;
}

/** Fetches missing end nodes, or the relationships if the result has none. */
export async function complete(state: GraphState, { nodes, relationships }: GraphData): Promise<void> {
  const drawing = state.drawing.value;
  const known = new Set(nodes.map((node) => node.id));
  const missing = new Set(relationships.flatMap(({ start, end }) => [start, end]).filter((id) => !known.has(id)));
  if (missing.size > 0) drawing?.add({ nodes: (await fetchNodes([...missing])).nodes, relationships });
  else if (relationships.length === 0 && nodes.length <= COMPLETED_MAX) drawing?.add(await fetchBetween([...known]));
  state.version.value += 1;
}
