// The CPU time, memory and disk space of a task with 2 to 20 kB of prose and a result of 1 kB. These scenarios have no cutoff.
import { execFile } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, readFileSync, readdirSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { Testbed, cpuMs, freePort, kill, now, until } from './testbed.mjs'

const atOnce = 64
const price = 0.001
// Twenty thousand tasks stay within the default credit and daily limit.
const smallPrice = 0.00001
const run = promisify(execFile)
const pathOf = relative => fileURLToPath(new URL(relative, import.meta.url))
const sum = numbers => numbers.reduce((total, number) => total + number, 0)

const guides = pathOf('../../docs/guides')
const prose = readdirSync(guides).filter(name => name.endsWith('.md')).map(name => readFileSync(join(guides, name), 'utf8')).join('\n')
const excerpt = (item, length) => prose.slice((item * 7919) % (prose.length - length)).slice(0, length).toWellFormed()
const textOf = item => `Summarize document ${item}.\n${excerpt(item, 2000 + ((item * 6151) % 18_000))}`

const memoryMiB = ({ child }) => Number(/VmRSS:\s+(\d+)/.exec(readFileSync(`/proc/${child.pid}/status`, 'utf8'))[1]) / 1024
// SQLite reuses its write-ahead logs, so they do not grow with the number of tasks.
const storedFiles = folder => readdirSync(folder, { recursive: true }).filter(name => !name.endsWith('-wal'))
const diskKB = folder => sum(storedFiles(folder).map(name => statSync(join(folder, name), { throwIfNoEntry: false })?.size ?? 0)) / 1000

async function runAll(first, count, runItem) {
  let next = first
  const lane = async () => {
    while (next < first + count) await runItem(next++)
  }
  await Promise.all(Array.from({ length: atOnce }, lane))
}

/** Measures a batch. CPU time is counted after as many tasks again have warmed up the compilers. Memory and disk are those of the process that stores tasks. */
async function measure({ options: { tasks: count = 5000 } }, processes, store, runText) {
  const runItem = async item => {
    const text = textOf(item)
    if ((await runText(text)) !== text.slice(0, 1000)) throw new Error(`Task ${item} returned a wrong result.`)
  }
  await runAll(0, atOnce, runItem)
  const [idle, empty] = [memoryMiB(store), diskKB(store.data)]
  let peak = idle
  const sampler = setInterval(() => (peak = Math.max(peak, memoryMiB(store))), 100)
  try {
    await runAll(atOnce, count, runItem)
    const [before, start] = [sum(processes.map(cpuMs)), now()]
    await runAll(atOnce + count, count, runItem)
    const cpu = (sum(processes.map(cpuMs)) - before) / count
    const [memory, disk] = [peak - idle, (diskKB(store.data) - empty) / 2 / count]
    const note = `${cpu.toFixed(2)} ms, ${memory.toFixed(0)} MiB, ${disk.toFixed(1)} kB`
    return { count, done: count, failures: {}, seconds: now() - start, cpu, memory, disk, note, target: { value: cpu, max: Infinity, unit: ' ms' } }
  } finally {
    clearInterval(sampler)
  }
}

async function addLessons(peer, count) {
  const lessons = readFileSync(pathOf('../Lessons/lessons.jsonl'), 'utf8').split('\n').slice(0, count)
  for (const line of lessons) await peer.api.lessons.add({ text: JSON.parse(line).text, taskType: 'convert' })
}

async function addKnowledge(peer) {
  await addLessons(peer, 100)
  for (let item = 0; item < 1000; item++) await peer.api.memory.store({ content: excerpt(item, 200) })
  await until(`${peer.name} to index its notes`, async () => {
    const before = cpuMs(peer)
    return delay(3000).then(() => cpuMs(peer) - before < 100)
  })
}

async function startQueueWorker(bed, kind, port) {
  await run('npm', ['install', '--no-package-lock', '--no-audit', '--no-fund'], { cwd: pathOf('.') })
  const child = await bed.spawn(`${kind}-worker`, process.execPath, [pathOf('queue-worker.mjs'), kind, port, atOnce], { ipc: true })
  await once(child, 'message', { signal: AbortSignal.timeout(120_000) })
  return { child }
}

/** Starts a queue's server in a folder of its own. */
async function startServer(bed, command, argsOf, ping) {
  const [data, port] = [join(bed.folder, 'server'), await freePort()]
  mkdirSync(data)
  const child = await bed.spawn(command, command, argsOf(port), { cwd: data })
  await until(`${command} to start`, () => ping(port))
  return { child, data, port }
}

async function bullmq(bed) {
  const args = port => ['--bind', '127.0.0.1', '--port', port, '--appendonly', 'yes', '--save', '']
  const server = await startServer(bed, 'redis-server', args, port => run('redis-cli', ['-p', port, 'ping']))
  const worker = await startQueueWorker(bed, 'bullmq', server.port)
  const { Queue, QueueEvents } = await import('bullmq')
  const [queue, events] = [Queue, QueueEvents].map(Client => new Client('convert', { connection: { host: '127.0.0.1', port: server.port } }).setMaxListeners(0))
  for (const client of [queue, events]) {
    bed.defer(() => client.close())
    await client.waitUntilReady()
  }
  return measure(bed, [server, worker], server, async text => (await queue.add('item', { text })).waitUntilFinished(events))
}

