/** Diagnoses the cluster's health and suggests remedies. */
import type { DatabaseOnNode } from "../server/databases.ts";
import { electionsOf } from "./leaders.ts";
import type { Member } from "./rows.ts";
import type { ClusterView } from "./watch.ts";

export interface Finding {
  /** "bad" if clients notice it now, "warning" if they will or may. */
  level: "bad" | "warning";
  message: string;
  remedy: string;
}

/** The graph cannot grow above this share of the memory limit. */
const MEMORY_FULL = 0.9;
const MEMORY_WARNING = 0.75;
const DISK_WARNING = 0.1;
const LAG_WARNING_MS = 10_000;
const ARCHIVE_WARNING_MS = 60_000;
const FLUSH_WARNING_MICROS = 100_000;
const ELECTIONS_WARNING = 3;
const HOUR_MS = 3_600_000;

export function diagnose({ members, databases }: ClusterView, now: number): Finding[] {
  const findings = [
    ...diagnoseQuorum(members),
    ...diagnoseDatabases(databases),
    ...diagnoseReplicas(databases),
    ...diagnoseArchive(members),
    ...members.flatMap(diagnoseMember),
  ];
  const changes = electionsOf(members).filter(
    ({ at, leader, reason }) =>
      leader !== undefined && now - at < HOUR_MS && reason !== "first election" && reason !== "leadership transfer",
  );
  const maxElections = Math.max(
    0,
    ...[...Map.groupBy(changes, ({ database }) => database).values()].map((group) => group.length),
  );
  if (maxElections > ELECTIONS_WARNING) {
    findings.push({
      level: "warning",
      message: `The leader of a database changed ${maxElections} times in the last hour.`,
      remedy: "See the reasons below. Leader timeouts usually indicate an overloaded machine or network.",
    });
  }
  return findings.toSorted((a, b) => Number(a.level === "warning") - Number(b.level === "warning"));
}

function diagnoseQuorum(members: Member[]): Finding[] {
  const voters = members.filter((member) => member.voter);
  const unreachable = voters.filter((member) => member.connectionError !== undefined);
  if (unreachable.length === 0) return [];
  const names = unreachable.map((member) => `node ${member.id} (${member.bolt})`).join(" and ");
  const verb = unreachable.length === 1 ? "is" : "are";
  const needed = Math.floor(voters.length / 2) + 1;
  const reachable = voters.length - unreachable.length;
  if (reachable < needed) {
    return [
      {
        level: "bad",
        message: `${capitalize(names)} ${verb} unreachable. Writes need ${needed} of ${voters.length} nodes, so nothing can be written.`,
        remedy:
          "Restart these nodes with their data directories. If their disks are lost: docs/operations/disaster_recovery.md.",
      },
    ];
  }
  const left = reachable - needed;
  return [
    {
      level: "warning",
      message: `${capitalize(names)} ${verb} unreachable. The cluster is available; ${left === 0 ? "one more loss would stop all writes" : `${left} more may fail`}.`,
      remedy: "Restart it. If its disk is lost, replace it with `samyama cluster replace`.",
    },
  ];
}

function diagnoseDatabases(databases: DatabaseOnNode[]): Finding[] {
  const online = databases.filter((row) => row.requestedStatus === "online" && row.type !== "composite");
  const names = [...new Set(online.map((row) => row.name))];
  const leaderless = names.filter((name) => !online.some((row) => row.name === name && row.writer));
  if (leaderless.length === 0) return [];
  const shown = leaderless.slice(0, 3).join(", ") + (leaderless.length > 3 ? " and others" : "");
  return [
    {
      level: "bad",
      message: `No leader for ${shown}. Reads and writes are blocked.`,
      remedy:
        "An election takes less than a second. If this persists, a majority of the nodes cannot reach each other: check the network.",
    },
  ];
}

