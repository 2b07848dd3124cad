/** Query history and saved queries. */
import { persisted } from "../ui/persisted.ts";

const HISTORY_MAX = 100;

export interface SavedQuery {
  name: string;
  text: string;
}

export const history = persisted<string[]>("history", []);
export const saved = persisted<SavedQuery[]>("saved", []);

/** The patterns of `samyama/_cypher/passwords.py`, which tolerate typos, and any mention of a password. */
const SECRET_PATTERNS = [
  /\b(?:CREATE|REPLACE|ALTER|ALTER\s+CURRENT)\s+USER\b(?!\s*=|\s+ON\s+DBMS)/i,
  /\bSET\s+(?:\w+\s+)?p[adorsw]{5,8}\b(?!\s*[.:]|\s+ON\s+DBMS)/i,
  /\bSET(?:\s+\w+){1,3}\s*['"‘“]/i,
  /\bp[adorsw]{5,8}\s+(?:FROM\s+)?['"‘“]/i,
  /passw|=>|^\s*:param/im,
];

/** Whether the text may contain a password, and so must not be stored. */
export function mayBeSecret(text: string): boolean {
  return SECRET_PATTERNS.some((pattern) => pattern.test(text));
}

export function addToHistory(text: string): void {
  const trimmed = text.trim();
  if (!trimmed || mayBeSecret(trimmed)) return;
  history.value = [trimmed, ...history.value.filter((old) => old !== trimmed)].slice(0, HISTORY_MAX);
}

export function save(name: string, text: string): void {
  const others = saved.value.filter((query) => query.name !== name);
  saved.value = [...others, { name, text }].toSorted((a, b) => a.name.localeCompare(b.name));
}