async function temporal(bed) {
  const args = port => ['server', 'start-dev', '--headless', '--ip', '127.0.0.1', '--port', port, '--db-filename', 'temporal.db']
  const server = await startServer(bed, 'temporal', args, port => run('temporal', ['operator', 'cluster', 'health', '--address', `127.0.0.1:${port}`]))
  const worker = await startQueueWorker(bed, 'temporal', server.port)
  const { Client, Connection } = await import('@temporalio/client')
  const connection = await Connection.connect({ address: `127.0.0.1:${server.port}` })
  bed.defer(() => connection.close())
  const { workflow } = new Client({ connection })
  return measure(bed, [server, worker], server, text => workflow.execute('task', { taskQueue: 'convert', workflowId: crypto.randomUUID(), args: [text] }))
}

export function costScenarios({ batch, planOf, runTask, setUp }) {
  async function startPair(bed, { hasSession = true, hasKnowledge, lessons = 0, audience, shareLessons } = {}) {
    const { caller, sellers } = await setUp(bed, 1, { atOnce, price: smallPrice, audience })
    await addLessons(caller, lessons)
    if (hasKnowledge) await Promise.all([caller, ...sellers].map(addKnowledge))
    const payer = hasSession ? { sessionId: (await caller.api.state.begin({ budget: 1 })).id } : { budget: price }
    const runText = async task => (await runTask({}, caller, { task, taskType: 'convert', audience, shareLessons, ...payer })).output
    return { caller, peers: [caller, ...sellers], runText }
  }

  async function measurePair(bed, options) {
    const { caller, peers, runText } = await startPair(bed, options)
    return measure(bed, peers, caller, runText)
  }

  const cost = (options, maxCpu) => async bed => {
    if (!bed.options.baseline) return measurePair(bed, options)
    const older = new Testbed({ ...bed.options, program: bed.options.baseline, sdk: bed.options.baselineSdk })
    bed.defer(() => older.stop())
    // The baseline sends a stranger no lessons.
    const before = await measurePair(older, { ...options, shareLessons: undefined }).finally(() => older.stop())
    const after = await measurePair(bed, options)
    const [cpu, memory, disk] = ['cpu', 'memory', 'disk'].map(figure => after[figure] / before[figure])
    const note = `${after.note} against ${before.note}: memory ${memory.toFixed(2)}×, disk ${disk.toFixed(2)}×`
    return { ...after, note, target: { value: cpu, max: maxCpu, unit: '×' } }
  }

  return {
    cost: cost({}, 1.05),
    'cost-with-lessons': cost({ lessons: 40 }, 1.25),
    'cost-with-shared-lessons': cost({ lessons: 40, audience: 'public', shareLessons: true }, 1.25),
    'cost-with-notes': cost({ hasKnowledge: true }, 1.25),
    'cost-without-session': cost({ hasSession: false }, Infinity),
    'cost-bullmq': bullmq,
    'cost-temporal': temporal,

    async 'cost-of-restart'(bed) {
      const { caller, runText } = await startPair(bed)
      const restart = async () => {
        await kill(caller.child, 'SIGTERM')
        await bed.startProcess(caller)
        await runText(textOf(0))
        return cpuMs(caller)
      }
      const [count, start] = [bed.options.tasks ?? 20_000, now()]
      const fresh = await restart()
      await runAll(0, count, item => runText(textOf(item)))
      const aged = await restart()
      return { count, done: count, failures: {}, seconds: now() - start, note: `${aged} ms against ${fresh} ms`, target: { value: aged / fresh, max: 2, unit: '×' } }
    },

    // The older build is killed during nested plans with every kind of budget. This build must finish them, and pay each step once.
    async upgrade(bed) {
      const { program, baseline } = bed.options
      if (!baseline) throw new Error('Pass --baseline.')
      bed.options.program = baseline
      const { caller, sellers } = await setUp(bed, 1, { atOnce: 12 })
      const { id: sessionId } = await caller.api.state.begin({ budget: 0.1 })
      const { task, plan: inner } = planOf(6, 1000)
      const plan = { steps: [{ id: 'drawing', plan: inner }, { id: 'prepaid', plan: inner, budget: 0.01 }, ...inner.steps] }
      const payers = [{ sessionId }, { sessionId }, { sessionId, budget: 0.03 }, { budget: 0.03 }]
      const begun = await Promise.all(payers.map(payer => caller.api.recursive.run({ task, plan, wait: false, ...payer })))
      const earned = async () => Math.round(Math.abs((await sellers[0].api.ledger.balances({ prefix: `peer:${caller.id}` })).balances[0]?.balance ?? 0) / price)
      await until('a third of the steps', async () => (await earned()) >= 24)
      await kill(caller.child)
      const before = await earned()
      bed.options.program = program
      await bed.startProcess(caller)
      const result = await batch(bed, begun.length, async item => {
        const { status, error, spent } = await caller.api.recursive.get({ taskId: begun[item].taskId, wait: true })
        if (status !== 'completed' || spent !== 0.018) throw new Error(error ?? `The plan cost ${spent}.`)
      })
      const { budget, steps } = await caller.api.state.get({ sessionId })
      const { claimed } = await bed.compareLedgers()
      const note = `killed after ${before} of 72 payments; the session has ${steps} steps, ${budget.spent} spent and ${budget.reserved} reserved`
      return { ...result, note, target: { value: claimed / 0.072, max: 1, unit: '×' }, isMet: before < 72 && budget.spent === 0.054 && budget.reserved === 0 }
    },
  }
}
