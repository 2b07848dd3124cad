/** A member's leadership, replication lag and capacity. */
import { duration } from "../result/outcome.ts";
import { flushTime, percent } from "./health.ts";
import { electionsOf, leadersOf } from "./leaders.ts";
import type { Member, MemoryRow } from "./rows.ts";
import type { ClusterView } from "./watch.ts";

export function bytes(count: bigint | number): string {
  const units = ["B", "KiB", "MiB", "GiB", "TiB"];
  let value = Number(count);
  let unit = 0;
  while (value >= 1024 && unit < units.length - 1) [value, unit] = [value / 1024, unit + 1];
  return `${value >= 10 || unit === 0 ? Math.round(value) : value.toFixed(1)} ${units[unit]}`;
}

function Meter({ share, name, children }: { share: number; name: string; children: string }) {
  return (
    <>
      {children}
      <span
        class="meter"
        role="meter"
        aria-label={name}
        aria-valuemin={0}
        aria-valuemax={100}
        aria-valuenow={Math.round(share * 100)}
      >
        <span class={share > 0.9 ? "full" : ""} style={{ width: percent(Math.min(1, share)).replace(" ", "") }} />
      </span>
    </>
  );
}

function MemoryConsumers({ rows, total }: { rows: MemoryRow[]; total: number }) {
  return (
    <details>
      <summary>Largest consumers</summary>
      {rows.map((row) => {
        const what = row.name === null ? row.consumer : `${row.consumer} ${row.name}`;
        const name = row.database === null ? what : `${row.database}: ${what}`;
        return (
          <Meter key={name} name={name} share={Number(row.bytes) / total}>
            {`${name}, ${bytes(row.bytes)}`}
          </Meter>
        );
      })}
    </details>
  );
}

function leads(member: Member, view: ClusterView): string {
  const leaders = [...leadersOf(electionsOf(view.members)).values()].filter(({ leader }) => leader === member.id);
  const running = new Set(view.databases.filter((row) => row.requestedStatus === "online").map((row) => row.name));
  const names = leaders
    .map(({ database }) => database)
    .filter((name) => running.has(name))
    .toSorted();
  if (names.length === 0) return member.voter ? "follower" : "learner";
  return names.length <= 2 ? `leads ${names.join(" and ")}` : `leads ${names.length} databases`;
}

/** The member's maximum lag across databases. Only leaders report it. */
function lag(member: Member, view: ClusterView): string {
  const rows = view.members.flatMap((other) => other.replication).filter((row) => Number(row.serverId) === member.id);
  const behind = rows.toSorted((a, b) => Number(b.lagMillis ?? 0) - Number(a.lagMillis ?? 0))[0];
  if (!behind) return "–";
  const entries = Number(behind.lagEntries ?? 0);
  return entries === 0 ? "none" : `${entries.toLocaleString("en")} entries, ${duration(Number(behind.lagMillis ?? 0))}`;
}

function flushes(member: Member): string {
  const [p50, p99] = [flushTime(member, 0.5), flushTime(member, 0.99)];
  if (p50 === undefined || p99 === undefined) return "no flush in 5 min";
  const text = (micros: number) => (micros === Infinity ? "∞" : duration(micros / 1000));
  return `p50 ≤ ${text(p50)}, p99 ≤ ${text(p99)}`;
}

export function MemberCard({ member, view }: { member: Member; view: ClusterView }) {
  const { node } = member;
  const isLeader = !member.connectionError && leads(member, view).startsWith("leads");
  return (
    <article
      class={`member ${member.connectionError ? "unreachable" : ""}`}
      aria-label={`Node ${member.id}`}
      data-leader={isLeader}
    >
      <h2>
        Node {member.id}{" "}
        <span class={member.connectionError ? "bad" : "muted"}>
          {member.connectionError ? "unreachable" : leads(member, view)}
        </span>
      </h2>
      <p class="muted">{member.bolt}</p>
      {member.unreachableSince !== undefined && <p>Since {new Date(member.unreachableSince).toLocaleTimeString()}</p>}
      {member.rejection !== undefined && <p>{member.rejection}</p>}
      {node && (
        <dl>
          <dt>Replication lag</dt>
          <dd>{lag(member, view)}</dd>
          <dt>Flush latency</dt>
          <dd>{flushes(member)}</dd>
          <dt>Memory</dt>
          <dd>
            <Meter name="Memory" share={Number(node.memoryUsed) / Number(node.memoryLimit)}>
              {`${bytes(node.memoryUsed)} of ${bytes(node.memoryLimit)}`}
            </Meter>
            <MemoryConsumers rows={member.memory} total={Number(node.memoryUsed)} />
          </dd>
          {node.diskTotal !== null && node.diskFree !== null && (
            <>
              <dt>Disk</dt>
              <dd>
                <Meter name="Disk" share={1 - Number(node.diskFree) / Number(node.diskTotal)}>
                  {`${bytes(node.diskFree)} free, log ${bytes(node.logBytes)}`}
                </Meter>
              </dd>
            </>
          )}
          <dt>Connections</dt>
          <dd>
            {String(node.connections)} of {Number(node.connectionsLimit).toLocaleString("en")}
          </dd>
          <dt>Uptime</dt>
          <dd>
            {duration(Date.now() - Number(node.startedMillis))}, version {node.version}
          </dd>
        </dl>
      )}
    </article>
  );
}
