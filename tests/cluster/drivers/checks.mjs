// Shared helpers for the JavaScript programs.

import assert from 'node:assert/strict'
import { createRequire } from 'node:module'

// The driver is installed in the working directory.
const require = createRequire(process.cwd() + '/')
export const neo4j = require('neo4j-driver')

export async function raised (work) {
  let result
  try {
    result = await work()
  } catch (error) {
    return error
  }
  assert.fail(`expected an error, got ${JSON.stringify(result)}`)
}

/** Runs all checks, and prints a line of JSON about each. Returns the number of failures. */
export async function run (checks, ...args) {
  const { version } = require('neo4j-driver/package.json')
  console.log(JSON.stringify({ driver: `neo4j-driver ${version}`, checks: Object.keys(checks) }))
  let failed = 0
  for (const [name, work] of Object.entries(checks)) {
    const began = performance.now()
    try {
      await work(...args)
      console.log(JSON.stringify({ check: name, error: null, seconds: (performance.now() - began) / 1000 }))
    } catch (error) {
      failed++
      console.log(JSON.stringify({ check: name, error: String(error.stack) }))
    }
  }
  return failed
}
