/** Runs statements and stores their results. */
import { signal } from "@preact/signals";
import type { ResultSummary } from "neo4j-driver-lite";
import { splitStatements } from "../cypher/statements.ts";
import { invalidateVocabulary } from "../cypher/vocabulary.ts";
import { fetchRows, database, metadataFor, pointInTime, openSession } from "../server/connection.ts";
import { asProblem, type Problem } from "../server/errors.ts";
import { addToHistory } from "./history.ts";
import { parameters } from "./parameters.ts";

/** Maximum number of rows fetched. */
export const ROWS_MAX = 25_000;

export interface StatementResult {
  /** Unique in this page. Sent as transaction metadata, for cancellation. */
  key: string;
  statement: string;
  /** The statement's offset in the editor. */
  from: number;
  /** The time-travel target, if any. */
  asOf: string | undefined;
  state: "running" | "done" | "failed";
  columns: string[];
  rows: unknown[][];
  isTruncated: boolean;
  elapsedMs: number;
  summary?: ResultSummary;
  problem?: Problem;
}

export const results = signal<StatementResult[]>([]);
export const selected = signal(0);

export function isRunning(): boolean {
  return results.value.some((result) => result.state === "running");
}

function begin(statement: string, from: number): StatementResult {
  const key = `${Date.now()}-${Math.random()}`;
  const asOf = pointInTime.value;
  return { key, statement, from, asOf, state: "running", columns: [], rows: [], isTruncated: false, elapsedMs: 0 };
}

/** Sets the time-travel target, and clears the outdated results. */
export function readAsOf(asOf: string | undefined): void {
  if (isRunning() || asOf === pointInTime.value) return;
  pointInTime.value = asOf;
  results.value = [];
  selected.value = 0;
}

/** Shows why a script was not run. */
export function showError(text: string, message: string): void {
  results.value = [{ ...begin(text, 0), state: "failed", problem: { code: "", message } }];
  selected.value = 0;
}

/** Runs a script, stopping at the first failure. */
export async function run(text: string): Promise<void> {
  if (isRunning()) return;
  results.value = [];
  selected.value = 0;
  addToHistory(text);
  for (const { text: statement, from } of splitStatements(text)) {
    const started = begin(statement, from);
    results.value = [...results.value, started];
    selected.value = results.value.length - 1;
    const ended = await fetchResult(started);
    results.value = results.value.map((result) => (result.key === started.key ? ended : result));
    if (ended.state === "failed") return;
  }
}

async function fetchResult(result: StatementResult): Promise<StatementResult> {
  const session = openSession(database.value, result.asOf);
  const start = performance.now();
  const ended = { ...result, rows: [] as unknown[][] };
  try {
    const metadata = { console: result.key, ...metadataFor(result.asOf) };
    const stream = session.run(result.statement, parameters.value, { metadata });
    ended.columns = await stream.keys();
    for await (const record of stream) {
      ended.rows.push([...record.values()]);
      if (ended.rows.length > ROWS_MAX) {
        ended.rows.pop();
        ended.isTruncated = true;
        break;
      }
    }
    ended.summary = await stream.summary();
    if (ended.summary.counters.containsUpdates()) invalidateVocabulary();
    ended.state = "done";
  } catch (error) {
    ended.problem = asProblem(error);
    ended.state = "failed";
  } finally {
    ended.elapsedMs = performance.now() - start;
    await session.close().catch(() => undefined);
  }
  return ended;
}

/** Terminates the running statement on the server. */
export async function stop(): Promise<void> {
  const running = results.value.find((result) => result.state === "running");
  if (!running) return;
  const found = await fetchRows<{ transactionId: string; metaData: { console?: string } }>(
    "SHOW TRANSACTIONS YIELD transactionId, metaData",
    {},
    database.value,
  );
  const ids = found.filter((row) => row.metaData.console === running.key).map((row) => row.transactionId);
  if (ids.length > 0) await fetchRows("TERMINATE TRANSACTIONS $ids", { ids });
}
