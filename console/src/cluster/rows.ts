/** Row types of the node status procedures. `at...` fields are milliseconds since the Unix epoch. */

export interface NodeRow {
  version: string;
  startedMillis: bigint;
  status: "running" | "stopping" | "failed" | "waiting" | "removed";
  problem: string | null;
  change: string | null;
  memoryUsed: bigint;
  memoryLimit: bigint;
  residentMemory: bigint;
  diskFree: bigint | null;
  diskTotal: bigint | null;
  logBytes: bigint;
  connections: bigint;
  connectionsLimit: bigint;
}

export interface MemoryRow {
  database: string | null;
  consumer: string;
  name: string | null;
  bytes: bigint;
}

export interface ReplicationRow {
  database: string;
  serverId: bigint;
  voter: boolean;
  lagEntries: bigint | null;
  lagMillis: bigint | null;
  lastContactMillis: bigint | null;
}

export interface ArchiveRow {
  database: string;
  archivedTxId: bigint;
  lagMillis: bigint;
}

export interface ElectionRow {
  database: string;
  term: bigint;
  atMillis: bigint;
  /** Null if the database became leaderless. */
  leader: bigint | null;
  /** Null if another node won, which knows the reason. */
  reason: string | null;
}

export interface FlushRow {
  upToMicros: bigint | null;
  count: bigint;
}

export interface SlowRow {
  atMillis: bigint;
  elapsedMillis: bigint;
  planMillis: bigint;
  rows: bigint;
  database: string;
  username: string;
  query: string;
  error: string | null;
}

export interface TransactionRow {
  transactionId: string;
  database: string;
  username: string;
  currentQuery: string;
  status: string;
  startTime: string;
  metaData: { console?: string };
}

export interface MemberRow {
  id: bigint;
  bolt: string;
  http: string;
  role: string;
  voter: boolean;
}

/** A member's status from the latest poll. */
export interface Member {
  id: number;
  bolt: string;
  voter: boolean;
  /** Why the member is unreachable, if it is. */
  connectionError?: string;
  /** The error that the member returned, such as a missing privilege. */
  rejection?: string;
  /** When it became unreachable, by the browser's clock. */
  unreachableSince?: number;
  node?: NodeRow;
  replication: ReplicationRow[];
  archive: ArchiveRow[];
  elections: ElectionRow[];
  flushes: FlushRow[];
  /** The largest consumers. */
  memory: MemoryRow[];
  slow: SlowRow[];
  transactions: TransactionRow[];
}
