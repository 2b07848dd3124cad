/** Merges the members' views of database leadership. */
import type { Member } from "./rows.ts";

export interface Election {
  database: string;
  term: number;
  at: number;
  /** Undefined if the database became leaderless. */
  leader: number | undefined;
  reason: string | undefined;
}

/** All observed elections, newest first. Only the winner knows the reason. */
export function electionsOf(members: Member[]): Election[] {
  const elections = new Map<string, Election>();
  for (const row of members.flatMap((member) => member.elections)) {
    const key = `${row.database} ${row.term} ${row.leader ?? ""}`;
    const found = elections.get(key);
    if (found && (found.reason !== undefined || row.reason === null)) continue;
    elections.set(key, {
      database: row.database,
      term: Number(row.term),
      at: Number(row.atMillis),
      leader: row.leader === null ? undefined : Number(row.leader),
      reason: row.reason ?? undefined,
    });
  }
  return [...elections.values()].toSorted((a, b) => b.at - a.at || b.term - a.term);
}

/** The latest successful election of each database. */
export function leadersOf(elections: Election[]): Map<string, Election> {
  const leaders = new Map<string, Election>();
  for (const election of elections) {
    const known = leaders.get(election.database);
    if (election.leader !== undefined && (!known || known.term < election.term))
      leaders.set(election.database, election);
  }
  return leaders;
}
