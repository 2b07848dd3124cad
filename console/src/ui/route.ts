/** Routing, based on the URL fragment. */
import { signal } from "@preact/signals";

export type Page = "query" | "schema" | "cluster";

export interface Route {
  page: Page;
  /** A statement from a link. It never runs automatically, because links are untrusted. */
  query?: string;
  database?: string;
}

function readRoute(): Route {
  const hash = location.hash.slice(1);
  if (hash === "schema" || hash === "cluster") return { page: hash };
  const params = new URLSearchParams(hash);
  const route: Route = { page: "query" };
  const [query, database] = [params.get("query"), params.get("database")];
  if (query) route.query = query;
  if (database) route.database = database;
  return route;
}

export const route = signal(readRoute());
addEventListener("hashchange", () => (route.value = readRoute()));
