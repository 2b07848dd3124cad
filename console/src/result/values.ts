/** Formats values as Cypher, JSON and CSV. */
import neo4j, { type Node, type Path, type Point, type Relationship } from "neo4j-driver-lite";
import { quoteName } from "../cypher/names.ts";

export function isNode(value: unknown): value is Node<bigint> {
  return neo4j.isNode(value as object);
}

export function isRelationship(value: unknown): value is Relationship<bigint> {
  return neo4j.isRelationship(value as object);
}

export function isPath(value: unknown): value is Path<bigint> {
  return neo4j.isPath(value as object);
}

export function isPlainMap(value: unknown): value is Record<string, unknown> {
  return typeof value === "object" && value !== null && Object.getPrototypeOf(value) === Object.prototype;
}

export function asText(value: unknown): string {
  if (value === null || value === undefined) return "null";
  if (typeof value === "string") return JSON.stringify(value);
  if (typeof value === "number") return Number.isInteger(value) ? value.toFixed(1) : String(value);
  if (Array.isArray(value)) return `[${value.map(asText).join(", ")}]`;
  if (isNode(value)) return `(${labelsText(value.labels)}${propertiesText(value.properties, value.labels.length > 0)})`;
  if (isRelationship(value)) return `[:${quoteName(value.type)}${propertiesText(value.properties, true)}]`;
  if (isPath(value)) return pathText(value);
  if (isPlainMap(value)) return mapText(value);
  if (neo4j.isPoint(value as object)) return pointText(value as Point<bigint>);
  return String(value);
}

function labelsText(labels: string[]): string {
  return labels.map((label) => `:${quoteName(label)}`).join("");
}

function propertiesText(properties: Record<string, unknown>, hasTextBefore: boolean): string {
  if (Object.keys(properties).length === 0) return "";
  return (hasTextBefore ? " " : "") + mapText(properties);
}

function mapText(map: Record<string, unknown>): string {
  const pairs = Object.entries(map).map(([key, value]) => `${quoteName(key)}: ${asText(value)}`);
  return `{${pairs.join(", ")}}`;
}

function pathText(path: Path<bigint>): string {
  const steps = path.segments.map(({ start, relationship, end }) => {
    const isForward = relationship.startNodeElementId === start.elementId;
    return `${isForward ? "-" : "<-"}${asText(relationship)}${isForward ? "->" : "-"}${asText(end)}`;
  });
  return asText(path.start) + steps.join("");
}

function pointText({ srid, x, y, z }: Point<bigint>): string {
  return `point({srid: ${srid}, x: ${x}, y: ${y}${z === undefined ? "" : `, z: ${z}`}})`;
}

/** Converts a value to JSON. Dates, points and numbers that a JSON parser would round become strings. */
export function asJson(value: unknown): unknown {
  if (value === undefined) return null;
  if (typeof value === "bigint") return Number.isSafeInteger(Number(value)) ? Number(value) : String(value);
  if (Array.isArray(value)) return value.map(asJson);
  if (isNode(value)) {
    return { elementId: value.elementId, labels: value.labels, properties: mapAsJson(value.properties) };
  }
  if (isRelationship(value)) {
    const { elementId, type, startNodeElementId, endNodeElementId, properties } = value;
    return { elementId, type, startNodeElementId, endNodeElementId, properties: mapAsJson(properties) };
  }
  if (isPath(value)) {
    return [asJson(value.start), ...value.segments.flatMap((step) => [asJson(step.relationship), asJson(step.end)])];
  }
  if (isPlainMap(value)) return mapAsJson(value);
  return typeof value === "object" && value !== null ? asText(value) : value;
}

function mapAsJson(map: Record<string, unknown>): Record<string, unknown> {
  return Object.fromEntries(Object.entries(map).map(([key, value]) => [key, asJson(value)]));
}

export function rowsAsJson(columns: string[], rows: unknown[][]): string {
  const objects = rows.map((row) => Object.fromEntries(columns.map((column, i) => [column, asJson(row[i])])));
  return JSON.stringify(objects, null, 2);
}

export function rowsAsCsv(columns: string[], rows: unknown[][]): string {
  const cell = (value: unknown) => {
    const text = value === null || value === undefined ? "" : typeof value === "string" ? value : asText(value);
    // A spreadsheet would run such a string as a formula. Some also split a line at semicolons and tabs.
    const safe = typeof value === "string" && /^(?:\s*[-+=@]|[\t\r])/.test(text) ? `'${text}` : text;
    return /[",;\t\r\n]/.test(safe) ? `"${safe.replaceAll('"', '""')}"` : safe;
  };
  return [columns, ...rows].map((row) => `${row.map(cell).join(",")}\r\n`).join("");
}
