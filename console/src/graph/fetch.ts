/** Fetches entities beyond those in a result. */
import { fetchRows, database, pointInTime } from "../server/connection.ts";
import { collectGraph } from "./collect.ts";
import type { GraphData } from "./model.ts";

/** Maximum neighbours fetched per double click. */
export const NEIGHBOURS_MAX = 100;
const RELATIONSHIPS_MAX = 10_000;

/** Reads at the same point in time as the displayed result. */
function read<Row extends object>(statement: string, parameters: Record<string, unknown>): Promise<Row[]> {
  return fetchRows<Row>(statement, parameters, database.value, pointInTime.value);
}

/** The neighbours of a node, with their relationships to it. */
export async function fetchNeighbours(id: string): Promise<GraphData> {
  const rows = await read<{ r: unknown; other: unknown }>(
    `MATCH (n)-[r]-(other) WHERE elementId(n) = $id RETURN r, other LIMIT ${NEIGHBOURS_MAX}`,
    { id },
  );
  return collectGraph(rows.map((row) => [row.r, row.other]));
}

/** All relationships between the given nodes. */
export async function fetchBetween(ids: string[]): Promise<GraphData> {
  const rows = await read<{ r: unknown }>(
    `MATCH (n) WHERE elementId(n) IN $ids MATCH (n)-[r]->(m) WHERE elementId(m) IN $ids
     RETURN r LIMIT ${RELATIONSHIPS_MAX}`,
    { ids },
  );
  return collectGraph(rows.map((row) => [row.r]));
}

export async function fetchNodes(ids: string[]): Promise<GraphData> {
  const rows = await read<{ n: unknown }>("MATCH (n) WHERE elementId(n) IN $ids RETURN n", { ids });
  return collectGraph(rows.map((row) => [row.n]));
}
