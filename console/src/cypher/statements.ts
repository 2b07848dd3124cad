/** Splits a script at semicolons outside strings, names and comments. */
export interface Statement {
  text: string;
  /** The offset in the script. */
  from: number;
  to: number;
}

const QUOTED = /"(?:[^"\\]|\\.)*(?:"|$)|'(?:[^'\\]|\\.)*(?:'|$)|`[^`]*(?:`|$)|\/\*[\s\S]*?(?:\*\/|$)|\/\/[^\r\n]*|;/g;

export function splitStatements(text: string): Statement[] {
  const statements: Statement[] = [];
  let from = 0;
  const add = (to: number) => {
    const part = text.slice(from, to);
    const start = from + part.length - part.trimStart().length;
    if (!isOnlyComments(part)) statements.push({ text: part.trim(), from: start, to: start + part.trim().length });
    from = to + 1;
  };
  for (const found of text.matchAll(QUOTED)) {
    if (found[0] === ";") add(found.index);
  }
  add(text.length);
  return statements;
}

function isOnlyComments(text: string): boolean {
  return text.replaceAll(/\/\*[\s\S]*?(?:\*\/|$)|\/\/[^\r\n]*/g, "").trim() === "";
}

/** The statement at the cursor, or the last one before it. */
export function statementAt(text: string, position: number): Statement | undefined {
  const statements = splitStatements(text);
  return statements.find((statement) => position <= statement.to + 1) ?? statements.at(-1);
}
