/** The tutorial: loads the example graph and explains five queries. */
import { useSignal, useSignalEffect } from "@preact/signals";
import { fetchRows, database } from "../server/connection.ts";
import { asProblem } from "../server/errors.ts";
import { invalidateVocabulary } from "../cypher/vocabulary.ts";
import { setText } from "../query/editor.tsx";
import { runText } from "../query/start.ts";
import { COUNT_EXAMPLE, createExample, LESSONS, type Lesson, REMOVE_EXAMPLE } from "./example.ts";

export function Lessons() {
  /** Undefined until known, so that the button does not change under the pointer. */
  const isLoaded = useSignal<boolean | undefined>(undefined);
  const message = useSignal("");
  const opened = useSignal(-1);
  useSignalEffect(() => {
    if (!database.value) return;
    void fetchRows<{ nodes: bigint }>(COUNT_EXAMPLE).then(
      ([row]) => (isLoaded.value = (row?.nodes ?? 0n) > 0n),
      () => (isLoaded.value = false),
    );
  });
  const change = async (statement: string, next: boolean) => {
    message.value = "";
    try {
      await fetchRows(statement);
      invalidateVocabulary();
      isLoaded.value = next;
      if (next) show(0);
    } catch (error) {
      message.value = asProblem(error).message;
    }
  };
  const show = (at: number) => {
    const { query } = LESSONS[at] as Lesson;
    opened.value = at;
    setText(query);
    void runText(query);
  };
  if (isLoaded.value === undefined) return null;
  if (!isLoaded.value) {
    return (
      <div class="lessons">
        <p>A small graph to try things on: Ada Lovelace and 12 people around her, with what they built and wrote.</p>
        <button class="main" onClick={() => void change(createExample(), true)}>
          Load the example
        </button>
        <p class="muted">It adds 18 nodes to “{database.value}”. You can remove them with one click.</p>
        {message.value && (
          <p class="bad" role="alert">
            {message.value}
          </p>
        )}
      </div>
    );
  }
  return (
    <div class="lessons">
      <ol>
        {LESSONS.map(({ title, explanation }, at) => (
          <li key={title}>
            <button class="line" aria-expanded={opened.value === at} onClick={() => show(at)}>
              {title}
            </button>
            {opened.value === at && <p class="muted">{explanation}</p>}
          </li>
        ))}
      </ol>
      <button onClick={() => void change(REMOVE_EXAMPLE, false)}>Remove the example</button>
      {message.value && (
        <p class="bad" role="alert">
          {message.value}
        </p>
      )}
    </div>
  );
}
