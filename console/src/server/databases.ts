/** The list of databases and their leaders. */
import { effect, signal } from "@preact/signals";
import { fetchRows, connection, database } from "./connection.ts";
import { asProblem, isUnreachable } from "./errors.ts";

export interface DatabaseOnNode {
  name: string;
  type: string;
  address: string | null;
  serverID: bigint | string | null;
  /** "leader", "follower", ... as in SHOW DATABASES */
  role: string | null;
  writer: boolean;
  requestedStatus: string;
  currentStatus: string;
  statusMessage: string;
  home: boolean;
}

export const databases = signal<DatabaseOnNode[]>([]);
/** Whether this page's node was unreachable at the last poll. */
const isNodeUnreachable = signal(false);

export async function readDatabases(): Promise<void> {
  databases.value = await fetchRows<DatabaseOnNode>("SHOW DATABASES YIELD *", {}, "system");
  isNodeUnreachable.value = false;
  database.value ??= await firstUsable(databases.value);
}

/** Returns the home database, or else another one that runs and that the user may access, or else `system`. */
async function firstUsable(rows: DatabaseOnNode[]): Promise<string> {
  const running = rows.filter((row) => row.type !== "system" && row.requestedStatus === "online");
  for (const name of new Set(running.toSorted((a, b) => Number(b.home) - Number(a.home)).map((row) => row.name))) {
    const problem = await fetchRows("RETURN 1", {}, name).then(() => undefined, asProblem);
    if (!problem?.code.endsWith("Forbidden")) return name;
  }
  return "system";
}

const REFRESH_MS = 10_000;

effect(() => {
  if (!connection.value) return undefined;
  const read = () =>
    void readDatabases().catch((error: unknown) => {
      isNodeUnreachable.value = isUnreachable(asProblem(error));
    });
  read();
  const timer = setInterval(() => document.hidden || read(), REFRESH_MS);
  return () => clearInterval(timer);
});

/** Describes the leader of the selected database. */
export function leadership(rows: DatabaseOnNode[], name: string | undefined): string {
  const localId = connection.value?.settings.node;
  if (isNodeUnreachable.value) return `this node (${localId}) is unreachable`;
  if (rows.length === 0 || name === undefined) return "";
  // A composite database has no data of its own, and so no leader.
  if (rows.some((row) => row.name === name && row.type === "composite")) return "composite database";
  if (rows.some((row) => row.name === name && row.requestedStatus === "offline")) return "stopped";
  const leader = rows.find((row) => row.name === name && row.writer);
  if (!leader) return "no leader right now";
  const id = Number(leader.serverID);
  return id === localId ? `led by this node (${id})` : `led by node ${id}; this is node ${localId}`;
}
