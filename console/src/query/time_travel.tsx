/** Lists the newest transactions of the database, and lets the user read the graph as it was before one of them. */
import { useSignal } from "@preact/signals";
import { useEffect } from "preact/hooks";
import { fetchRows, database, pointInTime } from "../server/connection.ts";
import { asProblem } from "../server/errors.ts";
import { results, isRunning, readAsOf } from "./results.ts";
import { setText } from "./editor.tsx";
import { runText } from "./start.ts";

const TRANSACTIONS_MAX = 20;
const NEWEST = `
  CALL samyama.history.range() YIELD latest
  CALL samyama.history.transactions(CASE WHEN latest > ${TRANSACTIONS_MAX} THEN latest - ${TRANSACTIONS_MAX} ELSE 0 END)
  YIELD txId, commitTime, executingUser, nodesCreated, nodesDeleted, relationshipsCreated, relationshipsDeleted,
    propertiesSet, labelsChanged, schemaChanges
  RETURN txId, commitTime.epochMillis AS atMillis, executingUser, nodesCreated + relationshipsCreated AS created,
    nodesDeleted + relationshipsDeleted AS deleted, propertiesSet + labelsChanged + schemaChanges AS changed
  ORDER BY txId DESC`;

interface Transaction {
  txId: bigint;
  atMillis: bigint | null;
  executingUser: string | null;
  created: bigint;
  deleted: bigint;
  changed: bigint;
}

function showChanges(txId: bigint): void {
  const statement = `CALL samyama.history.changes(${txId}) YIELD event
RETURN event.operation AS operation, coalesce(event.labels, event.type) AS what,
  event.state.before.properties AS before, event.state.after.properties AS after, event.elementId AS elementId`;
  readAsOf(undefined);
  setText(statement);
  void runText(statement);
}

function Row({ txId, atMillis, executingUser, ...counts }: Transaction) {
  const summary = Object.entries(counts).filter(([, count]) => count > 0n);
  return (
    <li aria-label={`Transaction ${txId}`}>
      <p>
        <b>{String(txId)}</b> {atMillis !== null && new Date(Number(atMillis)).toLocaleString()} {executingUser}
      </p>
      <p class="muted">{summary.map(([what, count]) => `${count} ${what}`).join(", ")}</p>
      <div class="row">
        <button disabled={isRunning()} onClick={() => showChanges(txId)}>
          Show changes
        </button>
        <button disabled={isRunning()} onClick={() => readAsOf(String(txId - 1n))}>
          View before
        </button>
      </div>
    </li>
  );
}

export function TimeTravel() {
  const transactions = useSignal<Transaction[]>([]);
  const problem = useSignal<string | undefined>(undefined);
  useEffect(() => {
    let isCurrent = !isRunning();
    const show = (rows: Transaction[], message?: string) => {
      if (isCurrent) [transactions.value, problem.value] = [rows, message];
    };
    if (isCurrent) void fetchRows<Transaction>(NEWEST).then(show, (error) => show([], asProblem(error).message));
    return () => void (isCurrent = false);
  }, [database.value, results.value]);
  return (
    <div class="time-travel">
      <label>
        Read as of
        <input
          placeholder="17 or 2026-12-29T14:02:00Z"
          disabled={isRunning()}
          value={pointInTime.value ?? ""}
          onChange={(event) => readAsOf(event.currentTarget.value.trim() || undefined)}
        />
      </label>
      {problem.value && <p class="muted">{problem.value}</p>}
      <ul>
        {transactions.value.map((row) => (
          <Row key={row.txId} {...row} />
        ))}
      </ul>
    </div>
  );
}

/** Indicates next to the Run button that time travel is active. */
export function TimeTravelNotice() {
  if (pointInTime.value === undefined) return null;
  return (
    <span class="row push" role="status">
      <span class="warning">
        Reading as of {/^\d+$/.test(pointInTime.value) && "transaction "}
        {pointInTime.value}
      </span>
      <button disabled={isRunning()} onClick={() => readAsOf(undefined)}>
        Exit time travel
      </button>
    </span>
  );
}
