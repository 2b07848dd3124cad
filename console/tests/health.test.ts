import assert from "node:assert/strict";
import { test } from "node:test";
import { diagnose, flushTime } from "../src/cluster/health.ts";
import { electionsOf, leadersOf } from "../src/cluster/leaders.ts";
import type { ElectionRow, Member, NodeRow } from "../src/cluster/rows.ts";
import type { DatabaseOnNode } from "../src/server/databases.ts";

const NOW = 1_800_000_000_000;

const node: NodeRow = {
  version: "0.1.0",
  startedMillis: BigInt(NOW - 60_000),
  status: "running",
  problem: null,
  change: null,
  memoryUsed: 1n,
  memoryLimit: 100n,
  residentMemory: 1n,
  diskFree: 90n,
  diskTotal: 100n,
  logBytes: 1n,
  connections: 1n,
  connectionsLimit: 100n,
};

function member(id: number, change: Partial<Member> = {}): Member {
  return {
    id,
    bolt: `127.0.0.1:768${id}`,
    voter: true,
    node,
    replication: [],
    archive: [],
    elections: [],
    flushes: [],
    memory: [],
    slow: [],
    transactions: [],
    ...change,
  };
}

function database(change: Partial<DatabaseOnNode> = {}): DatabaseOnNode {
  return {
    name: "neo4j",
    type: "standard",
    address: "",
    serverID: "1",
    role: "primary",
    writer: true,
    requestedStatus: "online",
    currentStatus: "online",
    statusMessage: "",
    home: true,
    ...change,
  };
}

const levels = (members: Member[], databases = [database()]) =>
  diagnose({ members, databases }, NOW).map((finding) => finding.level);

test("a cluster in which all nodes are up is healthy", () => {
  assert.deepEqual(levels([member(1), member(2), member(3)]), []);
});

test("one unreachable node of three is a warning, two are bad", () => {
  const unreachable = { connectionError: "no response" };
  assert.deepEqual(levels([member(1), member(2), member(3, unreachable)]), ["warning"]);
  assert.deepEqual(levels([member(1), member(2, unreachable), member(3, unreachable)]), ["bad"]);
});

test("a database without a leader is bad, one that is stopped is not", () => {
  assert.deepEqual(levels([member(1)], [database({ writer: false })]), ["bad"]);
  assert.deepEqual(levels([member(1)], [database({ writer: false, requestedStatus: "offline" })]), []);
});

test("memory and disk raise warnings before they are full", () => {
  assert.deepEqual(levels([member(1, { node: { ...node, memoryUsed: 80n } })]), ["warning"]);
  assert.deepEqual(levels([member(1, { node: { ...node, diskFree: 5n } })]), ["warning"]);
});

test("an archive is behind only if no member has a newer report", () => {
  const archiveLag = (lagMillis: bigint) => ({ archive: [{ database: "neo4j", archivedTxId: 7n, lagMillis }] });
  assert.deepEqual(levels([member(1, archiveLag(90_000n)), member(2)]), ["warning"]);
  assert.deepEqual(levels([member(1, archiveLag(90_000n)), member(2, archiveLag(0n))]), []);
});

const election = (term: number, leader: number | null, reason: string | null): ElectionRow => ({
  database: "neo4j",
  term: BigInt(term),
  atMillis: BigInt(NOW + term),
  leader: leader === null ? null : BigInt(leader),
  reason,
});

test("the winner of an election reports its reason", () => {
  const members = [
    member(1, { elections: [election(1, 1, "first election"), election(2, 2, null)] }),
    member(2, { elections: [election(1, 1, null), election(1, null, null), election(2, 2, "leader timed out")] }),
  ];
  const elections = electionsOf(members);
  assert.deepEqual(
    elections.map(({ term, leader, reason }) => [term, leader, reason]),
    [
      [2, 2, "leader timed out"],
      [1, 1, "first election"],
      [1, undefined, undefined],
    ],
  );
  assert.equal(leadersOf(elections).get("neo4j")?.leader, 2);
});

test("flush times are the bounds of their buckets", () => {
  const flushes = [
    { upToMicros: 100n, count: 90n },
    { upToMicros: 1000n, count: 9n },
    { upToMicros: null, count: 1n },
  ];
  assert.equal(flushTime(member(1, { flushes }), 0.5), 100);
  assert.equal(flushTime(member(1, { flushes }), 0.99), 1000);
  assert.equal(flushTime(member(1, { flushes }), 1), Infinity);
  assert.equal(flushTime(member(1), 0.5), undefined);
});
