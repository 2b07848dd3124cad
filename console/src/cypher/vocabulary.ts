/** Completion candidates: the selected database's tokens, and the server's functions and procedures. */
import type { DbSchema, Neo4jFunction, Neo4jProcedure } from "@neo4j-cypher/language-support";
import { fetchRows, database } from "../server/connection.ts";

const VERSION = "CYPHER 5";
const cache = new Map<string, Promise<DbSchema>>();

/** Reads the names once for each database, and again after {@link invalidateVocabulary}. */
export function vocabulary(): Promise<DbSchema> {
  const name = database.value ?? "";
  let found = cache.get(name);
  if (!found) {
    found = readVocabulary();
    found.catch(() => cache.delete(name));
    cache.set(name, found);
  }
  return found;
}

/** To be called after a write, which may have added labels, types or keys. */
export function invalidateVocabulary(): void {
  cache.delete(database.value ?? "");
}

async function readVocabulary(): Promise<DbSchema> {
  const [names, functions, procedures] = await Promise.all([
    fetchRows<{ labels: string[]; types: string[]; keys: string[] }>(`
      CALL () { CALL db.labels() YIELD label RETURN collect(label) AS labels }
      CALL () { CALL db.relationshipTypes() YIELD relationshipType RETURN collect(relationshipType) AS types }
      CALL () { CALL db.propertyKeys() YIELD propertyKey RETURN collect(propertyKey) AS keys }
      RETURN labels, types, keys`),
    fetchRows<Neo4jFunction>("SHOW FUNCTIONS YIELD *"),
    fetchRows<Neo4jProcedure>("SHOW PROCEDURES YIELD *"),
  ]);
  const byName = <Row extends { name: string }>(rows: Row[]) => Object.fromEntries(rows.map((row) => [row.name, row]));
  return {
    labels: names[0]?.labels ?? [],
    relationshipTypes: names[0]?.types ?? [],
    propertyKeys: names[0]?.keys ?? [],
    functions: { [VERSION]: byName(functions) },
    procedures: { [VERSION]: byName(procedures) },
    defaultLanguage: VERSION,
  };
}
