import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { resolve } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { parseArgs } from 'node:util'
import { Testbed } from '../Jobs/testbed.mjs'

export const price = 0.00001
const pathOf = relative => fileURLToPath(new URL(relative, import.meta.url))

export function exit(message) {
  console.error(message)
  process.exit(2)
}

/** Reads the options that a usage text lists. A value named N must be a positive number. */
export function readOptions(usage, required) {
  const declared = [...usage.matchAll(/^ {2}--(\S+)( [A-Z]+ )?/gm)]
  try {
    const { values } = parseArgs({ options: Object.fromEntries(declared.map(([, name, value]) => [name, { type: value ? 'string' : 'boolean' }])) })
    for (const name of required) if (!values[name]) throw new Error(`--${name} is required.`)
    for (const [, name] of declared.filter(([, name, value]) => value === ' N ' && name in values)) {
      if (!((values[name] = Number(values[name])) > 0)) throw new Error(`--${name} must be a positive number.`)
    }
    return values
  } catch (error) {
    exit(`${error.message}\n\n${usage}`)
  }
}

/** Returns the paths of a build and of its TypeScript SDK. */
export function locate(build, sdk = pathOf('../../sdk/typescript')) {
  const [program, entry] = [resolve(build, 'hyperspace'), resolve(sdk, 'dist/esm/index.js')]
  if (!existsSync(program)) exit(`${program} does not exist. Run 'dotnet fsi build.fsx -- pack'.`)
  if (!existsSync(entry)) exit(`${entry} does not exist. Run 'npm ci' in ${sdk}.`)
  return { program, sdk: pathToFileURL(entry).href }
}

export async function withTestbed(build, run) {
  const testbed = new Testbed(build)
  const interrupt = () => testbed.stop().then(() => process.exit(130))
  process.once('SIGINT', interrupt).once('SIGTERM', interrupt)
  try {
    return await run(testbed)
  } finally {
    await testbed.stop()
    process.off('SIGINT', interrupt).off('SIGTERM', interrupt)
  }
}

/** Starts a script of this folder, and returns its process and its first message. */
export async function startScript(testbed, name, settings) {
  const child = await testbed.spawn(name, process.execPath, ['--max-old-space-size=8192', pathOf(`${name}.mjs`), JSON.stringify(settings)], { ipc: true })
  const [message] = await Promise.race([once(child, 'message'), once(child, 'exit').then(() => [])])
  if (!message) throw new Error(`${name}.mjs has failed. Pass --keep, and read ${name}.log.`)
  return { child, message }
}

export async function createCircle(founder, member) {
  await founder.api.circle.create({ name: 'team' })
  await member.api.circle.join({ ticket: (await founder.api.circle.invite({ name: 'team' })).ticket })
}

/** Prints rows with the same fields. Sets the exit code to 1 if a row's `met` is false. */
export function report(rows, json) {
  const line = cells => `| ${cells.join(' | ')} |`
  const columns = Object.keys(rows[0])
  console.log(json ? JSON.stringify(rows) : [columns, columns.map(() => '---'), ...rows.map(Object.values)].map(line).join('\n'))
  if (rows.some(row => row.met === false)) process.exitCode = 1
}
