/**
 * Completion in the editor. The grammar of `@neo4j-cypher/language-support` decides what may follow at the cursor. It
 * is large, so it is loaded on the first keystroke.
 */
import {
  autocompletion,
  type Completion,
  type CompletionContext,
  type CompletionResult,
} from "@codemirror/autocomplete";
import type { DbSchema } from "@neo4j-cypher/language-support";
import { parameters } from "../query/parameters.ts";
import { statementAt } from "./statements.ts";
import { vocabulary } from "./vocabulary.ts";

/** Completion kinds, by their Language Server Protocol number. */
const KINDS: Record<number, string> = {
  3: "function",
  2: "procedure",
  6: "variable",
  10: "property",
  14: "keyword",
  22: "label",
};

async function complete(context: CompletionContext): Promise<CompletionResult | null> {
  const word = context.matchBefore(/[\p{L}\p{N}_.]*/u);
  const before = context.state.sliceDoc(Math.max(0, context.pos - 1), context.pos);
  if (!context.explicit && !(word && word.from < word.to) && !":.$".includes(before || " ")) return null;
  const statement = statementAt(context.state.doc.toString(), context.pos);
  if (!statement) return null;
  const [{ autocomplete }, names] = await Promise.all([
    import("./grammar.ts"),
    vocabulary().catch(() => ({}) as DbSchema),
  ]);
  const text = context.state.sliceDoc(statement.from, context.pos);
  const items = autocomplete(text, { ...names, parameters: parameters.value }, { manual: context.explicit });
  const typed = context.matchBefore(/[\p{L}\p{N}_$]*/u);
  return {
    from: typed?.from ?? context.pos,
    options: items.map((item): Completion => {
      const entry: Completion = { label: item.label, type: KINDS[item.kind ?? 0] ?? "keyword" };
      if (item.insertText) entry.apply = item.insertText;
      if (item.signature) entry.info = item.signature;
      return entry;
    }),
    validFor: /^[\p{L}\p{N}_$]*$/u,
  };
}

export const cypherCompletion = autocompletion({ override: [complete], icons: false, maxRenderedOptions: 50 });
