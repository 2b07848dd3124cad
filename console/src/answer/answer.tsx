/** Shows a result as a graph, a table, a plan or JSON. */
import { useSignal } from "@preact/signals";
import { lazy, Suspense } from "preact/compat";
import { useMemo } from "preact/hooks";
import { collectGraph } from "../graph/collect.ts";
import type { StatementResult } from "../query/answers.ts";
import { isUnreachable } from "../server/errors.ts";
import { download } from "../ui/download.ts";
import { persisted } from "../ui/kept.ts";
import "./answer.css";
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

function Json({ answer }: { answer: StatementResult }) {
  const text = useMemo(() => rowsAsJson(answer.columns, answer.rows.slice(0, JSON_ROWS_MAX)), [answer]);
  return (
    <div class="scroll">
      <pre tabIndex={0}>{text}</pre>
      {answer.rows.length > JSON_ROWS_MAX && (
        <p class="quiet">The first {JSON_ROWS_MAX} rows. The file has all of them.</p>
      )}
    </div>
  );
}

export function ResultView({ answer }: { answer: StatementResult }) {
  const chosen = useSignal<View | undefined>(undefined);
  const graph = useMemo(() => collectGraph(answer.rows), [answer]);
  if (answer.state === "running")
    return (
      <p class="answer-line quiet" role="status">
        Running…
      </p>
    );
  if (answer.problem) {
    return (
      <div class="answer-line" role="alert">
        <p class="problem">
          <Message text={answer.problem.message} />
        </p>
        <p class="quiet">{answer.problem.code}</p>
        {isUnreachable(answer.problem) && (
          <p>
            This node is unreachable. <a href="#cluster">The Cluster page</a> shows which are up. Each of them has a
            console, too.
          </p>
        )}
      </div>
    );
  }
  const plan = (answer.summary?.profile || answer.summary?.plan || undefined) as Operator | undefined;
  const views: View[] = [];
  if (plan) views.push("Plan");
  if (graph.nodes.length > 0 || graph.relationships.length > 0) views.push("Graph");
  if (answer.columns.length > 0) views.push("Table", "JSON");
  const wanted = chosen.value ?? (plan ? "Plan" : preferred.value);
  const view = views.includes(wanted) ? wanted : views[0];
  const choose = (next: View) => {
    chosen.value = next;
    if (next !== "Plan") preferred.value = next;
  };
  return (
    <div class="answer">
      <div class="row answer-bar">
        <div role="tablist" aria-label="Views" class="row tabs">
          {views.map((name) => (
            <button key={name} role="tab" aria-selected={view === name} onClick={() => choose(name)}>
              {name}
            </button>
          ))}
        </div>
        <span class="quiet" role="status">
          {describeOutcome(answer)}
        </span>
        {answer.rows.length > 0 && (
          <span class="row push">
            <button onClick={() => download("answer.csv", rowsAsCsv(answer.columns, answer.rows), "text/csv")}>
              CSV
            </button>
            <button
              onClick={() => download("answer.json", rowsAsJson(answer.columns, answer.rows), "application/json")}
            >
              JSON file
            </button>
          </span>
        )}
      </div>
      <Notices answer={answer} />
      {view === "Graph" && (
        <Suspense fallback={<p class="answer-line quiet">Drawing…</p>}>
          <GraphView data={graph} />
        </Suspense>
      )}
      {view === "Table" && <Table columns={answer.columns} rows={answer.rows} />}
      {view === "JSON" && <Json answer={answer} />}
      {view === "Plan" && plan && <PlanView plan={plan} hasRun={Boolean(answer.summary?.profile)} />}
    </div>
  );
}
