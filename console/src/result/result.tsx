/** Shows a result as a graph, a table, a plan or JSON. */
import { useSignal } from "@preact/signals";
import { lazy, Suspense } from "preact/compat";
import { useMemo } from "preact/hooks";
import { collectGraph } from "../graph/collect.ts";
import type { StatementResult } from "../query/results.ts";
import { isUnreachable } from "../server/errors.ts";
import { download } from "../ui/download.ts";
import { persisted } from "../ui/persisted.ts";
import "./result.css";
import "./plan.css";
import { Message } from "./message.tsx";
import { Notices } from "./notices.tsx";
import { type Operator, PlanView } from "./plan.tsx";
import { describeOutcome } from "./outcome.ts";
import { Table } from "./table.tsx";
import { rowsAsCsv, rowsAsJson } from "./values.ts";

type View = "Graph" | "Table" | "Plan" | "JSON";

const GraphView = lazy(() => import("../graph/view.tsx"));
/** The last selected view. Results that do not support it use their first view. */
const preferred = persisted<View>("view", "Graph");
const JSON_ROWS_MAX = 1000;

function Json({ result }: { result: StatementResult }) {
  const text = useMemo(() => rowsAsJson(result.columns, result.rows.slice(0, JSON_ROWS_MAX)), [result]);
  return (
    <div class="scroll">
      <pre tabIndex={0}>{text}</pre>
      {result.rows.length > JSON_ROWS_MAX && (
        <p class="muted">The first {JSON_ROWS_MAX} rows. The file has all of them.</p>
      )}
    </div>
  );
}

export function ResultView({ result }: { result: StatementResult }) {
  const selected = useSignal<View | undefined>(undefined);
  const graph = useMemo(() => collectGraph(result.rows), [result]);
  if (result.state === "running")
    return (
      <p class="result-line muted" role="status">
        Running…
      </p>
    );
  if (result.problem) {
    return (
      <div class="result-line" role="alert">
        <p class="problem">
          <Message text={result.problem.message} />
        </p>
        <p class="muted">{result.problem.code}</p>
        {isUnreachable(result.problem) && (
          <p>
            This node is unreachable. <a href="#cluster">The Cluster page</a> shows which are up. Each of them has a
            console, too.
          </p>
        )}
      </div>
    );
  }
  const plan = (result.summary?.profile || result.summary?.plan || undefined) as Operator | undefined;
  const views: View[] = [];
  if (plan) views.push("Plan");
  if (graph.nodes.length > 0 || graph.relationships.length > 0) views.push("Graph");
  if (result.columns.length > 0) views.push("Table", "JSON");
  const requested = selected.value ?? (plan ? "Plan" : preferred.value);
  const view = views.includes(requested) ? requested : views[0];
  const choose = (next: View) => {
    selected.value = next;
    if (next !== "Plan") preferred.value = next;
  };
  return (
    <div class="result">
      <div class="row result-bar">
        <div role="tablist" aria-label="Views" class="row tabs">
          {views.map((name) => (
            <button key={name} role="tab" aria-selected={view === name} onClick={() => choose(name)}>
              {name}
            </button>
          ))}
        </div>
        <span class="muted" role="status">
          {describeOutcome(result)}
        </span>
        {result.rows.length > 0 && (
          <span class="row push">
            <button onClick={() => download("result.csv", rowsAsCsv(result.columns, result.rows), "text/csv")}>
              CSV
            </button>
            <button
              onClick={() => download("result.json", rowsAsJson(result.columns, result.rows), "application/json")}
            >
              JSON file
            </button>
          </span>
        )}
      </div>
      <Notices result={result} />
      {view === "Graph" && (
        <Suspense fallback={<p class="result-line muted">Drawing…</p>}>
          <GraphView data={graph} />
        </Suspense>
      )}
      {view === "Table" && <Table columns={result.columns} rows={result.rows} />}
      {view === "JSON" && <Json result={result} />}
      {view === "Plan" && plan && <PlanView plan={plan} hasRun={Boolean(result.summary?.profile)} />}
    </div>
  );
}
