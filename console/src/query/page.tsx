/** The query page. */
import { useEffect } from "preact/hooks";
import { ResultView } from "../answer/answer.tsx";
import { OwnGraph } from "../lessons/own_graph.tsx";
import { database } from "../server/connection.ts";
import { place } from "../ui/place.ts";
import { answers, chosen, isRunning, stop } from "./answers.ts";
import { Editor, setText, text } from "./editor.tsx";
import { mayBeSecret, save } from "./history.ts";
import { TimeTravelNotice } from "./past.tsx";
import "./query.css";
import { Sidebar } from "./sidebar.tsx";
import { runText } from "./start.ts";

const COMMAND_KEY = /Mac|iPhone|iPad/.test(navigator.userAgent) ? "⌘" : "Ctrl";

function saveText(): void {
  if (mayBeSecret(text.value)) return alert("Queries that may contain a password are not saved.");
  const name = prompt("Name of the query", text.value.split("\n")[0]?.slice(0, 60));
  if (name?.trim()) save(name.trim(), text.value);
}

/** Shows the statement of a link, such as `#query=MATCH...`. */
function useLink(): void {
  const { query, database: name } = place.value;
  useEffect(() => {
    if (name) database.value = name;
    if (query) setText(query);
  }, [query, name]);
}

/** One button for each statement, if there are several. */
function Statements() {
  if (answers.value.length < 2) return null;
  return (
    <div class="statements" role="tablist" aria-label="Statements">
      {answers.value.map((answer, at) => (
        <button key={answer.key} role="tab" aria-selected={chosen.value === at} onClick={() => (chosen.value = at)}>
          <span class={answer.state === "failed" ? "bad" : "quiet"}>{at + 1}</span> <code>{answer.statement}</code>
        </button>
      ))}
    </div>
  );
}

export default function QueryPage() {
  useLink();
  const answer = answers.value[chosen.value];
  return (
    <main class="query">
      <h1 class="unseen">Query</h1>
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
          <span class="quiet hint">{COMMAND_KEY}+Enter runs, Ctrl+Space completes</span>
          <TimeTravelNotice />
        </div>
        <Statements />
        {answer ? <ResultView key={answer.key} answer={answer} /> : <OwnGraph />}
      </section>
    </main>
  );
}
