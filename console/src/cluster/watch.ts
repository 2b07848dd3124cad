/**
 * Polls every member every two seconds. Each has its own driver and responds from local state, so the page works
 * without a quorum, and after the node that served it has failed.
 */
import { signal } from "@preact/signals";
import neo4j, { type Driver } from "neo4j-driver-lite";
import { connection, openDriver } from "../server/connection.ts";
import { type DatabaseOnNode, databases } from "../server/databases.ts";
import { asProblem } from "../server/errors.ts";
import type {
  ArchiveRow,
  ElectionRow,
  FlushRow,
  Member,
  MemberRow,
  MemoryRow,
  NodeRow,
  ReplicationRow,
  SlowRow,
  TransactionRow,
} from "./rows.ts";

const POLL_INTERVAL_MS = 2000;
/** A slower member is shown as unreachable. */
const TIMEOUT_MS = 4000;

export interface ClusterView {
  members: Member[];
  databases: DatabaseOnNode[];
}

export const cluster = signal<ClusterView | undefined>(undefined);

type KnownMember = Pick<Member, "id" | "bolt" | "voter">;

const drivers = new Map<string, Driver>();
let known: KnownMember[] = [];
/** The latest status of each member. */
const members = new Map<number, Member>();
/** Members with a request in flight. A slow member does not delay the others. */
const inFlight = new Set<number>();

function driverOf(bolt: string): Driver {
  let driver = drivers.get(bolt);
  if (!driver) {
    driver = openDriver(bolt, connection.value?.login);
    drivers.set(bolt, driver);
  }
  return driver;
}

/** Runs queries that a node serves from local state. */
async function queryNode<Results extends unknown[]>(bolt: string, ...queries: string[]): Promise<Results> {
  const session = driverOf(bolt).session({ database: "system", defaultAccessMode: neo4j.session.READ });
  try {
    const results: unknown[] = [];
    for (const query of queries) {
      const metadata = { "samyama.read": "stale", console: "watch" };
      const { records } = await session.run(query, {}, { metadata });
      results.push(records.map((record) => record.toObject()));
    }
    return results as Results;
  } finally {
    // Not awaited, because a dead node would delay the result.
    void session.close().catch(() => undefined);
  }
}

function withTimeout<T>(result: Promise<T>): Promise<T> {
  const end = new Promise<never>((_, reject) => setTimeout(() => reject(new Error("Request timed out.")), TIMEOUT_MS));
  return Promise.race([result, end]);
}

async function readMember(member: KnownMember): Promise<Member> {
  const empty = { replication: [], archive: [], elections: [], flushes: [], memory: [], slow: [], transactions: [] };
  try {
    const [[node], replication, archive, elections, flushes, memory, slow, transactions] = await withTimeout(
      queryNode<
        [NodeRow[], ReplicationRow[], ArchiveRow[], ElectionRow[], FlushRow[], MemoryRow[], SlowRow[], TransactionRow[]]
      >(
        member.bolt,
        "CALL samyama.node()",
        "CALL samyama.replication()",
        "CALL samyama.archive()",
        "CALL samyama.elections()",
        "CALL samyama.flushTimes()",
        "CALL samyama.memory() YIELD database, consumer, name, bytes RETURN * LIMIT 12",
        "CALL samyama.slowStatements()",
        "SHOW TRANSACTIONS YIELD transactionId, database, username, currentQuery, status, startTime, metaData",
      ),
    );
    const others = transactions.filter((row) => row.metaData.console !== "watch");
    return {
      ...member,
      ...(node && { node }),
      replication,
      archive,
      elections,
      flushes,
      memory,
      slow,
      transactions: others,
    };
  } catch (error) {
    const problem = asProblem(error);
    if (problem.code.startsWith("Neo.")) return { ...member, ...empty, rejection: problem.message };
    const before = members.get(member.id);
    return {
      ...member,
      ...empty,
      connectionError: problem.message,
      unreachableSince: before?.unreachableSince ?? Date.now(),
    };
  }
}

/** Lists the members and databases, using the first response. */
async function readTopology(): Promise<void> {
  const { node, bolt: localAddress } = connection.value?.settings ?? {};
  const addresses = [...new Set([localAddress, ...known.map((member) => member.bolt)])].filter(
    (bolt) => bolt !== undefined,
  );
  const [rows, found] = await Promise.any(
    addresses.map((bolt) =>
      withTimeout(queryNode<[MemberRow[], DatabaseOnNode[]]>(bolt, "CALL samyama.cluster()", "SHOW DATABASES YIELD *")),
    ),
  );
  // Keeps the top bar consistent with the page.
  databases.value = found;
  // The browser may reach this node at an unadvertised address, for example through a tunnel.
  known = rows.map(({ id, bolt, voter }) => ({
    id: Number(id),
    bolt: Number(id) === node && localAddress ? localAddress : bolt,
    voter,
  }));
}

async function refresh(member: KnownMember): Promise<void> {
  if (inFlight.has(member.id)) return;
  inFlight.add(member.id);
  members.set(member.id, await readMember(member));
  inFlight.delete(member.id);
  const all = known.map(({ id }) => members.get(id));
  // The diagnosis needs the status of every member.
  if (all.every((entry) => entry !== undefined)) cluster.value = { members: all, databases: databases.value };
}

async function poll(): Promise<void> {
  // If no node responds, polling the known members reports it.
  await readTopology().catch(() => undefined);
  for (const member of known) void refresh(member);
}

/** Starts polling, and returns a function that stops it. */
export function watchCluster(): () => void {
  let timer: ReturnType<typeof setTimeout> | undefined;
  let isStopped = false;
  const tick = async () => {
    if (!document.hidden) await poll();
    if (!isStopped) timer = setTimeout(() => void tick(), POLL_INTERVAL_MS);
  };
  void tick();
  return () => {
    isStopped = true;
    clearTimeout(timer);
    for (const driver of drivers.values()) void driver.close().catch(() => undefined);
    drivers.clear();
  };
}

export async function terminateTransaction(bolt: string, id: string): Promise<void> {
  const session = driverOf(bolt).session({ database: "system" });
  try {
    await session.run("TERMINATE TRANSACTIONS $id", { id });
  } finally {
    await session.close();
  }
  await poll();
}
