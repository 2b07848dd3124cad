/** Summarizes the outcome of a statement in one line. */
import type { StatementResult } from "../query/results.ts";

const UPDATES: Record<string, [string, string]> = {
  nodesCreated: ["node created", "nodes created"],
  nodesDeleted: ["node deleted", "nodes deleted"],
  relationshipsCreated: ["relationship created", "relationships created"],
  relationshipsDeleted: ["relationship deleted", "relationships deleted"],
  propertiesSet: ["property set", "properties set"],
  labelsAdded: ["label added", "labels added"],
  labelsRemoved: ["label removed", "labels removed"],
  indexesAdded: ["index added", "indexes added"],
  indexesRemoved: ["index removed", "indexes removed"],
  constraintsAdded: ["constraint added", "constraints added"],
  constraintsRemoved: ["constraint removed", "constraints removed"],
};

export function count(number: number, one: string, many: string): string {
  return `${number.toLocaleString("en")}\u00a0${number === 1 ? one : many}`;
}

export function describeOutcome(result: StatementResult): string {
  const updates = Object.entries(result.summary?.counters.updates() ?? {})
    .filter(([name, number]) => number > 0 && name in UPDATES)
    .map(([name, number]) => count(number, ...(UPDATES[name] as [string, string])));
  const rows = result.columns.length > 0 ? [rowsText(result)] : [];
  const parts = [...rows, ...updates];
  return `${parts.length > 0 ? parts.join(", ") : "Done"} in ${duration(result.elapsedMs)}`;
}

function rowsText({ rows, isTruncated }: StatementResult): string {
  return isTruncated
    ? `the first ${rows.length.toLocaleString("en")} rows, not all`
    : count(rows.length, "row", "rows");
}

export function duration(ms: number): string {
  if (ms < 1) return `${Math.round(ms * 1000)} µs`;
  if (ms < 10) return `${ms.toFixed(1)} ms`;
  if (ms < 1000) return `${Math.round(ms)} ms`;
  if (ms < 120_000) return `${(ms / 1000).toFixed(1)} s`;
  return ms < 7_200_000 ? `${Math.round(ms / 60_000)} min` : `${Math.round(ms / 3_600_000)} h`;
}
