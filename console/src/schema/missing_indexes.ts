/**
 * Suggests indexes for recent statements, by searching their plans for a label scan followed by a property filter.
 */
import type { Plan } from "neo4j-driver-lite";
import { history } from "../query/history.ts";
import { parameters } from "../query/parameters.ts";
import { fetchRows, openSession } from "../server/connection.ts";
import { splitStatements } from "../cypher/statements.ts";
import type { Schema } from "./read.ts";

/** Scanning fewer nodes than this takes less than a millisecond. */
const NODES_MIN = 1000;
const STATEMENTS_MAX = 40;

export interface MissingIndex {
  label: string;
  key: string;
  /** A statement that would be faster. */
  example: string;
  statements: number;
}

export async function findMissingIndexes(schema: Schema): Promise<MissingIndex[]> {
  const large = new Set(schema.labels.filter(({ nodes }) => nodes >= NODES_MIN).map(({ name }) => name));
  const found = new Map<string, MissingIndex>();
  if (large.size === 0) return [];
  for (const statement of await recentStatements()) {
    for (const { label, key } of await scannedKeys(statement)) {
      if (!large.has(label)) continue;
      const entry = found.get(`${label} ${key}`) ?? { label, key, example: statement, statements: 0 };
      found.set(`${label} ${key}`, { ...entry, statements: entry.statements + 1 });
    }
  }
  return [...found.values()].toSorted((a, b) => b.statements - a.statements);
}

/** This browser's history, and the node's slow statements if the user may see them. */
async function recentStatements(): Promise<string[]> {
  const slow = await fetchRows<{ query: string }>("CALL samyama.slowStatements() YIELD query").catch(() => []);
  const local = history.value.flatMap((text) => splitStatements(text).map((statement) => statement.text));
  return [...new Set([...slow.map((row) => row.query), ...local])].slice(0, STATEMENTS_MAX);
}

async function scannedKeys(statement: string): Promise<{ label: string; key: string }[]> {
  const session = openSession();
  try {
    const { summary } = await session.run(
      `EXPLAIN ${statement.replace(/^\s*(?:EXPLAIN|PROFILE)\b/i, "")}`,
      parameters.value,
    );
    return summary.plan ? keysIn(summary.plan) : [];
  } catch {
    // A statement that is no longer valid says nothing about indexes.
    return [];
  } finally {
    await session.close();
  }
}

/** Labels that the plan scans, with the properties that its filters then compare. */
export function keysIn(plan: Plan): { label: string; key: string }[] {
  const operators = flatten(plan).map(({ operatorType, arguments: args }) => ({
    type: operatorType.split("@")[0],
    details: String((args as { Details?: string }).Details ?? ""),
  }));
  const filters = operators.filter(({ type }) => type === "Filter").map(({ details }) => details);
  return operators
    .filter(({ type }) => type === "NodeByLabelScan")
    .flatMap(({ details }) => {
      const [variable = "", label = ""] = details.split(":");
      const comparison = /([\p{L}_][\p{L}\p{N}_]*)\.([\p{L}_][\p{L}\p{N}_]*) (?:=|<=?|>=?|in|starts_with) /gu;
      const keys = filters
        .flatMap((filter) => [...filter.matchAll(comparison)])
        .filter((match) => match[1] === variable);
      return [...new Set(keys.map((match) => match[2] as string))].map((key) => ({ label, key }));
    });
}

function flatten(plan: Plan): Plan[] {
  return [plan, ...plan.children.flatMap(flatten)];
}