function diagnoseReplicas(databases: DatabaseOnNode[]): Finding[] {
  const withStatus = (status: string) =>
    databases.filter((row) => row.type !== "composite" && row.currentStatus === status);
  const quarantined = withStatus("quarantined").map((row): Finding => ({
    level: "bad",
    message: `The replica of ${row.name} on node ${row.serverID} is quarantined, because ${row.statusMessage}.`,
    remedy: "Its files are kept. To rebuild it: docs/operations/replicas.md.",
  }));
  const starting = withStatus("starting").map((row): Finding => ({
    level: "warning",
    message: `Node ${row.serverID} does not serve ${row.name} yet: ${row.statusMessage}.`,
    remedy:
      "It recovers automatically. Do not stop another node meanwhile: `samyama cluster can-stop` reports when it is safe.",
  }));
  return [...quarantined, ...starting.slice(0, 3)];
}

/** The archive lag in milliseconds of each database that the archiver has reported. */
export function archiveLags(members: Member[]): Map<string, number> {
  const lags = new Map<string, number>();
  for (const { database, lagMillis } of members.flatMap((member) => member.archive)) {
    // A member that the archiver cannot reach has a stale report.
    lags.set(database, Math.min(Number(lagMillis), lags.get(database) ?? Infinity));
  }
  return lags;
}

function diagnoseArchive(members: Member[]): Finding[] {
  const behind = [...archiveLags(members)].filter(([, lagMs]) => lagMs > ARCHIVE_WARNING_MS);
  return behind.slice(0, 3).map(([name, lagMs]) => ({
    level: "warning",
    message: `The archive of ${name} is ${Math.round(lagMs / 1000)} s behind.`,
    remedy: "Check that `samyama archive` is running and can reach its store: docs/howto/point_in_time_recovery.md.",
  }));
}

function diagnoseMember(member: Member): Finding[] {
  const { id, node } = member;
  if (!node) return [];
  const findings: Finding[] = [];
  const warn = (message: string, remedy: string) => findings.push({ level: "warning", message, remedy });
  if (node.problem !== null) {
    const remedy =
      node.status === "failed"
        ? "Check its log, fix the cause, and restart it."
        : "It recovers automatically once the cause is gone.";
    findings.push({ level: "bad", message: `Node ${id}: ${node.problem}`, remedy });
  }
  const used = Number(node.memoryUsed) / Number(node.memoryLimit);
  if (used > MEMORY_WARNING) {
    warn(
      `Node ${id} uses ${percent(used)} of its memory limit. Above ${percent(MEMORY_FULL)}, the graph cannot grow.`,
      "Delete data, or raise limits.memory_bytes_max on all nodes: docs/operations/memory.md.",
    );
  }
  if (
    node.diskFree !== null &&
    node.diskTotal !== null &&
    Number(node.diskFree) / Number(node.diskTotal) < DISK_WARNING
  ) {
    warn(`The disk of node ${id} is almost full.`, "Free some space. A node whose disk is full accepts no writes.");
  }
  const behind = member.replication.filter((row) => Number(row.lagMillis ?? 0) > LAG_WARNING_MS);
  for (const row of behind.slice(0, 3)) {
    warn(
      `Node ${row.serverId} is ${Math.round(Number(row.lagMillis) / 1000)} s behind in ${row.database}.`,
      "It catches up automatically if its disk and network are fast enough. Compare flush latency across nodes.",
    );
  }
  if ((flushTime(member, 0.99) ?? 0) > FLUSH_WARNING_MICROS) {
    warn(
      `The disk of node ${id} is slow: its p99 flush latency is above 100 ms.`,
      "Each write waits for the disks of a majority. Check for other programs that use this disk.",
    );
  }
  return findings;
}

/** A quantile of the flush latency, in microseconds. Infinity if it exceeds all buckets. */
export function flushTime(member: Member, share: number): number | undefined {
  const total = member.flushes.reduce((sum, row) => sum + Number(row.count), 0);
  if (total === 0) return undefined;
  let seen = 0;
  for (const row of member.flushes) {
    seen += Number(row.count);
    if (seen >= total * share) return row.upToMicros === null ? Infinity : Number(row.upToMicros);
  }
  return undefined;
}

export function percent(share: number): string {
  return `${Math.round(share * 100)} %`;
}

function capitalize(text: string): string {
  return text.charAt(0).toUpperCase() + text.slice(1);
}
