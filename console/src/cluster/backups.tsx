/** Shows the archive lag, or how to start archiving. */
import { boltAddress } from "../server/settings.ts";
import { archiveLags } from "./health.ts";
import type { ClusterView } from "./watch.ts";

const DATABASES_MAX = 20;

function Command({ args }: { args: string[] }) {
  return (
    <p>
      <code class="command">{args.flatMap((arg) => [<span key={arg}>{arg}</span>, " "])}</code>
    </p>
  );
}

export function Backups({ view }: { view: ClusterView }) {
  const address = boltAddress(view.members.find((member) => !member.connectionError)?.bolt ?? "HOST:PORT");
  const lags = [...archiveLags(view.members)].toSorted(([, a], [, b]) => b - a);
  return (
    <section aria-label="Backups">
      <h2>Backups</h2>
      {lags.length === 0 ? (
        <>
          <p>No archiver has reported. This command archives every transaction to a directory or S3:</p>
          <Command args={["samyama archive", address, "--to archive"]} />
        </>
      ) : (
        <table>
          <thead>
            <tr>
              <th>Database</th>
              <th>Archive lag</th>
            </tr>
          </thead>
          <tbody>
            {lags.slice(0, DATABASES_MAX).map(([name, lagMs]) => (
              <tr key={name}>
                <td>{name}</td>
                <td>{lagMs === 0 ? "up to date" : `${(lagMs / 1000).toFixed(1)} s`}</td>
              </tr>
            ))}
          </tbody>
        </table>
      )}
      <p>This command takes an online backup of all databases and users:</p>
      <Command args={["samyama backup", address, "--to cluster.backup"]} />
    </section>
  );
}
