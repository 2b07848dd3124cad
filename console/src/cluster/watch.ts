/**
 * Asks every member about itself, every two seconds.
 *
 * Each member has a driver of its own, and answers from its memory. So the page also works while the cluster
 * has no majority, and after the node that it came from has died.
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
  NodeRow,
  ReplicationRow,
  SlowRow,
  TransactionRow,
} from "./rows.ts";

const EVERY_MS = 2000;
/** A member that takes longer is shown as one that does not answer. */
const TIMEOUT_MS = 4000;

export interface ClusterView {
  members: Member[];
  databases: DatabaseOnNode[];
}

export const cluster = signal<ClusterView | undefined>(undefined);

type Known = Pick<Member, "id" | "bolt" | "voter">;

const drivers = new Map<string, Driver>();
let known: Known[] = [];
/** The newest word of each member. */
const members = new Map<number, Member>();
/** Members whose answer is awaited. One that takes long does not delay what the others say. */
const asked = new Set<number>();

function driverOf(bolt: string): Driver {
  let driver = drivers.get(bolt);
  if (!driver) {
    driver = openDriver(bolt, connection.value?.login);
    drivers.set(bolt, driver);
  }
  return driver;
}

/** Asks a node questions that it answers from its own memory, without the other nodes. */
async function askNode<Answers extends unknown[]>(bolt: string, ...questions: string[]): Promise<Answers> {
  const session = driverOf(bolt).session({ database: "system", defaultAccessMode: neo4j.session.READ });
  try {
    const answers: unknown[] = [];
    for (const question of questions) {
      const metadata = { "samyama.read": "stale", console: "watch" };
      const { records } = await session.run(question, {}, { metadata });
      answers.push(records.map((record) => record.toObject()));
    }
    return answers as Answers;
  } finally {
    // The answer does not wait for this, because a node that has died delays it.
    void session.close().catch(() => undefined);
  }
}

function withTimeout<T>(answer: Promise<T>): Promise<T> {
  const end = new Promise<never>((_, reject) => setTimeout(() => reject(new Error("No answer in time.")), TIMEOUT_MS));
  return Promise.race([answer, end]);
}

async function readMember(member: Known): Promise<Member> {
  const nothing = { replication: [], archive: [], elections: [], flushes: [], slow: [], transactions: [] };
  try {
    const [[node], replication, archive, elections, flushes, slow, transactions] = await withTimeout(
      askNode<[NodeRow[], ReplicationRow[], ArchiveRow[], ElectionRow[], FlushRow[], SlowRow[], TransactionRow[]]>(
        member.bolt,
        "CALL samyama.node()",
        "CALL samyama.replication()",
        "CALL samyama.archive()",
        "CALL samyama.elections()",
        "CALL samyama.flushTimes()",
        "CALL samyama.slowStatements()",
        "SHOW TRANSACTIONS YIELD transactionId, database, username, currentQuery, status, startTime, metaData",
      ),
    );
    const others = transactions.filter((row) => row.metaData.console !== "watch");
    return { ...member, ...(node && { node }), replication, archive, elections, flushes, slow, transactions: others };
  } catch (error) {
    const problem = asProblem(error);
    if (problem.code.startsWith("Neo.")) return { ...member, ...nothing, refusal: problem.message };
    const before = members.get(member.id);
    return { ...member, ...nothing, silence: problem.message, silentSince: before?.silentSince ?? Date.now() };
  }
}

/** Asks for the members and databases. The first node that answers is enough. */
async function readList(): Promise<void> {
  const { node, bolt: own } = connection.value?.settings ?? {};
  const addresses = [...new Set([own, ...known.map((member) => member.bolt)])].filter((bolt) => bolt !== undefined);
  const [rows, found] = await Promise.any(
    addresses.map((bolt) =>
      withTimeout(askNode<[MemberRow[], DatabaseOnNode[]]>(bolt, "CALL samyama.cluster()", "SHOW DATABASES YIELD *")),
    ),
  );
  // The bar at the top shows this, too, so that it agrees with the page.
  databases.value = found;
  // This browser may reach the node of the page by another address than the nodes use, for example through a tunnel.
  known = rows.map(({ id, bolt, voter }) => ({ id: Number(id), bolt: Number(id) === node && own ? own : bolt, voter }));
}

async function refresh(member: Known): Promise<void> {
  if (asked.has(member.id)) return;
  asked.add(member.id);
  members.set(member.id, await readMember(member));
  asked.delete(member.id);
  const all = known.map(({ id }) => members.get(id));
  // A verdict needs a word of every member.
  if (all.every((one) => one !== undefined)) cluster.value = { members: all, databases: databases.value };
}

async function look(): Promise<void> {
  // If no node answers, the members known so far say so themselves.
  await readList().catch(() => undefined);
  for (const member of known) void refresh(member);
}

/** Starts to look, and returns a function that ends it. */
export function watchCluster(): () => void {
  let timer: ReturnType<typeof setTimeout> | undefined;
  let isOver = false;
  const again = async () => {
    if (!document.hidden) await look();
    if (!isOver) timer = setTimeout(() => void again(), EVERY_MS);
  };
  void again();
  return () => {
    isOver = true;
    clearTimeout(timer);
    for (const driver of drivers.values()) void driver.close().catch(() => undefined);
    drivers.clear();
  };
}

export async function endTransaction(bolt: string, id: string): Promise<void> {
  const session = driverOf(bolt).session({ database: "system" });
  try {
    await session.run("TERMINATE TRANSACTIONS $id", { id });
  } finally {
    await session.close();
  }
  await look();
}
