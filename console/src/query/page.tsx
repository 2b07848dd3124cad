/** The query page. */
import { useEffect } from "preact/hooks";
import { ResultView } from "../result/result.tsx";
import { OwnGraph } from "../lessons/own_graph.tsx";
import { database } from "../server/connection.ts";
import { route } from "../ui/route.ts";
import { results, selected, isRunning, stop } from "./results.ts";
import { Editor, setText, text } from "./editor.tsx";
import { mayBeSecret, save } from "./history.ts";
import { TimeTravelNotice } from "./time_travel.tsx";
import "./query.css";
import { Sidebar } from "./sidebar.tsx";
import { runText } from "./start.ts";

const COMMAND_KEY = /Mac|iPhone|iPad/.test(navigator.userAgent) ? "⌘" : "Ctrl";

function saveText(): void {
  if (mayBeSecret(text.value)) return alert("Queries that may contain a password are not saved.");
  const name = prompt("Query name", text.value.split("\n")[0]?.slice(0, 60));
  if (name?.trim()) save(name.trim(), text.value);
}

/** Shows the statement of a link, such as `#query=MATCH...`. */
function useLink(): void {
  const { query, database: name } = route.value;
  useEffect(() => {
    if (name) database.value = name;
    if (query) setText(query);
  }, [query, name]);
}

/** One button for each statement, if there are several. */
function Statements() {
  if (results.value.length < 2) return null;
  return (
    <div class="statements" role="tablist" aria-label="Statements">
      {results.value.map((result, i) => (
        <button key={result.key} role="tab" aria-selected={selected.value === i} onClick={() => (selected.value = i)}>
          <span class={result.state === "failed" ? "bad" : "muted"}>{i + 1}</span> <code>{result.statement}</code>
        </button>
      ))}
    </div>
  );
}

export default function QueryPage() {
  useLink();
  const result = results.value[selected.value];
  return (
    <main class="query">
      <h1 class="visually-hidden">Query</h1>
      <Sidebar />
      <section class="work" aria-label="Editor and result">
        <Editor onRun={() => void runText()} />
        <div class="row actions">
          {isRunning() ? (
            <button class="main" onClick={() => void stop()}>
              Stop
            </button>
          ) : (
            <button
              class="main"
              disabled={!text.value.trim()}
              title={`${COMMAND_KEY}+Enter`}
              onClick={() => void runText()}
            >
              Run
            </button>
          )}
          <button disabled={!text.value.trim()} onClick={saveText}>
            Save
          </button>
          <span class="muted hint">{COMMAND_KEY}+Enter runs, Ctrl+Space completes</span>
          <TimeTravelNotice />
        </div>
        <Statements />
        {result ? <ResultView key={result.key} result={result} /> : <OwnGraph />}
      </section>
    </main>
  );
}
