import { execSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { parseArgs } from 'node:util'
import { scenarios } from './scenarios.mjs'
import { Testbed } from './testbed.mjs'

const usage = `Time jobs with more work than workers, at default settings. Requires Linux. Exits with code 1 if a target is missed.

Usage: bench jobs --build FOLDER [options]

  --build FOLDER     Run the peers from this packed build or bin folder.
  --baseline FOLDER  Compare the cost, notes, path, sync and slow-start scenarios with this older build, and upgrade from it.
  --data FOLDER      Import the lessons of this retrieval data set in the notes scenario (see Hyperspace.Benchmarks/Jobs/README.md).
  --tasks COUNT      Run this many tasks in the cost scenarios (default: 5000, and 20000 before a restart).
  --sdk FOLDER       Use this TypeScript SDK for the baseline, or else for the build (default: sdk/typescript).
  --only NAME...     Run these scenarios (default: all except the power failures, which need root).
  --cutoff SECONDS   Stop each scenario this long after its first job starts (default: 120).
  --keep             Keep the data folders and logs.
  --json             Print one line of JSON instead of a table.

Scenarios: ${Object.keys(scenarios).join(', ')}
For a paid call to an idle seller, run 'bench compare --only calls'.`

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

const { values, positionals } = readOptions()
if (values.help || !values.build) exit(usage, values.help ? 0 : 2)
const runsByDefault = name => !name.startsWith('power-') && (values.data || name !== 'notes-import') && (values.baseline || !/^(upgrade$|slow-start$|sync-|path-)/.test(name))
const names = positionals.length > 0 ? positionals : Object.keys(scenarios).filter(runsByDefault)
for (const name of names) if (!Object.hasOwn(scenarios, name)) exit(`Unknown scenario '${name}'.\n\n${usage}`)
const program = resolve(values.build, 'hyperspace')
if (!existsSync(program)) exit(`${program} does not exist. Run 'dotnet fsi build.fsx -- pack', and pass --build artifacts/hyperspace.`)
const cutoff = Number(values.cutoff ?? 120)
if (!(cutoff > 0)) exit(`--cutoff must be a positive number of seconds, but is ${values.cutoff}.`)

const baseline = values.baseline && resolve(values.baseline, 'hyperspace')
if (baseline && !existsSync(baseline)) exit(`${baseline} does not exist.`)
const tasks = values.tasks && Number(values.tasks)
if (values.tasks && !(Number.isInteger(tasks) && tasks > 0)) exit(`--tasks must be a positive integer, but is ${values.tasks}.`)

function buildSdk(folder = fileURLToPath(new URL('../../sdk/typescript', import.meta.url))) {
  execSync('node build.mjs', { cwd: folder, stdio: ['ignore', 2, 2] })
  return pathToFileURL(join(resolve(folder), 'dist/esm/index.js')).href
}

const baselineSdk = buildSdk(values.sdk)
const sdk = baseline && values.sdk ? buildSdk() : baselineSdk

let testbed
for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => testbed.stop().finally(() => process.exit(130)))

async function measure(name) {
  testbed = new Testbed({ program, baseline, baselineSdk, tasks, sdk, cutoff, data: values.data, keep: values.keep })
  try {
    const result = await scenarios[name](testbed)
    const { seconds, ideal, down = 0, done, count } = result
    const { value, max, unit } = result.target ?? { value: seconds, max: 1.25 * ideal + 3 + down, unit: ' s' }
    const ledgers = result.ledgers ?? (await testbed.compareLedgers())
    return { name, ...result, target: { value, max, unit }, ledgers, isMet: value <= max && result.isMet !== false && done === count && ledgers?.agree !== false }
  } catch (error) {
    return { name, error: error.message, isMet: false }
  } finally {
    await testbed.stop()
  }
}

function formatRow({ name, error, done, count, failures, seconds, ideal, down, ledgers, target, isMet, note }) {
  if (error) return `| ${name} | | | | | | | **missed** | ${error} |`
  const cells = [
    name,
    `${done} of ${count}`,
    `${seconds.toFixed(1)} s`,
    ideal && `${ideal.toFixed(1)} s`,
    ideal && `${(seconds / ideal).toFixed(2)}×`,
    ledgers && (ledgers.agree ? `agree on ${ledgers.owed}` : `**${ledgers.owed} owed, ${ledgers.claimed} claimed**`),
    Number.isFinite(target.max) ? `≤ ${Number(target.max.toFixed(2))}${target.unit}` : '',
    `${target.value.toFixed(2)}${target.unit}${isMet ? (Number.isFinite(target.max) ? ', met' : '') : ', **missed**'}`,
    [down && `down for ${down.toFixed(1)} s`, note, ...Object.entries(failures).map(([code, { count }]) => `${count} ${code}`)].filter(Boolean).join('; '),
  ]
  return `| ${cells.join(' | ')} |`
}

if (!values.json) console.log('| Scenario | Done | Time | Ideal | Ratio | Ledgers (USDC) | Target | Result | Notes |\n|---|--:|--:|--:|--:|---|--:|--:|---|')
const rows = []
for (const name of names) {
  const row = await measure(name)
  rows.push(row)
  if (values.json) continue
  console.log(formatRow(row))
  for (const { example } of Object.values(row.failures ?? {})) console.error(`  ${example}`)
}
if (values.json) console.log(JSON.stringify(rows))
// Requests that the cutoff aborted may still be retrying.
process.exit(rows.every(row => row.isMet) ? 0 : 1)
