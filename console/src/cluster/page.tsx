/** The cluster overview: health and remedies first, then details. */
import { useEffect } from "preact/hooks";
import { Backups } from "./backups.tsx";
import "./cluster.css";
import { Databases, Elections } from "./databases.tsx";
import { diagnose } from "./health.ts";
import { MemberCard } from "./member_card.tsx";
import { SlowStatements, Transactions } from "./statements.tsx";
import { cluster, type ClusterView, watchCluster } from "./watch.ts";

function Verdict({ view }: { view: ClusterView }) {
  const findings = diagnose(view, Date.now());
  const isBad = findings.some((finding) => finding.level === "bad");
  const title = isBad ? "Action required" : findings.length > 0 ? "Needs attention" : "Healthy";
  const level = isBad ? "bad" : findings.length > 0 ? "warning" : "good";
  return (
    <section class={`verdict ${level}`} role="status" aria-label="Health">
      <h1>{title}</h1>
      {findings.length === 0 && <p>{healthySummary(view)}</p>}
      <ul>
        {findings.map(({ message, remedy, level: severity }) => (
          <li key={message}>
            <p class={severity}>{message}</p>
            <p>{remedy.split("`").map((part, i) => (i % 2 ? <code key={i}>{part}</code> : part))}</p>
          </li>
        ))}
      </ul>
    </section>
  );
}

function healthySummary({ members }: ClusterView): string {
  const voters = members.filter((member) => member.voter).length;
  if (voters === 1) return "This is a single node without replicas, so keep backups, or add two nodes.";
  return `All ${members.length} nodes are up. ${Math.floor((voters - 1) / 2)} of them can fail without downtime.`;
}

export default function ClusterPage() {
  useEffect(watchCluster, []);
  const view = cluster.value;
  if (!view)
    return (
      <main class="cluster">
        <p class="muted" role="status">
          Contacting the nodes…
        </p>
      </main>
    );
  return (
    <main class="cluster">
      <Verdict view={view} />
      <section class="members" aria-label="Members">
        {view.members.map((member) => (
          <MemberCard key={member.id} member={member} view={view} />
        ))}
      </section>
      <Databases view={view} />
      <Elections view={view} />
      <Transactions view={view} />
      <SlowStatements view={view} />
      <Backups view={view} />
    </main>
  );
}
