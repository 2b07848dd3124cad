/** The sidebar: tutorial, saved queries, history, time travel and parameters. */
import type { ComponentChildren } from "preact";
import { Lessons } from "../lessons/lessons.tsx";
import { persisted } from "../ui/persisted.ts";
import { setText } from "./editor.tsx";
import { history, saved } from "./history.ts";
import { parametersProblem, parametersText, readParameters } from "./parameters.ts";
import { TimeTravel } from "./time_travel.tsx";

/** Which sections are open. */
const open = persisted<Record<string, boolean>>("sections", { "First steps": true });

function Section({ title, children }: { title: string; children: ComponentChildren }) {
  return (
    <details
      open={open.value[title] ?? false}
      onToggle={(event) => {
        const isOpen = event.currentTarget.open;
        if ((open.value[title] ?? false) !== isOpen) open.value = { ...open.value, [title]: isOpen };
      }}
    >
      <summary>{title}</summary>
      {children}
    </details>
  );
}

function Saved() {
  if (saved.value.length === 0) return <p class="muted">Click “Save” to add the current query here.</p>;
  return (
    <ul>
      {saved.value.map(({ name, text }) => (
        <li key={name} class="saved">
          <button class="line" title={text} onClick={() => setText(text)}>
            {name}
          </button>
          <button
            class="line remove"
            aria-label={`Delete ${name}`}
            onClick={() => (saved.value = saved.value.filter((query) => query.name !== name))}
          >
            ×
          </button>
        </li>
      ))}
    </ul>
  );
}

function History() {
  if (history.value.length === 0)
    return <p class="muted">Your queries appear here. They are stored only in this browser.</p>;
  return (
    <>
      <ul class="history">
        {history.value.map((text) => (
          <li key={text}>
            <button class="line" title={text} onClick={() => setText(text)}>
              <code>{text}</code>
            </button>
          </li>
        ))}
      </ul>
      <button onClick={() => (history.value = [])}>Clear</button>
    </>
  );
}

function Parameters() {
  return (
    <>
      <p class="muted">
        A map in Cypher. Statements use its values as <code>$name</code>.
      </p>
      <textarea
        aria-label="Parameters"
        rows={4}
        spellcheck={false}
        value={parametersText.value}
        onInput={(event) => (parametersText.value = event.currentTarget.value)}
        onChange={() => void readParameters()}
      />
      {parametersProblem.value && (
        <p class="bad" role="alert">
          {parametersProblem.value}
        </p>
      )}
    </>
  );
}

export function Sidebar() {
  return (
    <aside class="sidebar" aria-label="Queries">
      <Section title="First steps">
        <Lessons />
      </Section>
      <Section title="Saved queries">
        <Saved />
      </Section>
      <Section title="History">
        <History />
      </Section>
      <Section title="Time travel">{open.value["Time travel"] && <TimeTravel />}</Section>
      <Section title="Parameters">
        <Parameters />
      </Section>
    </aside>
  );
}
