import { cpSync, existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { type Samples, fill } from './fill.mts'
import { type Params, Peer, getCpuMs } from './peer.mts'
import { type Method, type Read, listCalls, listCommands } from './reads.mts'

const usage = `Time every read method and listing command on a usual peer, and on a peer with ten times its history. Requires Linux.
Exits with code 1 if a read fails.

Usage: node main.mts --build FOLDER [--data FOLDER] [--embedder NAME] [--size N] [--only PATTERN] [--json] [start] [methods] [commands]

  start     The time for which a new, the usual and the large peer are busy after a start, and their first list of sessions
  methods   The peer's lowest CPU time in several calls of each read method in the API's contract
  commands  The CPU time of each listing command and of the peer

  --data FOLDER    Keep the filled peers in this folder, or reuse them. Each run measures a copy.
  --embedder NAME  The peers' embedder, such as builtin (default: none).
  --size N         Multiply the sizes of both peers (default: 1, which gives the usual peer 2,000 runs).
  --only PATTERN   Measure only the methods and commands that match a regular expression.`

interface Subject {
  peer: Peer
  samples: Samples
}

interface Cost {
  ms: number
  bytes: number
}

interface Row {
  name: string
  usual: Cost
  large: Cost
}

const text = { type: 'string' } as const
const options = { build: text, data: text, embedder: text, size: text, only: text, json: { type: 'boolean' } } as const
const { values, positionals } = parseArgs({ options, allowPositionals: true })
const size = Number(values.size ?? 1)
if (!values.build || !(size > 0) || positionals.some(part => !['start', 'methods', 'commands'].includes(part))) {
  console.error(usage)
  process.exit(2)
}

// A peer defers some work until ten seconds after its start.
const minWatchedMs = 15_000

const program = resolve(values.build, 'hyperspace')
const embedder = values.embedder ?? 'none'
const only = new RegExp(values.only ?? '')
const root = mkdtempSync(join(tmpdir(), 'lists-'))
const filled = resolve(values.data ?? join(root, 'filled'))
const peers: Peer[] = []
const starts: { name: string; readyMs: number; busyMs: number; cpuMs: number }[] = []
const rows: Row[] = []
const unmeasured: { name: string; reason: string }[] = []
const isSelected = (part: string): boolean => positionals.length === 0 || positionals.includes(part)

async function start(data: string): Promise<Peer> {
  const peer = new Peer(program, data)
  peers.push(peer)
  await peer.start(embedder)
  return peer
}

async function loadOrFill(name: string, multiple: number): Promise<Samples> {
  const file = join(filled, `${name}.json`)
  if (!existsSync(file)) {
    const folders = [join(filled, name), join(filled, `${name}-member`)]
    if (folders.some(existsSync)) throw new Error(`${folders[0]} was not filled completely. Delete it and ${folders[1]}, or pass another folder.`)
    console.error(`Filling the ${name} peer.`)
    mkdirSync(filled, { recursive: true })
    const [peer, member] = await Promise.all(folders.map(start))
    const samples = await fill(peer, member, size * multiple)
    await Promise.all([peer.stop(), member.stop()])
    writeFileSync(file, JSON.stringify(samples))
  }

  cpSync(join(filled, name), join(root, name), { recursive: true })
  return JSON.parse(readFileSync(file, 'utf8')) as Samples
}

/** Starts a peer twice, so that the measured start neither creates its data nor upgrades it. */
async function measureStart(name: string): Promise<Peer> {
  if (isSelected('start')) {
    const first = await start(join(root, name))
    await first.call('state.list')
    await first.waitUntilIdle()
    await first.stop()
  }

  const began = performance.now()
  const peer = await start(join(root, name))
  const readyMs = performance.now() - began
  const busyMs = await peer.waitUntilIdle(isSelected('start') ? minWatchedMs : 0)
  if (isSelected('start')) starts.push({ name, readyMs, busyMs: readyMs + busyMs, cpuMs: peer.cpuMs })
  return peer
}

async function measureCpu(peer: Peer, read: () => Promise<string>): Promise<Cost> {
  const getTotal = (): number => peer.cpuMs + getCpuMs(process.pid, true)
  const before = getTotal()
  const output = await read()
  return { ms: getTotal() - before, bytes: output.length }
}

async function measureCall(peer: Peer, [method, params]: [string, Params]): Promise<Cost> {
  const before = peer.getThreadTimes()
  const result = await peer.call(method, params)

  // The kernel adds a thread's time when the thread stops running.
  await delay(2)
  const ms = [...peer.getThreadTimes()].reduce((sum, [id, time]) => sum + time - (before.get(id) ?? 0), 0)
  return { ms, bytes: JSON.stringify(result).length }
}

/** Measures the peers in turns, and keeps each one's lowest cost, which other programs disturb least. */
async function compare<T>(subjects: Subject[], reads: Read<T>[], maxTurns: number, measure: (peer: Peer, bound: T) => Promise<Cost>): Promise<void> {
  const minTurns = 2
  const maxMs = 3000
  for (const read of reads.filter(({ name }) => only.test(name))) {
    if ('obstacle' in read) {
      unmeasured.push({ name: read.name, reason: read.obstacle })
      continue
    }

    try {
      const costs: Cost[][] = subjects.map(() => [])
      for (let turn = 0, end = performance.now() + maxMs; turn < minTurns || (turn < maxTurns && performance.now() < end); turn++) {
        for (const [index, { peer, samples }] of subjects.entries()) costs[index].push(await measure(peer, read.bind(samples)))
      }

      const [usual, large] = costs.map(all => all.reduce((best, cost) => (cost.ms < best.ms ? cost : best)))
      rows.push({ name: read.name, usual, large })
    } catch (error) {
      unmeasured.push({ name: read.name, reason: `FAILED: ${(error as Error).message.replaceAll('\n', ' ')}` })
      process.exitCode = 1
    }
  }
}

async function measureAll(): Promise<void> {
  const samples = await Promise.all([loadOrFill('usual', 1), loadOrFill('large', 10)])
  if (isSelected('start')) await (await measureStart('new')).stop()
  const subjects = [
    { peer: await measureStart('usual'), samples: samples[0] },
    { peer: await measureStart('large'), samples: samples[1] },
  ]
  const [{ peer: usual }, { peer: large }] = subjects
  if (isSelected('start')) {
    const list = (peer: Peer): Promise<Cost> => measureCall(peer, ['state.list', {}])
    rows.push({ name: 'state.list, first call', usual: await list(usual), large: await list(large) })
  }

  if (isSelected('methods')) {
    const { methods } = await usual.call<{ methods: Method[] }>('rpc.discover')
    await compare(subjects, listCalls(methods, samples[0]), 20, measureCall)
  }

  if (isSelected('commands')) {
    for (const folder of ['docs/reference', 'sdk']) mkdirSync(join(root, folder), { recursive: true })
    await usual.run('api-docs', root)
    const commands = listCommands(readFileSync(join(root, 'docs/reference/command-line.md'), 'utf8'), samples[0])
    const named = commands.map(command => ({ ...command, name: `hyperspace ${command.name}` }))
    await compare(subjects, named, 2, (peer, args) => measureCpu(peer, () => peer.run(...args)))
  }
}

function printTable(header: string[], lines: string[][]): void {
  if (lines.length > 0) console.log(`${[header, header.map(() => '---'), ...lines].map(cells => `| ${cells.join(' | ')} |`).join('\n')}\n`)
}

function report(): void {
  const getRatio = ({ usual, large }: Row): number => large.ms / usual.ms
  rows.sort((a, b) => getRatio(b) - getRatio(a))
  if (values.json) return console.log(JSON.stringify({ starts, rows, unmeasured }))
  const times = rows.map(row => [
    row.name,
    `${getRatio(row).toFixed(1)}×`,
    ...[row.usual, row.large].map(({ ms }) => ms.toFixed(1)),
    `${(row.large.bytes / Math.max(1, row.usual.bytes)).toFixed(1)}×`,
  ])
  printTable(['Read', 'Large / usual', 'Usual, ms', 'Large, ms', 'Size of the result'], times)
  const seconds = starts.map(({ name, readyMs, busyMs, cpuMs }) => [name, ...[readyMs, busyMs, cpuMs].map(ms => (ms / 1000).toFixed(1))])
  printTable(['Peer', 'Ready, s', 'Busy, s', 'CPU time, s'], seconds)
  printTable(
    ['Not measured', 'Reason'],
    unmeasured.map(({ name, reason }) => [name, reason]),
  )
}

async function cleanUp(): Promise<void> {
  await Promise.all(peers.map(peer => peer.stop()))
  rmSync(root, { recursive: true, force: true, maxRetries: 5 })
}

for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => void cleanUp().then(() => process.exit(130)))
try {
  await measureAll()
  report()
} finally {
  await cleanUp()
}
