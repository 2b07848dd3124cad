/** Server warnings and hints for a statement. */
import type { StatementResult } from "../query/results.ts";

export function Notices({ result }: { result: StatementResult }) {
  const statuses =
    result.summary?.gqlStatusObjects.filter((status) => "isNotification" in status && status.isNotification) ?? [];
  if (statuses.length === 0) return null;
  return (
    <ul class="notices">
      {statuses.map((status, i) => (
        <li key={i}>{status.statusDescription}</li>
      ))}
    </ul>
  );
}
