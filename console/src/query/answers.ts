/** Runs statements and stores their results. */
import { signal } from "@preact/signals";
import type { ResultSummary } from "neo4j-driver-lite";
import { splitStatements } from "../cypher/statements.ts";
import { invalidateVocabulary } from "../cypher/vocabulary.ts";
import { fetchRows, database, metadataFor, moment, openSession } from "../server/connection.ts";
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

export const answers = signal<StatementResult[]>([]);
export const chosen = signal(0);

export function isRunning(): boolean {
  return answers.value.some((answer) => answer.state === "running");
}

function begin(statement: string, from: number): StatementResult {
  const key = `${Date.now()}-${Math.random()}`;
  const asOf = moment.value;
  return { key, statement, from, asOf, state: "running", columns: [], rows: [], isTruncated: false, elapsedMs: 0 };
}

/** Sets the time-travel target, and clears the outdated results. */
export function readAsOf(asOf: string | undefined): void {
  if (isRunning() || asOf === moment.value) return;
  moment.value = asOf;
  answers.value = [];
  chosen.value = 0;
}

/** Shows why a script was not run. */
export function showError(text: string, message: string): void {
  answers.value = [{ ...begin(text, 0), state: "failed", problem: { code: "", message } }];
  chosen.value = 0;
}

/** Runs a script, stopping at the first failure. */
export async function run(text: string): Promise<void> {
  if (isRunning()) return;
  answers.value = [];
  chosen.value = 0;
  addToHistory(text);
  for (const { text: statement, from } of splitStatements(text)) {
    const started = begin(statement, from);
    answers.value = [...answers.value, started];
    chosen.value = answers.value.length - 1;
    const ended = await fetchResult(started);
    answers.value = answers.value.map((answer) => (answer.key === started.key ? ended : answer));
    if (ended.state === "failed") return;
  }
}

async function fetchResult(answer: StatementResult): Promise<StatementResult> {
  const session = openSession(database.value, answer.asOf);
  const start = performance.now();
  const ended = { ...answer, rows: [] as unknown[][] };
  try {
    const metadata = { console: answer.key, ...metadataFor(answer.asOf) };
    const result = session.run(answer.statement, parameters.value, { metadata });
    ended.columns = await result.keys();
    for await (const record of result) {
      ended.rows.push([...record.values()]);
      if (ended.rows.length > ROWS_MAX) {
        ended.rows.pop();
        ended.isTruncated = true;
        break;
      }
    }
    ended.summary = await result.summary();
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
  const running = answers.value.find((answer) => answer.state === "running");
  if (!running) return;
  const found = await fetchRows<{ transactionId: string; metaData: { console?: string } }>(
    "SHOW TRANSACTIONS YIELD transactionId, metaData",
    {},
    database.value,
  );
  const ids = found.filter((row) => row.metaData.console === running.key).map((row) => row.transactionId);
  if (ids.length > 0) await fetchRows("TERMINATE TRANSACTIONS $ids", { ids });
}
