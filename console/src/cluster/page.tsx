/** The cluster at one look: whether it is healthy and what to do, then the facts behind the verdict. */
import { useEffect } from "preact/hooks";
import { Backups } from "./backups.tsx";
import "./cluster.css";
import { Databases, Elections } from "./databases.tsx";
import { examine } from "./health.ts";
import { MemberCard } from "./member_card.tsx";
import { SlowStatements, Transactions } from "./statements.tsx";
import { cluster, type ClusterView, watchCluster } from "./watch.ts";

function Verdict({ view }: { view: ClusterView }) {
  const findings = examine(view, Date.now());
  const isBad = findings.some((finding) => finding.level === "bad");
  const title = isBad ? "Something does not work" : findings.length > 0 ? "It works, but look at this" : "Healthy";
  const level = isBad ? "bad" : findings.length > 0 ? "warning" : "good";
  return (
    <section class={`verdict ${level}`} role="status" aria-label="Health">
      <h1>{title}</h1>
      {findings.length === 0 && <p>{calm(view)}</p>}
      <ul>
        {findings.map(({ what, remedy, level: own }) => (
          <li key={what}>
            <p class={own}>{what}</p>
            <p>{remedy.split("`").map((part, at) => (at % 2 ? <code key={at}>{part}</code> : part))}</p>
          </li>
        ))}
      </ul>
    </section>
  );
}

function calm({ members }: ClusterView): string {
  const voters = members.filter((member) => member.voter).length;
  if (voters === 1) return "One node runs. No other node has the data, so keep backups, or add two nodes.";
  return `All ${members.length} nodes answer. ${Math.floor((voters - 1) / 2)} of them may fail, and the others go on.`;
}

export default function ClusterPage() {
  useEffect(watchCluster, []);
  const view = cluster.value;
  if (!view)
    return (
      <main class="cluster">
        <p class="quiet" role="status">
          Asking the nodes…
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
