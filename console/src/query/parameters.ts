/** The parameters that statements use as `$name`. They are typed as a map in Cypher, so that dates and points work too. */
import { signal } from "@preact/signals";
import { fetchRows } from "../server/connection.ts";
import { asProblem } from "../server/errors.ts";

/** Not persisted, because any parameter may be a password. */
export const parametersText = signal("{}");
export const parameters = signal<Record<string, unknown>>({});
export const parametersProblem = signal("");

/** Evaluates the map on the server. Keeps the old parameters on error. */
export async function readParameters(): Promise<void> {
  const text = parametersText.value.trim();
  if (text === "" || text === "{}") {
    parameters.value = {};
    parametersProblem.value = "";
    return;
  }
  try {
    const rows = await fetchRows<{ map: unknown }>(`RETURN ${text} AS map`);
    const map = rows[0]?.map;
    if (typeof map !== "object" || map === null || Array.isArray(map))
      throw new Error("Expected a map, such as {name: 'Ada'}.");
    parameters.value = map as Record<string, unknown>;
    parametersProblem.value = "";
  } catch (error) {
    parametersProblem.value = asProblem(error).message;
  }
}
