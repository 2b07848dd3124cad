/** Running transactions and slow statements. */
import { useSignal } from "@preact/signals";
import { duration } from "../result/outcome.ts";
import { asProblem } from "../server/errors.ts";
import { type ClusterView, terminateTransaction } from "./watch.ts";

const SLOW_MAX = 10;

export function Transactions({ view }: { view: ClusterView }) {
  const problem = useSignal("");
  const running = view.members.flatMap((member) => member.transactions.map((row) => ({ ...row, member })));
  running.sort((a, b) => a.startTime.localeCompare(b.startTime));
  const terminate = (bolt: string, id: string) =>
    void terminateTransaction(bolt, id).catch((error: unknown) => (problem.value = asProblem(error).message));
  return (
    <section>
      <h2>Running transactions</h2>
      {problem.value && (
        <p class="problem" role="alert">
          {problem.value}
        </p>
      )}
      {running.length === 0 && <p class="muted">None.</p>}
      <ul class="running">
        {running.map(({ member, transactionId, username, currentQuery, startTime, status }) => (
          <li key={transactionId + member.id}>
            <div>
              <code>{currentQuery || "(idle in transaction)"}</code>
              <p class="muted">
                {duration(Math.max(0, Date.now() - Date.parse(startTime)))} on node {member.id}
                {username && ` by ${username}`}, {transactionId}
                {status !== "Running" && <strong> {status}</strong>}
              </p>
            </div>
            <button aria-label={`Terminate ${transactionId}`} onClick={() => terminate(member.bolt, transactionId)}>
              Terminate
            </button>
          </li>
        ))}
      </ul>
    </section>
  );
}

export function SlowStatements({ view }: { view: ClusterView }) {
  const slow = view.members.flatMap((member) => member.slow.map((row) => ({ ...row, node: member.id })));
  slow.sort((a, b) => Number(b.atMillis - a.atMillis));
  return (
    <section>
      <h2>Slow statements</h2>
      {slow.length === 0 && <p class="muted">No statement exceeded log.slow_query_ms.</p>}
      <ul class="running">
        {slow.slice(0, SLOW_MAX).map((row) => (
          <li key={`${row.atMillis} ${row.node} ${row.query}`}>
            <div>
              <code>{row.query}</code>
              <p class="muted">
                {duration(Number(row.elapsedMillis))} on node {row.node} at{" "}
                {new Date(Number(row.atMillis)).toLocaleTimeString()}
                {row.username && ` by ${row.username}`}
                {row.error ? `; failed: ${row.error}` : `; ${Number(row.rows).toLocaleString("en")} rows`}
              </p>
            </div>
          </li>
        ))}
      </ul>
    </section>
  );
}
