import { execSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { Testbed } from '../Jobs/testbed.mjs'
import { Gateway } from './gateway.mjs'
import { replay } from './replay.mjs'
import { cache, workloads } from './workloads.mjs'

const usage = `Measure the model gateway in front of a scripted provider, with learning. Requires Linux.

Usage: bench gateway --build FOLDER [options] [WORKLOAD...]

  --build FOLDER        Run the peer from this packed build or bin folder.
  --baseline FOLDER     Run each workload on this build too, and print the ratios.
  --recordings FOLDER   Replay the VCR cassettes below this folder.
  --playbook FILE       Measure the prompt cache with these lessons, one per line. The tasks and prompt are beside it: NAME.lessons.md, NAME.jsonl, NAME.prompt.
  --json                Print one line of JSON instead of a table.

Workloads: ${Object.keys(workloads).join(', ')}, cache, replay (default: all that have their data)`

const declared = [...usage.matchAll(/^ {2}--(\S+)( [A-Z]+ )?/gm)].map(([, name, value]) => [name, { type: value ? 'string' : 'boolean' }])
const { values, positionals } = parseArgs({ options: Object.fromEntries(declared), allowPositionals: true })
const available = { ...workloads, ...(values.playbook && { cache }), ...(values.recordings && { replay }) }
const names = positionals.length > 0 ? positionals : Object.keys(available)
if (!values.build || !existsSync(resolve(values.build, 'hyperspace')) || names.some(name => !Object.hasOwn(available, name))) {
  console.error(usage)
  process.exit(2)
}

const sdkFolder = new URL('../../sdk/typescript/', import.meta.url)
execSync('node build.mjs', { cwd: sdkFolder, stdio: ['ignore', 2, 2] })

async function run(name, build) {
  const testbed = new Testbed({ program: resolve(build, 'hyperspace'), sdk: new URL('dist/esm/index.js', sdkFolder).href })
  try {
    return await available[name](await Gateway.start(testbed), values)
  } finally {
    await testbed.stop()
  }
}

const format = value => (value === undefined ? '' : Number(value.toFixed(2)))
const figures = []
if (!values.json) console.log('| Figure | This build | Baseline | Ratio |\n|---|--:|--:|--:|')
for (const name of names) {
  const measured = await run(name, values.build)
  // A build that translates every request cannot read the recorded answers.
  const older = values.baseline && name !== 'replay' ? await run(name, values.baseline) : {}
  for (const [figure, value] of Object.entries(measured)) {
    const baseline = older[figure]
    figures.push({ figure, value, baseline })
    if (!values.json) console.log(`| ${figure} | ${format(value)} | ${format(baseline)} | ${format(baseline && value / baseline)} |`)
  }
}
if (values.json) console.log(JSON.stringify({ figures }))
