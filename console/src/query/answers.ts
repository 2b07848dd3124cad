/** Runs statements, and holds their answers. */
import { signal } from "@preact/signals";
import type { ResultSummary } from "neo4j-driver-lite";
import { splitStatements } from "../cypher/statements.ts";
import { forgetVocabulary } from "../cypher/vocabulary.ts";
import { ask, database, metadataFor, moment, openSession } from "../server/connection.ts";
import { asProblem, type Problem } from "../server/errors.ts";
import { remember } from "./history.ts";
import { parameters } from "./parameters.ts";

/** Rows that are fetched. The rest of a longer answer stays on the server. */
export const ROWS_MAX = 25_000;

export interface Answer {
  /** Unique in this page. Running transactions carry it, so that they can be ended. */
  key: string;
  statement: string;
  /** Where the statement stands in the editor. */
  from: number;
  /** The moment of the past that the statement reads, if any. */
  asOf: string | undefined;
  state: "running" | "done" | "failed";
  columns: string[];
  rows: unknown[][];
  isCut: boolean;
  elapsedMs: number;
  summary?: ResultSummary;
  problem?: Problem;
}

export const answers = signal<Answer[]>([]);
export const chosen = signal(0);

export function isRunning(): boolean {
  return answers.value.some((answer) => answer.state === "running");
}

function begin(statement: string, from: number): Answer {
  const key = `${Date.now()}-${Math.random()}`;
  const asOf = moment.value;
  return { key, statement, from, asOf, state: "running", columns: [], rows: [], isCut: false, elapsedMs: 0 };
}

/** Chooses the moment that statements read. The answers go, because they show another one. */
export function readAsOf(asOf: string | undefined): void {
  if (isRunning() || asOf === moment.value) return;
  moment.value = asOf;
  answers.value = [];
  chosen.value = 0;
}

/** Shows why a text was not run. */
export function refuse(text: string, message: string): void {
  answers.value = [{ ...begin(text, 0), state: "failed", problem: { code: "", message } }];
  chosen.value = 0;
}

/** Runs all statements of a text, one after the other, up to the first that fails. */
export async function run(text: string): Promise<void> {
  if (isRunning()) return;
  answers.value = [];
  chosen.value = 0;
  remember(text);
  for (const { text: statement, from } of splitStatements(text)) {
    const started = begin(statement, from);
    answers.value = [...answers.value, started];
    chosen.value = answers.value.length - 1;
    const ended = await fetchAnswer(started);
    answers.value = answers.value.map((answer) => (answer.key === started.key ? ended : answer));
    if (ended.state === "failed") return;
  }
}

async function fetchAnswer(answer: Answer): Promise<Answer> {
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
        ended.isCut = true;
        break;
      }
    }
    ended.summary = await result.summary();
    if (ended.summary.counters.containsUpdates()) forgetVocabulary();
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

/** Ends the running statement on the server. */
export async function stop(): Promise<void> {
  const running = answers.value.find((answer) => answer.state === "running");
  if (!running) return;
  const found = await ask<{ transactionId: string; metaData: { console?: string } }>(
    "SHOW TRANSACTIONS YIELD transactionId, metaData",
    {},
    database.value,
  );
  const ids = found.filter((row) => row.metaData.console === running.key).map((row) => row.transactionId);
  if (ids.length > 0) await ask("TERMINATE TRANSACTIONS $ids", { ids });
}
