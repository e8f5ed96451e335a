import { execSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { Testbed, now } from '../Jobs/testbed.mjs'
import { Circle } from './circle.mjs'
import { createRows, formatReport } from './report.mjs'
import { loopsPerMember, scenarios } from './scenarios.mjs'

const usage = `Measure the traffic, disk writes and CPU time of a circle's sync. Exits with code 1 if a target is missed, or if the members do not converge.
Requires Linux with IPv6 and user namespaces, and the commands unshare, ip and python3.

Usage: bench circle --build FOLDER [options]

  --build FOLDER     Run the members from this packed build or bin folder.
  --baseline FOLDER  Compare with this older build. Most targets are ratios to it.
  --members COUNT    Run this many members (default: 6, minimum: 4).
  --records COUNT    Start with this many records (default: 20000, minimum: 200).
  --loops COUNT      Average the cost of a loop over this many loops (default: 18).
  --only NAME...     Run these scenarios (default: all).
  --keep             Keep the data folders and logs.
  --json             Print one line of JSON instead of a table.

Scenarios: ${Object.keys(scenarios).join(', ')}`

function exit(message, code = 2) {
  console.error(message)
  process.exit(code)
}

function readOptions() {
  const declared = [...usage.matchAll(/^ {2}--(\S+)( [A-Z]+ )?/gm)].map(([, name, value]) => [name, { type: value ? 'string' : 'boolean' }])
  try {
    return parseArgs({ options: { ...Object.fromEntries(declared), help: { type: 'boolean' } }, allowPositionals: true })
  } catch (error) {
    exit(`${error.message}\n\n${usage}`)
  }
}

function readCount(name, fallback, min) {
  const count = Number(values[name] ?? fallback)
  return Number.isInteger(count) && count >= min ? count : exit(`--${name} must be an integer of at least ${min}, but is ${values[name]}.`)
}

function findProgram(folder) {
  const program = resolve(folder, 'hyperspace')
  return existsSync(program) ? program : exit(`${program} does not exist. Run 'dotnet fsi build.fsx -- pack', and pass artifacts/hyperspace.`)
}

const { values, positionals } = readOptions()
if (values.help || !values.build) exit(usage, values.help ? 0 : 2)
for (const name of positionals) if (!Object.hasOwn(scenarios, name)) exit(`Unknown scenario '${name}'.\n\n${usage}`)
const names = Object.keys(scenarios).filter(name => positionals.length === 0 || positionals.includes(name))
const programs = { ...(values.baseline && { baseline: findProgram(values.baseline) }), build: findProgram(values.build) }
const sizes = { members: readCount('members', 6, 4), records: readCount('records', 20_000, 200), loops: readCount('loops', 18, 1) }
const sdkFolder = new URL('../../sdk/typescript/', import.meta.url)
const options = { ...sizes, sdk: new URL('dist/esm/index.js', sdkFolder).href, keep: values.keep }
const needsHypercore = names.includes('restart') || names.includes('return')

// Install the dependencies, and then run this program again in a network namespace that has only a loopback interface.
if (!process.env.CIRCLE_BENCHMARK_ISOLATED) {
  const stdio = ['ignore', 2, 2]
  execSync('node build.mjs', { cwd: sdkFolder, stdio })
  if (needsHypercore) execSync('npm install --no-package-lock --no-audit --no-fund', { cwd: new URL('.', import.meta.url), stdio })
  const args = ['--map-root-user', '--net', 'sh', '-c', 'ip link set lo up && exec "$@"', 'sh', ...process.argv]
  const child = spawn('unshare', args, { stdio: 'inherit', env: { ...process.env, CIRCLE_BENCHMARK_ISOLATED: '1' } })
  for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => child.kill(signal))
  process.exit((await once(child, 'exit'))[0] ?? 1)
}

let testbed
let stopping
const abort = (message, code) => (stopping ??= testbed.stop().finally(() => exit(message, code)))
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => abort('Cancelled.', 130))

/** Runs a step, and logs its duration and result. A failure ends the benchmark. */
async function step(label, run) {
  const start = now()
  const result = await run().catch(error => abort(`${label} failed: ${error.message}`, 1))
  console.error(`${label} (${Math.round(now() - start)} s): ${JSON.stringify(result, (_, value) => (typeof value === 'number' ? Math.round(value) : value))}`)
  return result
}

const results = {}
let history, missed
for (const [label, program] of Object.entries(programs)) {
  const circle = (testbed = new Circle({ ...options, program }))
  results[label] = await step(`${label} setup`, async () => {
    await circle.create()
    await circle.runLoops(circle.peers, loopsPerMember)
    await circle.settle()
    history = circle.readRecords(circle.peers[0])
    return { records: await circle.checkConverged() }
  })
  for (const name of names) results[label][name] = await step(`${label} ${name}`, () => scenarios[name](circle))
  missed = circle.missed
  await circle.stop()
}

if (needsHypercore) {
  testbed = new Testbed(options)
  results.hypercore = await step('hypercore', async () => (await import('./hypercore.mjs')).measureHypercore(testbed, history, missed))
  await testbed.stop()
}

const rows = createRows(results)
console.log(values.json ? JSON.stringify({ ...sizes, ...results, rows }) : formatReport(results, rows))
process.exit(rows.some(({ isMet }) => isMet === false) ? 1 : 0)
