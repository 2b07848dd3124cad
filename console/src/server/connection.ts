/**
 * The connection to the node that served this page. The password is only held in memory, so a reload prompts again.
 */
import { signal } from "@preact/signals";
import neo4j, { type AuthToken, type Driver, type Session } from "neo4j-driver-lite";
import { boltAddress, type NodeSettings } from "./settings.ts";

export interface Login {
  user: string;
  password: string;
}

export interface Connection {
  settings: NodeSettings;
  driver: Driver;
  /** Undefined if authentication is off. */
  login?: Login;
}

export const connection = signal<Connection | undefined>(undefined);
/** The selected database. Undefined until the user's home database is known. */
export const database = signal<string | undefined>(undefined);

/** The transaction number or the time as of which statements read. Undefined for the current state. */
export const pointInTime = signal<string | undefined>(undefined);
// A transaction number means something else in each database.
database.subscribe(() => (pointInTime.value = undefined));

export function openDriver(hostAndPort: string, login: Login | undefined): Driver {
  const token: AuthToken = login
    ? { scheme: "basic", principal: login.user, credentials: login.password }
    : { scheme: "none", principal: "", credentials: "" };
  return neo4j.driver(boltAddress(hostAndPort), token, {
    useBigInt: true,
    userAgent: "samyama-console",
    connectionAcquisitionTimeout: 10_000,
    connectionTimeout: 5_000,
    maxTransactionRetryTime: 0,
  });
}

/** Connects and verifies the login. The node rejects this statement if a password change is required. */
export async function signIn(settings: NodeSettings, login?: Login): Promise<void> {
  const driver = openDriver(settings.bolt, login);
  try {
    await driver.executeQuery("RETURN 1", {}, { database: "system" });
  } catch (error) {
    await driver.close();
    throw error;
  }
  connection.value = login ? { settings, driver, login } : { settings, driver };
}

/** Signs out and reloads the page, to clear this user's state. */
export async function signOut(): Promise<void> {
  await connection.value?.driver.close().catch(() => undefined);
  location.reload();
}

/** Opens a session, which is read-only during time travel. */
export function openSession(databaseName = database.value, asOf?: string): Session {
  const open = connection.value;
  if (!open) throw new Error("Not signed in.");
  const defaultAccessMode = asOf === undefined ? neo4j.session.WRITE : neo4j.session.READ;
  return open.driver.session({ ...(databaseName !== undefined && { database: databaseName }), defaultAccessMode });
}

/** The transaction metadata for time travel. */
export function metadataFor(asOf: string | undefined): Record<string, string> {
  return asOf === undefined ? {} : { "samyama.as_of": asOf };
}

/** Runs a statement with a small result, and returns its rows as objects. */
export async function fetchRows<Row extends object>(
  statement: string,
  parameters: Record<string, unknown> = {},
  databaseName = database.value,
  asOf?: string,
): Promise<Row[]> {
  const session = openSession(databaseName, asOf);
  try {
    const result = await session.run(statement, parameters, { metadata: metadataFor(asOf) });
    return result.records.map((record) => record.toObject() as Row);
  } finally {
    await session.close();
  }
}
