// Users, passwords and TLS with the Neo4j JavaScript driver. Run as: node logins.mjs HOST:PORT PASSWORD DIRECTORY
//
// logins.py describes the arguments. The expected errors match Neo4j 5.26.

import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import { neo4j, raised, run } from './checks.mjs'

const [address, password, directory] = process.argv.slice(2)
const ADMINISTRATOR = neo4j.auth.basic('neo4j', password)
const CURRENT_USER = 'SHOW CURRENT USER YIELD user RETURN user'
const FIRST = 'the first password'
const SECOND = 'the second password'
const UNAUTHORIZED = 'Neo.ClientError.Security.Unauthorized'
const checks = {}

/** Gives a driver to `work`, and closes it afterwards. */
async function withDriver (auth, work, { scheme = 'neo4j', host = address, ...settings } = {}) {
  const driver = neo4j.driver(`${scheme}://${host}`, auth, { maxTransactionRetryTime: 0, ...settings })
  try {
    return await work(driver)
  } finally {
    await driver.close()
  }
}

async function currentUser (driver, settings) {
  const { records } = await driver.executeQuery(CURRENT_USER, {}, settings)
  return records[0].get('user')
}

const loginAs = (auth, settings) => withDriver(auth, driver => currentUser(driver), settings)

/** Returns the name of a new user, whose password is FIRST. */
async function newUser (change = 'NOT REQUIRED') {
  const name = 'u' + randomUUID().replaceAll('-', '')
  const create = `CREATE USER ${name} SET PASSWORD '${FIRST}' CHANGE ${change}`
  await withDriver(ADMINISTRATOR, driver => driver.executeQuery(create, {}, { database: 'system' }))
  return name
}

checks.invalid_credentials_are_rejected = async () => {
  const name = await newUser()
  for (const auth of [
    undefined,
    neo4j.auth.basic(name, 'wrong'),
    neo4j.auth.basic('nobody', FIRST),
    neo4j.auth.custom(name, FIRST, '', 'unknown'),
    neo4j.auth.kerberos('dGlja2V0'),
    neo4j.auth.bearer('token')
  ]) {
    const error = await raised(() => loginAs(auth))
    assert.equal(error.code, UNAUTHORIZED)
    assert.equal(error.retriable, false)
  }
}

checks.valid_credentials_are_accepted = async () => {
  const name = await newUser()
  for (const auth of [
    neo4j.auth.basic(name, FIRST),
    neo4j.auth.basic(name, FIRST, 'native'),
    neo4j.auth.custom(name, FIRST, 'native', 'basic', { anything: [1] })
  ]) assert.equal(await loginAs(auth), name)
}

checks.failed_logins_are_throttled = async () => {
  const guess = neo4j.auth.basic(await newUser(), 'a guess')
  for (let i = 0; i < 3; i++) assert.equal((await raised(() => loginAs(guess))).code, UNAUTHORIZED)
  assert.equal((await raised(() => loginAs(guess))).code, 'Neo.ClientError.Security.AuthenticationRateLimit')
  assert.equal(await loginAs(ADMINISTRATOR), 'neo4j', 'other users are not throttled')
}

checks.verify_authentication = async () => {
  const name = await newUser()
  await withDriver(ADMINISTRATOR, async driver => {
    // The wrong one first: this driver accepts any password on a connection unused since a successful login.
    for (const [tried, isValid] of [['wrong', false], [FIRST, true]]) {
      assert.equal(await driver.verifyAuthentication({ auth: neo4j.auth.basic(name, tried) }), isValid)
    }
    assert.equal(await currentUser(driver), 'neo4j')
  })
}

checks.an_initial_password_must_be_changed = async () => {
  const name = await newUser('REQUIRED')
  await withDriver(neo4j.auth.basic(name, FIRST), async driver => {
    const error = await raised(() => driver.executeQuery('RETURN 1'))
    assert.equal(error.code, 'Neo.ClientError.Security.CredentialsExpired')
    const change = 'ALTER CURRENT USER SET PASSWORD FROM $old TO $new'
    await driver.executeQuery(change, { old: FIRST, new: SECOND }, { database: 'system' })
  })
  assert.equal(await loginAs(neo4j.auth.basic(name, SECOND)), name)
  assert.equal((await raised(() => loginAs(neo4j.auth.basic(name, FIRST)))).code, UNAUTHORIZED)
}

