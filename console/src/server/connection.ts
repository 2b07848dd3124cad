/**
 * The connection of this page to the node that it came from.
 *
 * The password is kept in the memory of the page only, so a reload asks for it again.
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
  /** Undefined if the node asks nobody to sign in. */
  login?: Login;
}

export const connection = signal<Connection | undefined>(undefined);
/** The database in which statements run. Undefined until the server has said which is the user's home. */
export const database = signal<string | undefined>(undefined);

/** The transaction number or the time as of which statements read. Undefined for the present. */
export const moment = signal<string | undefined>(undefined);
// A transaction number means something else in each database.
database.subscribe(() => (moment.value = undefined));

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

/** Connects, and checks that the node accepts the login. It refuses this statement while a new password is due. */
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

/** Signs out, and loads the page anew, so that the next user finds nothing of this one. */
export async function signOut(): Promise<void> {
  await connection.value?.driver.close().catch(() => undefined);
  location.reload();
}

/** Opens a session. One for a moment of the past can only read. */
export function openSession(where = database.value, asOf?: string): Session {
  const open = connection.value;
  if (!open) throw new Error("Nobody is signed in.");
  const defaultAccessMode = asOf === undefined ? neo4j.session.WRITE : neo4j.session.READ;
  return open.driver.session({ ...(where !== undefined && { database: where }), defaultAccessMode });
}

/** The transaction metadata that asks for a moment of the past. */
export function metadataFor(asOf: string | undefined): Record<string, string> {
  return asOf === undefined ? {} : { "samyama.as_of": asOf };
}

/** Runs a statement whose answer is small, and returns its rows as objects. */
export async function ask<Row extends object>(
  statement: string,
  parameters: Record<string, unknown> = {},
  where = database.value,
  asOf?: string,
): Promise<Row[]> {
  const session = openSession(where, asOf);
  try {
    const answer = await session.run(statement, parameters, { metadata: metadataFor(asOf) });
    return answer.records.map((record) => record.toObject() as Row);
  } finally {
    await session.close();
  }
}
