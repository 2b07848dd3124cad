/** Reads which labels, types and indexes the selected database has. */
import { quoteName } from "../cypher/names.ts";
import { collectGraph } from "../graph/collect.ts";
import type { GraphData } from "../graph/model.ts";
import { fetchRows } from "../server/connection.ts";

export interface IndexRow {
  name: string;
  type: string;
  entityType: "NODE" | "RELATIONSHIP";
  labelsOrTypes: string[] | null;
  properties: string[] | null;
  owningConstraint: string | null;
}

export interface LabelStats {
  name: string;
  nodes: number;
}

export interface Schema {
  diagram: GraphData;
  labels: LabelStats[];
  connections: { pattern: string; relationships: number }[];
  indexes: IndexRow[];
}

export async function readSchema(): Promise<Schema> {
  const [[schema], indexes] = await Promise.all([
    fetchRows<{ nodes: unknown[]; relationships: unknown[] }>("CALL db.schema.visualization()"),
    fetchRows<IndexRow>("SHOW INDEXES YIELD name, type, entityType, labelsOrTypes, properties, owningConstraint"),
  ]);
  const found = collectGraph([schema?.nodes ?? [], schema?.relationships ?? []]);
  const labels = new Map(found.nodes.map((node) => [node.id, quoteName(node.labels[0] ?? "")]));
  // The schema graph has no counts for a restricted user.
  for (const { id, properties } of found.nodes) {
    properties.count ??= await countMatches(`(:${labels.get(id)})`);
  }
  for (const { start, type, properties } of found.relationships) {
    properties.count ??= await countMatches(`(:${labels.get(start)})-[:${quoteName(type)}]->()`);
  }
  return {
    diagram: withCounts(found),
    labels: found.nodes.map(({ labels, properties }) => ({ name: labels[0] ?? "", nodes: Number(properties.count) })),
    connections: found.relationships.map(({ start, type, end, properties }) => ({
      pattern: `(:${labels.get(start)})-[:${quoteName(type)}]->(:${labels.get(end)})`,
      relationships: Number(properties.count),
    })),
    indexes: indexes.filter((index) => index.type !== "LOOKUP"),
  };
}

async function countMatches(pattern: string): Promise<unknown> {
  const [row] = await fetchRows<{ count: unknown }>(`MATCH ${pattern} RETURN count(*) AS count`);
  return row?.count;
}

/** Adds counts to the labels and relationship types. */
function withCounts({ nodes, relationships }: GraphData): GraphData {
  const counted = (name: string, count: unknown) => `${name} (${Number(count).toLocaleString("en")})`;
  return {
    nodes: nodes.map((node) => ({
      ...node,
      properties: { name: counted(node.labels[0] ?? "", node.properties.count), count: node.properties.count },
    })),
    relationships: relationships.map((entry) => ({ ...entry, type: counted(entry.type, entry.properties.count) })),
  };
}

/** Opens the query page with a statement, which the user can run. */
export function linkTo(query: string): string {
  return `#${new URLSearchParams({ query }).toString()}`;
}
