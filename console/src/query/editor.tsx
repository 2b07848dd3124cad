/** The editor for statements. */
import { closeBrackets, closeBracketsKeymap, closeCompletion, completionKeymap } from "@codemirror/autocomplete";
import { defaultKeymap, history, historyKeymap } from "@codemirror/commands";
import { bracketMatching } from "@codemirror/language";
import { lintKeymap, setDiagnostics } from "@codemirror/lint";
import { Compartment, EditorState, Prec } from "@codemirror/state";
import { drawSelection, EditorView, keymap, lineNumbers, placeholder } from "@codemirror/view";
import { effect, signal } from "@preact/signals";
import { useEffect, useRef } from "preact/hooks";
import { cypherCompletion } from "../cypher/completion.ts";
import { cypherHighlighting } from "../cypher/highlight.ts";
import { cypherLinter, underline } from "../cypher/lint.ts";
import { isDark } from "../ui/theme.ts";
import { persisted } from "../ui/persisted.ts";
import type { StatementResult } from "./results.ts";
import { mayBeSecret } from "./history.ts";

const persistedText = persisted("text", "");
/** The editor's content. To replace it, use {@link setText}. */
export const text = signal(persistedText.value);
effect(() => {
  if (!mayBeSecret(text.value)) persistedText.value = text.value;
});
const view = signal<EditorView | undefined>(undefined);

export function setText(next: string): void {
  text.value = next;
  const open = view.value;
  if (!open) return;
  open.dispatch({ changes: { from: 0, to: open.state.doc.length, insert: next }, selection: { anchor: next.length } });
  open.focus();
}

/** Underlines the position at which a statement failed. */
export function underlineError({ statement, from, problem }: StatementResult): void {
  const open = view.value;
  if (!open || problem?.offset === undefined) return;
  const mark = underline({ text: statement, from, to: from + statement.length }, problem, problem.offset);
  if (mark.to <= open.state.doc.length) open.dispatch(setDiagnostics(open.state, [mark]));
}

const editorTheme = EditorView.theme({
  "&": { maxHeight: "40vh", backgroundColor: "var(--background)", color: "var(--text)" },
  "&.cm-focused": { outline: "none" },
  ".cm-scroller": { font: "14px/1.55 var(--mono)", overflow: "auto", minHeight: "4.6em" },
  ".cm-gutters": { backgroundColor: "transparent", border: "0", color: "var(--muted)" },
  ".cm-content": { caretColor: "var(--text)" },
  ".cm-cursor": { borderColor: "var(--text)" },
  ".cm-placeholder": { color: "var(--muted)" },
  ".cm-tooltip": {
    backgroundColor: "var(--raised)",
    border: "1px solid var(--line)",
    color: "var(--text)",
    maxWidth: "min(560px, 90vw)",
  },
  ".cm-tooltip-autocomplete > ul > li[aria-selected]": { backgroundColor: "var(--accent)", color: "var(--on-accent)" },
  ".cm-completionDetail": { color: "inherit", opacity: "0.7" },
  ".cm-diagnostic-error": { borderLeftColor: "var(--bad)", whiteSpace: "pre-wrap" },
  ".cm-matchingBracket": { backgroundColor: "var(--line) !important" },
  "&.cm-focused .cm-selectionBackground, .cm-selectionBackground": {
    backgroundColor: "light-dark(#cfe0f2, #2c4560) !important",
  },
});

export function Editor({ onRun }: { onRun: () => void }) {
  const element = useRef<HTMLDivElement>(null);
  const run = useRef(onRun);
  run.current = onRun;
  useEffect(() => {
    const darkMode = new Compartment();
    const runText = (open: EditorView) => {
      closeCompletion(open);
      run.current();
      return true;
    };
    const editor = new EditorView({
      parent: element.current as HTMLDivElement,
      state: EditorState.create({
        doc: text.value,
        extensions: [
          Prec.highest(keymap.of([{ key: "Mod-Enter", run: runText }])),
          keymap.of([...closeBracketsKeymap, ...completionKeymap, ...lintKeymap, ...historyKeymap, ...defaultKeymap]),
          history(),
          lineNumbers(),
          drawSelection(),
          bracketMatching(),
          closeBrackets(),
          EditorView.lineWrapping,
          EditorView.contentAttributes.of({ "aria-label": "Cypher statements" }),
          placeholder("Type a query, such as MATCH (n) RETURN n LIMIT 25"),
          editorTheme,
          darkMode.of([]),
          cypherHighlighting,
          cypherCompletion,
          cypherLinter,
          EditorView.updateListener.of((update) => {
            if (update.docChanged) text.value = update.state.doc.toString();
          }),
        ],
      }),
    });
    view.value = editor;
    editor.focus();
    const stopTheme = isDark.subscribe((dark) => {
      editor.dispatch({ effects: darkMode.reconfigure(EditorView.darkTheme.of(dark)) });
    });
    return () => {
      stopTheme();
      view.value = undefined;
      editor.destroy();
    };
  }, []);
  return <div class="editor" ref={element} />;
}
