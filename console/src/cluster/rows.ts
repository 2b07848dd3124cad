/** The rows of the procedures with which a node describes itself. Times in `at...` are milliseconds since 1970. */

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

export interface ReplicationRow {
  database: string;
  serverId: bigint;
  voter: boolean;
  lagEntries: bigint | null;
  lagMillis: bigint | null;
  answeredMillis: bigint | null;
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
  /** Null if nobody led from then on. */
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

/** What one member said about itself in the newest round. */
export interface Member {
  id: number;
  bolt: string;
  voter: boolean;
  /** Why the member did not answer, if it did not. */
  silence?: string;
  /** Why the member answered, but did not tell, for example because the user may not ask. */
  refusal?: string;
  /** Since when it has not answered, by this browser's clock. */
  silentSince?: number;
  node?: NodeRow;
  replication: ReplicationRow[];
  archive: ArchiveRow[];
  elections: ElectionRow[];
  flushes: FlushRow[];
  slow: SlowRow[];
  transactions: TransactionRow[];
}
