/** Underlines errors as the user types. The server compiles each statement without running it. */
import { type Diagnostic, linter } from "@codemirror/lint";
import type { EditorView } from "@codemirror/view";
import { parameters } from "../query/parameters.ts";
import { fetchRows } from "../server/connection.ts";
import { asProblem, type Problem } from "../server/errors.ts";
import { splitStatements, type Statement } from "./statements.ts";

/** Statements that are compiled at each pause. A long script is checked when it runs. */
const STATEMENTS_MAX = 10;

async function findErrors(view: EditorView): Promise<Diagnostic[]> {
  const statements = splitStatements(view.state.doc.toString()).slice(0, STATEMENTS_MAX);
  const found = await Promise.all(statements.map(check));
  return found.flat();
}

async function check(statement: Statement): Promise<Diagnostic[]> {
  const prefix = /^\s*(?:EXPLAIN|PROFILE)\b/i.exec(statement.text)?.[0] ?? "";
  const added = "EXPLAIN ";
  try {
    await fetchRows(added + statement.text.slice(prefix.length), parameters.value);
    return [];
  } catch (error) {
    const problem = asProblem(error);
    if (problem.offset === undefined) return [];
    return [underline(statement, problem, problem.offset - added.length + prefix.length)];
  }
}

/** Underlines the word at the reported position. */
export function underline(statement: Statement, problem: Problem, offset: number): Diagnostic {
  const position = Math.min(Math.max(offset, 0), statement.text.length);
  const word = /^(?:[\p{L}\p{N}_]+|\S)/u.exec(statement.text.slice(position))?.[0] ?? "";
  const from = word ? position : Math.max(0, position - 1);
  return {
    from: statement.from + from,
    to: statement.from + (word ? position + word.length : position),
    severity: "error",
    message: firstLine(problem.message),
  };
}

function firstLine(message: string): string {
  return (message.split("\n")[0] ?? message).replace(/ \(line \d+, column \d+ \(offset: \d+\)\)/, "");
}

export const cypherLinter = linter(findErrors, { delay: 600 });
