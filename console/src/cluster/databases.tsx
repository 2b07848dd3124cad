/** Shows the leader of each database, and the elections of the last hour. */
import { type Election, electionsOf, leadersOf } from "./leaders.ts";
import type { ClusterView } from "./watch.ts";

const DATABASES_MAX = 20;
const ELECTIONS_MAX = 20;
const HOUR_MS = 3_600_000;

function time(at: number): string {
  const when = new Date(at);
  const isToday = when.toDateString() === new Date().toDateString();
  return isToday ? when.toLocaleTimeString() : when.toLocaleString();
}

export function Databases({ view }: { view: ClusterView }) {
  const leaders = leadersOf(electionsOf(view.members));
  const names = [...new Set(view.databases.filter((row) => row.type !== "composite").map((row) => row.name))];
  const rows = names.map((name) => {
    const replicas = view.databases.filter((row) => row.name === name);
    const writer = replicas.find((row) => row.writer);
    return {
      name,
      status: [...new Set(replicas.map((row) => row.currentStatus))].join(", "),
      leader: writer?.serverID ?? undefined,
      election: writer && leaders.get(name),
    };
  });
  // Databases that have no leader come first.
  rows.sort((a, b) => Number(a.leader !== undefined) - Number(b.leader !== undefined) || a.name.localeCompare(b.name));
  return (
    <section>
      <h2>Databases</h2>
      <div class="wide">
        <table>
          <thead>
            <tr>
              <th>Name</th>
              <th>Status</th>
              <th>Leader</th>
              <th>Since</th>
              <th>Reason</th>
            </tr>
          </thead>
          <tbody>
            {rows.slice(0, DATABASES_MAX).map(({ name, status, leader, election }) => (
              <tr key={name}>
                <td>{name}</td>
                <td>{status}</td>
                <td>{leader === undefined ? <span class="bad">nobody</span> : `node ${leader}`}</td>
                <td>{election ? time(election.at) : "–"}</td>
                <td>{election?.reason ?? "–"}</td>
              </tr>
            ))}
          </tbody>
        </table>
      </div>
      {rows.length > DATABASES_MAX && <p class="muted">and {rows.length - DATABASES_MAX} more</p>}
    </section>
  );
}

function describe({ leader, reason }: Election): string {
  if (leader === undefined) return "no leader";
  return `node ${leader} took over${reason ? `: ${reason}` : ""}`;
}

export function Elections({ view }: { view: ClusterView }) {
  const recent = electionsOf(view.members).filter((election) => Date.now() - election.at < HOUR_MS);
  return (
    <section>
      <h2>Elections in the last hour</h2>
      {recent.length === 0 && <p class="muted">None.</p>}
      <ol class="elections">
        {recent.slice(0, ELECTIONS_MAX).map((election) => (
          <li key={`${election.database} ${election.term} ${election.leader}`}>
            <span class="muted">{time(election.at)}</span> {election.database}: {describe(election)}
          </li>
        ))}
      </ol>
      {recent.length > ELECTIONS_MAX && <p class="muted">and {recent.length - ELECTIONS_MAX} more</p>}
    </section>
  );
}
