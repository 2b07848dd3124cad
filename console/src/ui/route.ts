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
  const words = new URLSearchParams(hash);
  const place: Route = { page: "query" };
  const [query, database] = [words.get("query"), words.get("database")];
  if (query) place.query = query;
  if (database) place.database = database;
  return place;
}

export const place = signal(readRoute());
addEventListener("hashchange", () => (place.value = readRoute()));
