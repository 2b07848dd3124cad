/** What was run before, and what somebody gave a name to. */
import { kept } from "../ui/kept.ts";

const HISTORY_MAX = 100;

export interface SavedQuery {
  name: string;
  text: string;
}

export const history = kept<string[]>("history", []);
export const saved = kept<SavedQuery[]>("saved", []);

/** The patterns of `samyama/cypher/passwords.py`, which allow for typing mistakes, and any mention of a password. */
const SIGNS = [
  /\b(?:CREATE|REPLACE|ALTER|ALTER\s+CURRENT)\s+USER\b(?!\s*=|\s+ON\s+DBMS)/i,
  /\bSET\s+(?:\w+\s+)?p[adorsw]{5,8}\b(?!\s*[.:]|\s+ON\s+DBMS)/i,
  /\bSET(?:\s+\w+){1,3}\s*['"‘“]/i,
  /\bp[adorsw]{5,8}\s+(?:FROM\s+)?['"‘“]/i,
  /passw|=>|^\s*:param/im,
];

/** Whether a password may stand in the text. The browser does not keep such texts. */
export function mayBeSecret(text: string): boolean {
  return SIGNS.some((sign) => sign.test(text));
}

export function remember(text: string): void {
  const trimmed = text.trim();
  if (!trimmed || mayBeSecret(trimmed)) return;
  history.value = [trimmed, ...history.value.filter((old) => old !== trimmed)].slice(0, HISTORY_MAX);
}

export function save(name: string, text: string): void {
  const others = saved.value.filter((query) => query.name !== name);
  saved.value = [...others, { name, text }].toSorted((a, b) => a.name.localeCompare(b.name));
}
