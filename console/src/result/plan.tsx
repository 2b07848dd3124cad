/** The plan of EXPLAIN or PROFILE: a tree with bars that show where rows, hits and time go. */
import { duration } from "./outcome.ts";

/** An operator with its inputs, as the driver returns it (`arguments`) or as Bolt sends it (`args`). */
export interface Operator {
  operatorType: string;
  arguments?: Record<string, unknown>;
  args?: Record<string, unknown>;
  children?: Operator[];
  rows?: number;
  dbHits?: number;
  time?: number;
}

interface Step {
  name: string;
  details: string;
  /** Depth below the root. */
  depth: number;
  expectedRows: number;
  rows: number;
  hits: number;
  timeMs: number;
  memoryBytes: number;
}

/** The Raft timeline of a write, in microseconds since its proposal. */
interface Consensus {
  index: bigint;
  term: bigint;
  proposed_us: bigint;
  on_local_disk_us?: bigint;
  on_disk_of_followers_us: Record<string, bigint>;
  on_quorum_us: bigint;
  applied_us: bigint;
}

/** The stages of a write, in chronological order. */
function stagesOf(timeline: Consensus): { title: string; us: number }[] {
  const followers = Object.entries(timeline.on_disk_of_followers_us);
  return [
    { title: "proposed", us: timeline.proposed_us },
    { title: "on the leader's disk", us: timeline.on_local_disk_us },
    ...followers.map(([node, us]) => ({ title: `on the disk of node ${node}`, us })),
    { title: "on the disks of a majority", us: timeline.on_quorum_us },
    { title: "applied", us: timeline.applied_us },
  ]
    .flatMap(({ title, us }) => (us === undefined ? [] : [{ title, us: Number(us) }]))
    .toSorted((a, b) => a.us - b.us);
}

function argumentsOf(plan: Operator): Record<string, unknown> {
  return plan.arguments ?? plan.args ?? {};
}

function* stepsOf(plan: Operator, depth = 0): Generator<Step> {
  const args = argumentsOf(plan);
  yield {
    name: plan.operatorType,
    details: String(args.Details ?? ""),
    depth,
    expectedRows: Number(args.EstimatedRows ?? 0),
    rows: Number(plan.rows ?? 0),
    hits: Number(plan.dbHits ?? 0),
    timeMs: Number(args.Time ?? plan.time ?? 0) / 1e6,
    memoryBytes: Number(args.Memory ?? 0),
  };
  for (const child of plan.children ?? []) yield* stepsOf(child, depth + 1);
}

function Bar({ share, children }: { share: number; children: string }) {
  return (
    <td class="number bar">
      <span style={{ width: `calc(${share.toFixed(3)} * (100% - 12px))` }} />
      <b>{children}</b>
    </td>
  );
}

function formatCount(value: number): string {
  return Math.round(value).toLocaleString("en");
}

function ConsensusLine({ timeline }: { timeline: Consensus }) {
  return (
    <section class="consensus" aria-label="Write timeline">
      <h3>How the write became durable</h3>
      <ol>
        {stagesOf(timeline).map(({ title, us }) => (
          <li key={title}>
            <b>{duration(us / 1000)}</b> {title}
          </li>
        ))}
      </ol>
      <p class="muted">
        Entry {String(timeline.index)} of the log, term {String(timeline.term)}
      </p>
    </section>
  );
}

/** Summarizes the plan's main cost. */
function advice(steps: Step[], hasRun: boolean): string {
  if (!hasRun)
    return "This statement was only planned. Use PROFILE instead of EXPLAIN to run it and measure each operator.";
  const total = sum(steps, "timeMs");
  const slowest = steps.reduce((a, b) => (b.timeMs > a.timeMs ? b : a));
  const share = total > 0 ? Math.round((slowest.timeMs / total) * 100) : 0;
  return `${duration(total)} and ${formatCount(sum(steps, "hits"))} hits in total. ${slowest.name} took ${share} % of the time.`;
}

function sum(steps: Step[], key: "timeMs" | "hits" | "rows"): number {
  return steps.reduce((total, step) => total + step[key], 0);
}

export function PlanView({ plan, hasRun }: { plan: Operator; hasRun: boolean }) {
  const steps = [...stepsOf(plan)];
  const maxOf = (key: "timeMs" | "hits" | "rows" | "expectedRows") => Math.max(1e-9, ...steps.map((step) => step[key]));
  const timeline = (argumentsOf(plan) as { Consensus?: Consensus }).Consensus;
  return (
    <div class="scroll plan" tabIndex={0} role="region" aria-label="Plan">
      <p>{advice(steps, hasRun)}</p>
      {timeline && <ConsensusLine timeline={timeline} />}
      <table>
        <thead>
          <tr>
            <th>Operator</th>
            {hasRun && <th class="number">Time</th>}
            {hasRun && <th class="number">Hits</th>}
            {hasRun && <th class="number">Rows</th>}
            <th class="number">Estimated rows</th>
          </tr>
        </thead>
        <tbody>
          {steps.map((step, i) => (
            <tr key={i}>
              <td class="step" style={{ "--depth": String(step.depth) }}>
                <b>{step.name}</b> <code>{step.details}</code>
              </td>
              {hasRun && <Bar share={step.timeMs / maxOf("timeMs")}>{duration(step.timeMs)}</Bar>}
              {hasRun && <Bar share={step.hits / maxOf("hits")}>{formatCount(step.hits)}</Bar>}
              {hasRun && <Bar share={step.rows / maxOf("rows")}>{formatCount(step.rows)}</Bar>}
              <Bar share={hasRun ? 0 : step.expectedRows / maxOf("expectedRows")}>{formatCount(step.expectedRows)}</Bar>
            </tr>
          ))}
        </tbody>
      </table>
      <p class="muted">
        A step gets its rows from the steps below it that are further to the right.
        {hasRun && " Hits are accesses to the store."}
      </p>
    </div>
  );
}
