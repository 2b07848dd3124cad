/** Extracts the nodes and relationships from a result. */
import type { Node, Relationship } from "neo4j-driver-lite";
import { isNode, isPath, isPlainMap, isRelationship } from "../result/values.ts";
import type { GraphData, GraphNode, GraphRelationship } from "./model.ts";

/** Collects the distinct nodes and relationships, including those in lists, maps and paths. */
export function collectGraph(rows: unknown[][]): GraphData {
  const nodes = new Map<string, GraphNode>();
  const relationships = new Map<string, GraphRelationship>();
  const visit = (value: unknown): void => {
    if (typeof value !== "object" || value === null) return;
    if (isNode(value)) nodes.set(value.elementId, fromNode(value));
    else if (isRelationship(value)) relationships.set(value.elementId, fromRelationship(value));
    else if (isPath(value)) {
      visit(value.start);
      for (const step of value.segments) [step.relationship, step.end].forEach(visit);
    } else if (Array.isArray(value)) value.forEach(visit);
    else if (isPlainMap(value)) Object.values(value).forEach(visit);
  };
  rows.forEach((row) => row.forEach(visit));
  return { nodes: [...nodes.values()], relationships: [...relationships.values()] };
}

function fromNode(node: Node<bigint>): GraphNode {
  return { id: node.elementId, labels: node.labels, properties: node.properties };
}

function fromRelationship(relationship: Relationship<bigint>): GraphRelationship {
  const { elementId, type, startNodeElementId, endNodeElementId, properties } = relationship;
  return { id: elementId, type, start: startNodeElementId, end: endNodeElementId, properties };
}
