/** The node settings that are available before login. */
export interface NodeSettings {
  version: string;
  /** The id of the node in its cluster. */
  node: number;
  /** Host and port for Bolt, as this browser reaches them. */
  bolt: string;
  /** Whether users have to sign in. */
  login: boolean;
}

export async function readSettings(): Promise<NodeSettings> {
  const response = await fetch("settings.json");
  if (!response.ok) throw new Error(`The node returned ${response.status} for settings.json.`);
  return (await response.json()) as NodeSettings;
}

/** The driver URI of a node. An HTTPS page may only open encrypted connections. */
export function boltAddress(hostAndPort: string): string {
  return `${location.protocol === "https:" ? "bolt+s" : "bolt"}://${hostAndPort}`;
}
