/** The top bar: navigation, the selected database and its leader. */
import { connection, database, signOut } from "./server/connection.ts";
import { databases, leadership, readDatabases } from "./server/databases.ts";
import { type Page, route } from "./ui/route.ts";
import { type Theme, theme } from "./ui/theme.ts";

const PAGES: [Page, string][] = [
  ["query", "Query"],
  ["schema", "Schema"],
  ["cluster", "Cluster"],
];

const SYMBOLS: Record<Theme, string> = { system: "◐", light: "☀", dark: "☾" };

function nextTheme(): void {
  const themes = Object.keys(SYMBOLS) as Theme[];
  theme.value = themes[(themes.indexOf(theme.value) + 1) % themes.length] as Theme;
}

export function TopBar() {
  const names = [...new Set(databases.value.map((row) => row.name))];
  return (
    <header class="top">
      <span class="name">
        <img src="./icon.svg" width="22" height="22" alt="" /> Samyama
      </span>
      <nav aria-label="Pages">
        {PAGES.map(([page, title]) => (
          <a key={page} href={`#${page}`} aria-current={route.value.page === page ? "page" : undefined}>
            {title}
          </a>
        ))}
      </nav>
      <div class="where">
        <span class="muted">{leadership(databases.value, database.value)}</span>
        <select
          aria-label="Database"
          value={database.value ?? ""}
          onFocus={() => void readDatabases().catch(() => undefined)}
          onChange={(event) => (database.value = event.currentTarget.value)}
        >
          {names.map((name) => (
            <option key={name}>{name}</option>
          ))}
        </select>
        <button aria-label={`Colours: ${theme.value}`} title={`Colours: ${theme.value}`} onClick={nextTheme}>
          {SYMBOLS[theme.value]}
        </button>
        {connection.value?.login && (
          <button onClick={() => void signOut()}>Sign out {connection.value.login.user}</button>
        )}
      </div>
    </header>
  );
}
