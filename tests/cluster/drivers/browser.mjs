// Runs a web application in a real browser: node browser.mjs PROGRAM HOST:PORT
//
// Prints what its page writes to the console. The page signals completion with `finish(failures)`.

import { createReadStream, existsSync } from 'node:fs'
import { createServer } from 'node:http'
import { createRequire } from 'node:module'
import { extname, join, normalize } from 'node:path'
import { fileURLToPath } from 'node:url'

const [, , program, address] = process.argv
const packages = join(process.cwd(), 'node_modules')
const { chromium } = createRequire(process.cwd() + '/')('playwright-core')
const TIME_MAX_MS = 120_000

const FINISH = 'globalThis.finish = failures => { globalThis.failures = failures };'

// Browser replacements for Node's built-in modules.
const MODULES = {
  'node:assert/strict': `
    const text = value => JSON.stringify(value)
    const check = (condition, ...details) => { if (!condition) throw new Error('assertion failed: ' + details.map(text).join(', ')) }
    export default Object.assign((value, why) => check(value, why), {
      ok: (value, why) => check(value, why),
      equal: (a, b) => check(Object.is(a, b), a, b),
      notEqual: (a, b) => check(!Object.is(a, b), a, b),
      deepEqual: (a, b) => check(text(a) === text(b), a, b),
      match: (value, pattern) => check(pattern.test(value), value, String(pattern)),
      fail: why => check(false, why)
    })`,
  'node:crypto': 'export const randomUUID = () => crypto.randomUUID()',
  'node:module': 'export const createRequire = () => name => globalThis.installed[name]'
}

const PAGES = {
  // The program that other tests run in Node, with the driver's build for browsers.
  ordinary_use: `
    <script type="importmap">${JSON.stringify({
      imports: Object.fromEntries(
        Object.entries(MODULES).map(([name, text]) => [name, 'data:text/javascript,' + encodeURIComponent(text)])
      )
    })}</script>
    <script src="/packages/neo4j-driver/lib/browser/neo4j-web.min.js"></script>
    <script type="module">
      ${FINISH}
      globalThis.process = { argv: ['', '', '${address}'], cwd: () => '', exit: finish }
      const manifest = await (await fetch('/packages/neo4j-driver/package.json')).json()
      globalThis.installed = { 'neo4j-driver': neo4j, 'neo4j-driver/package.json': manifest }
      await import('/scripts/ordinary_use.mjs').catch(error => { console.log(error.stack); finish(1) })
    </script>`,
  // Draws two nodes and a relationship.
  neovis: `
    <div id="graph" style="width: 400px; height: 400px"></div>
    <script src="/packages/neovis.js/dist/neovis.js"></script>
    <script type="module">
      ${FINISH}
      const drawing = new NeoVis.default({
        containerId: 'graph',
        neo4j: { serverUrl: 'neo4j://${address}', serverUser: 'neo4j', serverPassword: '' },
        labels: { Drawn: { label: 'name' } },
        relationships: { NEXT_TO: {} },
        initialCypher: "MERGE (a:Drawn {name: 'a'}) MERGE (b:Drawn {name: 'b'}) MERGE (a)-[r:NEXT_TO]->(b) RETURN a, r, b"
      })
      drawing.registerOnEvent('error', ({ error }) => { console.log(String(error)); finish(1) })
      drawing.registerOnEvent('completed', () => {
        const captions = drawing.nodes.map(node => node.label).sort()
        console.log(JSON.stringify({ nodes: captions, relationships: drawing.edges.length }))
        finish(0)
      })
      drawing.render()
    </script>`
}

// Applications that are driven through their UI. Each returns its number of failures.
const PROGRAMS = {
  neo4j_browser: async page => {
    await page.goto(new URL('/browser/index.html', page.url()).href)
    const at = name => page.locator(`[data-testid="${name}"]`).first()
    await at('bolt-scheme-select').selectOption('neo4j://')
    await at('boltaddress').fill(address)
    await at('authenticationMethod').selectOption('NO_AUTH')
    await at('connect').click()
    await at('disconnectedBanner').waitFor({ state: 'detached' })
    // Browser runs `:play start` some time after connecting, which must not interrupt the typing.
    await page.getByText('Getting started with').waitFor()
    await at('activeEditor').click()
    await page.keyboard.type("MERGE p = (:Drawn {name: 'a'})-[:NEXT_TO]->(:Drawn {name: 'b'}) RETURN p")
    await at('editor-Run').click()
    await page.getByText('Displaying 2 nodes, 1 relationships.').waitFor()
    return 0
  }
}

const TYPES = {
  '.html': 'text/html',
  '.css': 'text/css',
  '.js': 'text/javascript',
  '.mjs': 'text/javascript',
  '.json': 'application/json',
  '.svg': 'image/svg+xml'
}

function serve (request, response) {
  const path = normalize(new URL(request.url, 'http://localhost').pathname)
  if (path === '/') {
    response.setHeader('Content-Type', 'text/html; charset=utf-8')
    return response.end('<!doctype html><meta charset="utf-8"><body>' + (PAGES[program] ?? ''))
  }
  const [, folder, ...rest] = path.split('/')
  const scripts = fileURLToPath(new URL('.', import.meta.url))
  const file = { packages, scripts, browser: process.env.NEO4J_BROWSER }[folder]
  const found = file && join(file, ...rest)
  if (!found || !existsSync(found)) return response.writeHead(404).end()
  response.setHeader('Content-Type', TYPES[extname(found)] ?? 'application/octet-stream')
  createReadStream(found).pipe(response)
}

const server = createServer(serve).listen(0, '127.0.0.1')
await new Promise(resolve => server.once('listening', resolve))
const browser = await chromium.launch({ executablePath: process.env.CHROMIUM, args: ['--no-sandbox'] })
let failures
try {
  const page = await browser.newPage()
  page.on('console', message => console.log(message.text()))
  page.on('pageerror', error => console.log(error.stack))
  await page.goto(`http://localhost:${server.address().port}/`)
  page.setDefaultTimeout(TIME_MAX_MS)
  if (PROGRAMS[program]) {
    failures = await PROGRAMS[program](page)
  } else {
    await page.waitForFunction(() => globalThis.failures !== undefined)
    failures = await page.evaluate(() => globalThis.failures)
  }
} finally {
  await browser.close()
  server.close()
}
process.exit(failures)
