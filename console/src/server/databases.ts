/** Which databases there are, and which node leads each. */
import { effect, signal } from "@preact/signals";
import { ask, connection, database } from "./connection.ts";
import { asProblem, isUnreachable } from "./errors.ts";

export interface DatabaseOnNode {
  name: string;
  type: string;
  address: string | null;
  serverID: bigint | string | null;
  /** "leader", "follower", ... in the words of SHOW DATABASES */
  role: string | null;
  writer: boolean;
  requestedStatus: string;
  currentStatus: string;
  statusMessage: string;
  home: boolean;
}

export const databases = signal<DatabaseOnNode[]>([]);
/** Whether the node of this page could not be reached when it was asked last. */
const isSilent = signal(false);

export async function readDatabases(): Promise<void> {
  databases.value = await ask<DatabaseOnNode>("SHOW DATABASES YIELD *", {}, "system");
  isSilent.value = false;
  if (database.value === undefined) {
    const home = databases.value.find((row) => row.home) ?? databases.value.find((row) => row.type !== "system");
    database.value = home?.name ?? "neo4j";
  }
}

const REFRESH_MS = 10_000;

effect(() => {
  if (!connection.value) return undefined;
  const read = () =>
    void readDatabases().catch((error: unknown) => {
      isSilent.value = isUnreachable(asProblem(error));
      database.value ??= "neo4j";
    });
  read();
  const timer = setInterval(() => document.hidden || read(), REFRESH_MS);
  return () => clearInterval(timer);
});

/** Says in a few words who leads the chosen database. */
export function leadership(rows: DatabaseOnNode[], name: string | undefined): string {
  const here = connection.value?.settings.node;
  if (isSilent.value) return `this node (${here}) does not answer`;
  if (rows.length === 0) return "";
  // A composite database has no data of its own, and so no leader.
  if (rows.some((row) => row.name === name && row.type === "composite")) return "composed of others";
  const leader = rows.find((row) => row.name === name && row.writer);
  if (!leader) return "no leader at the moment";
  const id = Number(leader.serverID);
  return id === here ? `led by this node (${id})` : `led by node ${id}; this is node ${here}`;
}
