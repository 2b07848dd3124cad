/** Answers the question of the page: is the cluster healthy, and if not, what is to be done? */
import type { DatabaseOnNode } from "../server/databases.ts";
import { electionsOf } from "./leaders.ts";
import type { Member } from "./rows.ts";
import type { ClusterView } from "./watch.ts";

export interface Finding {
  /** "bad" if clients notice it now, "warning" if they will or may. */
  level: "bad" | "warning";
  what: string;
  remedy: string;
}

/** The graph cannot grow above this share of the memory limit. */
const MEMORY_END = 0.9;
const MEMORY_WARNING = 0.75;
const DISK_WARNING = 0.1;
const LAG_WARNING_MS = 10_000;
const ARCHIVE_WARNING_MS = 60_000;
const FLUSH_WARNING_MICROS = 100_000;
const ELECTIONS_WARNING = 3;
const HOUR_MS = 3_600_000;

export function examine({ members, databases }: ClusterView, now: number): Finding[] {
  const findings = [
    ...examineMajority(members),
    ...examineDatabases(databases),
    ...examineCopies(databases),
    ...examineArchive(members),
    ...members.flatMap(examineMember),
  ];
  const changes = electionsOf(members).filter(
    ({ at, leader, reason }) =>
      leader !== undefined && now - at < HOUR_MS && reason !== "first election" && reason !== "leadership transfer",
  );
  const most = Math.max(
    0,
    ...[...Map.groupBy(changes, ({ database }) => database).values()].map((some) => some.length),
  );
  if (most > ELECTIONS_WARNING) {
    findings.push({
      level: "warning",
      what: `The leader of a database changed ${most} times in the last hour.`,
      remedy:
        "The reasons stand below. Leaders that fall silent are mostly on overloaded machines or behind bad links.",
    });
  }
  return findings.toSorted((a, b) => Number(a.level === "warning") - Number(b.level === "warning"));
}

function examineMajority(members: Member[]): Finding[] {
  const voters = members.filter((member) => member.voter);
  const silent = voters.filter((member) => member.silence !== undefined);
  if (silent.length === 0) return [];
  const names = silent.map((member) => `node ${member.id} (${member.bolt})`).join(" and ");
  const verb = silent.length === 1 ? "does" : "do";
  const needed = Math.floor(voters.length / 2) + 1;
  const answering = voters.length - silent.length;
  if (answering < needed) {
    return [
      {
        level: "bad",
        what: `${capital(names)} ${verb} not answer. Writes need ${needed} of ${voters.length} nodes, so nothing can be written.`,
        remedy:
          "Start these nodes again, with their data directories. If their disks are lost: docs/operations/disaster_recovery.md.",
      },
    ];
  }
  const left = answering - needed;
  return [
    {
      level: "warning",
      what: `${capital(names)} ${verb} not answer. The cluster goes on; ${left === 0 ? "one more loss would stop all writes" : `${left} more may fail`}.`,
      remedy: "Start it again. If its disk is lost, replace it with `samyama cluster replace`.",
    },
  ];
}

function examineDatabases(databases: DatabaseOnNode[]): Finding[] {
  const online = databases.filter((row) => row.requestedStatus === "online" && row.type !== "composite");
  const names = [...new Set(online.map((row) => row.name))];
  const without = names.filter((name) => !online.some((row) => row.name === name && row.writer));
  if (without.length === 0) return [];
  const shown = without.slice(0, 3).join(", ") + (without.length > 3 ? " and others" : "");
  return [
    {
      level: "bad",
      what: `Nobody leads ${shown}. Reads and writes wait there.`,
      remedy:
        "An election takes less than a second. If this stays, a majority of the nodes cannot reach each other: look at the network.",
    },
  ];
}

function examineCopies(databases: DatabaseOnNode[]): Finding[] {
  const having = (status: string) =>
    databases.filter((row) => row.type !== "composite" && row.currentStatus === status);
  const quarantined = having("quarantined").map((row): Finding => ({
    level: "bad",
    what: `The copy of ${row.name} on node ${row.serverID} is quarantined, because ${row.statusMessage}.`,
    remedy: "Its files are kept. How to get a new copy: docs/operations/replicas.md.",
  }));
  const starting = having("starting").map((row): Finding => ({
    level: "warning",
    what: `Node ${row.serverID} does not serve ${row.name} yet: ${row.statusMessage}.`,
    remedy: "It goes on by itself. Do not stop another node meanwhile: `samyama cluster can-stop` tells when you may.",
  }));
  return [...quarantined, ...starting.slice(0, 3)];
}

/** The lag of the archive in milliseconds for each database of which a member has heard from the archiver. */
export function archiveLags(members: Member[]): Map<string, number> {
  const lags = new Map<string, number>();
  for (const { database, lagMillis } of members.flatMap((member) => member.archive)) {
    // A member that the archiver cannot reach has older word than the others.
    lags.set(database, Math.min(Number(lagMillis), lags.get(database) ?? Infinity));
  }
  return lags;
}

function examineArchive(members: Member[]): Finding[] {
  const behind = [...archiveLags(members)].filter(([, lagMs]) => lagMs > ARCHIVE_WARNING_MS);
  return behind.slice(0, 3).map(([name, lagMs]) => ({
    level: "warning",
    what: `The archive of ${name} is ${Math.round(lagMs / 1000)} s behind.`,
    remedy: "See whether `samyama archive` runs and reaches its store: docs/howto/point_in_time_recovery.md.",
  }));
}

function examineMember(member: Member): Finding[] {
  const { id, node } = member;
  if (!node) return [];
  const findings: Finding[] = [];
  const warn = (what: string, remedy: string) => findings.push({ level: "warning", what, remedy });
  if (node.problem !== null) {
    const remedy =
      node.status === "failed"
        ? "Read the last lines of its log, mend the cause, and start it again."
        : "It goes on by itself once the cause is gone.";
    findings.push({ level: "bad", what: `Node ${id}: ${node.problem}`, remedy });
  }
  const used = Number(node.memoryUsed) / Number(node.memoryLimit);
  if (used > MEMORY_WARNING) {
    warn(
      `Node ${id} uses ${percent(used)} of its memory limit. Above ${percent(MEMORY_END)}, the graph cannot grow.`,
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
      "It catches up by itself if its disk and its link are fast enough. Compare its flush times with those of the others.",
    );
  }
  if ((flushTime(member, 0.99) ?? 0) > FLUSH_WARNING_MICROS) {
    warn(
      `The disk of node ${id} is slow: its p99 flush latency is above 100 ms.`,
      "Each write waits for the disks of a majority. Look for other programs that use this disk.",
    );
  }
  return findings;
}

/** The time in microseconds within which a share of the flushes ended. Infinity if it is above all bounds. */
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

function capital(text: string): string {
  return text.charAt(0).toUpperCase() + text.slice(1);
}