checks.one_connection_serves_several_users = async () => {
  const others = [await newUser(), await newUser()]
  await withDriver(ADMINISTRATOR, async driver => {
    assert.equal(await driver.supportsSessionAuth(), true)
    for (const name of [...others, ...others]) {
      assert.equal(await currentUser(driver, { auth: neo4j.auth.basic(name, FIRST) }), name)
      assert.equal(await currentUser(driver), 'neo4j')
    }
    // The driver turns any failed login on a pooled connection into a protocol error. Its retry reports the cause.
    const error = await raised(() => currentUser(driver, { auth: neo4j.auth.basic(others[0], 'wrong') }))
    assert.equal(error.code, UNAUTHORIZED)
    assert.equal(await currentUser(driver), 'neo4j')
  }, { maxConnectionPoolSize: 1, maxTransactionRetryTime: 30_000 })
}

checks.administrators_can_impersonate = async () => {
  const name = await newUser()
  await withDriver(ADMINISTRATOR, async driver => {
    assert.equal(await currentUser(driver, { impersonatedUser: name }), name)
    assert.equal(await currentUser(driver), 'neo4j')
  })
  await withDriver(neo4j.auth.basic(name, FIRST), async driver => {
    const error = await raised(() => currentUser(driver, { impersonatedUser: 'neo4j' }))
    assert.equal(error.code, 'Neo.ClientError.Security.Forbidden')
  })
}

checks.a_changed_password_triggers_reauthentication = async () => {
  const name = await newUser()
  const supplied = []
  let known = FIRST
  const tokenProvider = async () => {
    supplied.push(known)
    return neo4j.auth.basic(name, known)
  }
  await withDriver(neo4j.authTokenManagers.basic({ tokenProvider }), async driver => {
    assert.equal(await currentUser(driver), name)
    const change = `ALTER USER ${name} SET PASSWORD '${SECOND}' CHANGE NOT REQUIRED`
    // The administrator uses the only connection, so the user has to log in again after that.
    // Through the bookmark of the change, the second query waits until this member of a cluster knows it.
    for (const query of [change, CURRENT_USER]) {
      await driver.executeQuery(query, {}, { auth: ADMINISTRATOR, database: 'system' })
    }
    known = SECOND
    // The driver asks for the new password after this error, but does not run the query again by itself.
    await raised(() => currentUser(driver))
    assert.equal(await currentUser(driver), name)
  }, { scheme: 'bolt', maxConnectionPoolSize: 1 })
  assert.deepEqual(supplied, [FIRST, SECOND])
}

checks.every_scheme_and_trust = async () => {
  const trusting = file => ({
    encrypted: 'ENCRYPTION_ON',
    trust: 'TRUST_CUSTOM_CA_SIGNED_CERTIFICATES',
    trustedCertificates: [`${directory}/${file}`]
  })
  for (const scheme of ['bolt', 'neo4j']) {
    assert.equal(await loginAs(ADMINISTRATOR, { scheme: `${scheme}+ssc` }), 'neo4j')
    assert.equal(await loginAs(ADMINISTRATOR, { scheme, ...trusting('ca.pem') }), 'neo4j')
    for (const rejected of [
      { scheme, ...trusting('other_ca.pem') },
      // The system does not trust the CA.
      { scheme: `${scheme}+s` }
    ]) assert.equal((await raised(() => loginAs(ADMINISTRATOR, rejected))).code, 'ServiceUnavailable')
  }
  const named = { scheme: 'bolt', host: address.replace(/.*:/, 'localhost:'), ...trusting('ca.pem') }
  assert.equal((await raised(() => loginAs(ADMINISTRATOR, named))).code, 'ServiceUnavailable')
}

process.exit(await run(checks))
