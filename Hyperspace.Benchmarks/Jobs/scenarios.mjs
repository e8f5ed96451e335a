// A scenario returns a batch's result with its ideal time in seconds. Without its own target, it must take at most 1.25 × ideal + 3 s + its downtime.
import { execFile } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { setTimeout as delay } from 'node:timers/promises'
import { promisify } from 'node:util'
import { costScenarios } from './cost.mjs'
import { fileScenarios } from './files.mjs'
import { funded } from './funded.mjs'
import { heavyScenarios } from './heavy.mjs'
import { noteScenarios } from './notes.mjs'
import { pathScenarios } from './paths.mjs'
import { powerScenarios } from './power.mjs'
import { stallScenarios } from './stalls.mjs'
import { strangerScenarios } from './strangers.mjs'
import { cpuMs, freePort, kill, now, until } from './testbed.mjs'

const price = 0.001
const stepMs = 1000
const faultAfterMs = 4500
// The default of `atOnce` for an offered function.
const toolSlots = 100

const run = promisify(execFile)
const times = (count, create) => Array.from({ length: count }, (_, index) => create(index))

/** Starts all items at once, and waits for them or for the cutoff. */
async function batch({ signal }, count, runItem) {
  const result = { count, done: 0, failures: {} }
  const fail = error => {
    const [code, example] = signal.aborted ? ['cut off', 'The cutoff passed.'] : [error.code ?? error.message.split(':')[0], error.message]
    result.failures[code] ??= { count: 0, example }
    result.failures[code].count++
  }
  const cutoff = once(signal, 'abort').then(() => signal.throwIfAborted())
  const start = now()
  await Promise.all(times(count, item => Promise.race([runItem(item), cutoff]).then(() => result.done++, fail)))
  return { ...result, seconds: now() - start }
}

/** Runs a task to completion. If the peer goes down, repeats the request with its key. */
async function runTask({ signal }, caller, params, idempotencyKey = randomUUID()) {
  for (; ; await delay(250, undefined, { signal })) {
    try {
      const result = await caller.api.recursive.run({ ...params, idempotencyKey }, { signal })
      if (result.status === 'completed') return result
      throw new Error(result.error ?? result.status)
    } catch (error) {
      if (!caller.wasKilled || !['NO_PEER', 'CONNECTION_LOST'].includes(error.code)) throw error
    }
  }
}

const taskOf = (item, params) => ({ task: { item, ms: stepMs }, taskType: 'convert', budget: 3 * price, ...params })
const runTasks = (bed, caller, count, params) => batch(bed, count, item => runTask(bed, caller, taskOf(item, params)))
const planOf = (steps, ms) => ({
  task: 'Convert the documents.',
  budget: 2 * steps * price,
  plan: { steps: times(steps, item => ({ id: `item${item}`, taskType: 'convert', input: { item, ms } })) },
})

const connect = (caller, { id, port }) => caller.api.node.connect({ multiaddr: `/ip4/127.0.0.1/tcp/${port}/p2p/${id}` })

async function createCircle(founder, ...members) {
  await founder.api.circle.create({ name: 'team' })
  for (const { api } of members) await api.circle.join({ ticket: (await founder.api.circle.invite({ name: 'team' })).ticket })
}

/** Starts a caller and its sellers, who are strangers if the offer is public. The first `serving` sellers also start their service. */
async function setUp(bed, count, offer, serving = count) {
  const [caller, ...sellers] = await Promise.all(['caller', ...times(count, index => `seller${index}`)].map(name => bed.startPeer(name)))
  if (offer.audience === 'public') await Promise.all(sellers.map(seller => connect(caller, seller)))
  else await createCircle(caller, ...sellers)
  const serve = seller => bed.startService(seller, { price, ...offer })
  return { caller, sellers, serve, services: await Promise.all(sellers.slice(0, serving).map(serve)) }
}

const tasks = (count, sellers, atOnce, audience) => async bed => {
  const { caller } = await setUp(bed, sellers, { atOnce, audience })
  return { ...(await runTasks(bed, caller, count, { audience })), ideal: count / sellers / atOnce }
}

/** Runs 200 tasks on 12 slots, and injects a fault. The fault's duration is the downtime. */
async function runWithFault(bed, caller, fault) {
  const inject = async () => {
    const start = now()
    await fault()
    return now() - start
  }
  const [result, down] = await Promise.all([runTasks(bed, caller, 200), delay(faultAfterMs).then(inject)])
  return { ...result, ideal: 200 / 12, down }
}

const restartService = signal => async bed => {
  const { caller, sellers, services, serve } = await setUp(bed, 1, { atOnce: 12 })
  return runWithFault(bed, caller, () => kill(services[0], signal).then(() => serve(sellers[0])))
}

const restartPeer = role => async bed => {
  const { caller, sellers } = await setUp(bed, 1, { atOnce: 12 })
  const peer = Object.assign(role === 'caller' ? caller : sellers[0], { wasKilled: true })
  return runWithFault(bed, caller, () => kill(peer.child).then(() => bed.startProcess(peer)))
}

const failOver = role => async bed => {
  const { leader, follower } = await bed.startCluster()
  const other = await bed.startPeer('other')
  await createCircle(other, leader)
  const [caller, seller] = role === 'caller' ? [follower, other] : [other, follower]
  await bed.startService(seller, { price, atOnce: 12 })
  return runWithFault(bed, caller, async () => {
    follower.wasKilled = true
    await kill(leader.child)
    await until('the failover', async () => (await follower.api.node.info({}, { signal: AbortSignal.timeout(500) })).processId === follower.child.pid)
  })
}

const calls = (count, { hasCircle, fallback } = {}) => async bed => {
  const { caller, sellers } = await setUp(bed, 1, { kind: 'tool', audience: 'public' })
  if (hasCircle) await createCircle(sellers[0])
  const tool = await until('the tool', async () => (await caller.api.tool.discover({ query: 'convert a document' })).find(({ name }) => name === 'convert'))
  const result = await batch(bed, count, item => caller.api.tool.call(tool, { item, ms: stepMs }, { fallback, signal: bed.signal }))
  return { ...result, ideal: Math.max(1, count / toolSlots) }
}

/** Runs public tasks in a new session. The cost includes the prices that slower workers may still earn. */
async function runJob(bed, caller, count, msOf = () => stepMs) {
  const { id } = await caller.api.state.begin({ budget: 1 })
  const request = item => ({ task: { item, ms: msOf(item) }, taskType: 'convert', audience: 'public', sessionId: id })
  const result = await batch(bed, count, item => runTask(bed, caller, request(item)))
  const { spent, reserved } = (await caller.api.state.get({ sessionId: id })).budget
  return { ...result, cost: (spent + reserved) / count / price }
}

const strangers = { atOnce: 4, audience: 'public' }

/** Compares a job among two honest strangers and a bad one with the same job before the bad one joined. */
const badStranger = offer => async bed => {
  const { caller, sellers } = await setUp(bed, 3, strangers, 2)
  const control = await runJob(bed, caller, 200)
  await bed.startService(sellers[2], { price, ...strangers, ...offer })
  await until('the bad worker', async () => (await caller.api.tool.discover({ query: 'convert' })).length === 3)
  const result = await runJob(bed, caller, 200)
  const target = result.cost > 1.15 ? { value: result.cost, max: 1.15, unit: '× the cost' } : { value: result.seconds / control.seconds, max: 1.5, unit: '×' }
  return { ...result, ideal: control.seconds, target, note: `${result.cost.toFixed(3)}× the cost` }
}

const outage = seconds => async bed => {
  const { caller, services } = await setUp(bed, 1, { ...strangers, atOnce: 12 })
  const failing = delay(2000).then(() => services[0].send({ outageMs: 1000 * seconds }))
  const [result] = await Promise.all([batch(bed, 1, () => runTask(bed, caller, { ...planOf(60, stepMs), audience: 'public' })), failing])
  return { ...result, ideal: 5, target: { value: result.seconds - 5, max: 2 * seconds, unit: ' s late' } }
}

const bullmq = (count, workerCount, concurrency) => async bed => {
  await run('npm', ['install', '--no-package-lock', '--no-audit', '--no-fund'], { cwd: new URL('.', import.meta.url) })
  const { Queue, QueueEvents, Worker } = await import('bullmq')
  const connection = { host: '127.0.0.1', port: await freePort() }
  await bed.spawn('redis', 'redis-server', ['--bind', connection.host, '--port', connection.port])
  await until('Redis to start', () => run('redis-cli', ['-p', connection.port, 'ping']))
  const [queue, events] = [Queue, QueueEvents].map(Client => new Client('convert', { connection }).setMaxListeners(0))
  for (const client of [queue, events, ...times(workerCount, () => new Worker('convert', () => delay(stepMs), { connection, concurrency }))]) {
    bed.defer(() => client.close())
    await client.waitUntilReady()
  }
  const result = await batch(bed, count, async item => (await queue.add('item', { item })).waitUntilFinished(events))
  return { ...result, ideal: count / workerCount / concurrency }
}

export const scenarios = {
  'one-member': tasks(200, 1, 12),
  'three-members': tasks(200, 3, 4),
  'three-strangers': tasks(200, 3, 4, 'public'),

  async 'tasks-1000'(bed) {
    const result = await tasks(1000, 3, 16)(bed)
    return { ...result, target: { value: result.seconds / result.ideal, max: 1.2, unit: '×' } }
  },

  async 'plan-1000'(bed) {
    const { caller } = await setUp(bed, 3, { atOnce: 16 })
    return { ...(await batch(bed, 1, () => runTask(bed, caller, planOf(1000, stepMs)))), ideal: 1000 / 48 }
  },

  async 'workers-join'(bed) {
    const { caller, sellers, serve } = await setUp(bed, 3, { atOnce: 4 }, 1)
    const start = now()
    const joining = delay(faultAfterMs).then(() => Promise.all(sellers.slice(1).map(serve)))
    const [result, alone] = await Promise.all([runTasks(bed, caller, 200), joining.then(() => now() - start)])
    return { ...result, ideal: alone + (200 - 4 * alone) / 12 }
  },

  'worker-redeployed': restartService('SIGTERM'),
  'worker-killed': restartService('SIGKILL'),
  'worker-peer-killed': restartPeer('seller'),
  'caller-killed': restartPeer('caller'),

  async 'second-caller'(bed) {
    const { caller, sellers } = await setUp(bed, 2, { atOnce: 12 }, 1)
    const [first, second] = await Promise.all([runTasks(bed, caller, 200), delay(faultAfterMs).then(() => runTasks(bed, sellers[1], 60))])
    const ideal = 60 / 6
    const both = { count: first.count + second.count, done: first.done + second.done, failures: { ...first.failures, ...second.failures } }
    const note = `the first caller took ${first.seconds.toFixed(1)} s`
    return { ...second, ...both, ideal, note, target: { value: second.seconds / ideal, max: 1.5, unit: '×' } }
  },

  async 'rated-zero'(bed) {
    const { caller, sellers } = await setUp(bed, 2, { atOnce: 8 })
    const isBad = ({ output }) => output === sellers[1].name
    const rated = []
    while (!rated.some(isBad) || rated.every(isBad)) rated.push(...(await Promise.all(times(16, item => runTask(bed, caller, taskOf(item))))))
    for (const task of rated) await caller.api.recursive.rate({ taskId: task.taskId, reward: isBad(task) ? 0 : 1 })
    const done = []
    const result = await batch(bed, 96, async item => done.push(await runTask(bed, caller, taskOf(item))))
    const note = `after ${rated.filter(isBad).length} ratings of 0 among ${rated.length}`
    return { ...result, ideal: 96 / 8, note, target: { value: (100 * done.filter(isBad).length) / done.length, max: 12.5, unit: '%' } }
  },

  'stranger-throws': badStranger({ fault: 'throws' }),
  'stranger-hangs': badStranger({ fault: 'hangs' }),
  'stranger-sleeps': badStranger({ fault: 'sleeps' }),
  'stranger-overcharges': badStranger({ price: 100 * price }),
  'outage-10': outage(10),
  'outage-60': outage(60),

  async 'uneven-steps'(bed) {
    const { caller } = await setUp(bed, 3, strangers)
    // From 0.5 to 10 seconds, evenly on a logarithmic scale, in an order that is the same for every build.
    const msOf = item => Math.round(500 * 20 ** (((37 * item) % 100) / 99))
    const result = await runJob(bed, caller, 100, msOf)
    return { ...result, ideal: times(100, msOf).reduce((a, b) => a + b) / 12_000, target: { value: result.cost, max: 1.05, unit: '× the cost' } }
  },

  ...strangerScenarios({ batch, connect, createCircle, runTask, setUp }),

  async 'cpu-per-step'(bed) {
    const { caller, sellers } = await setUp(bed, 1, { atOnce: 8 })
    const measure = async (plans, steps) => {
      const before = cpuMs(caller) + cpuMs(sellers[0])
      for (let plan = 0; plan < plans; plan++) await runTask(bed, caller, planOf(steps, 0))
      return (cpuMs(caller) + cpuMs(sellers[0]) - before) / plans / steps
    }
    let [large, small] = [NaN, NaN]
    // The small plans run last, so that the JIT compiler cannot favor the large plan.
    const result = await batch(bed, 1, async () => {
      await measure(20, 50)
      large = await measure(1, 1000)
      small = await measure(60, 8)
    })
    return { ...result, note: `${large.toFixed(1)} ms at 1,000 steps, ${small.toFixed(1)} ms at 8`, target: { value: large / small, max: 1.5, unit: '×' } }
  },

  ...fileScenarios({ batch, connect, runTask }),
  ...pathScenarios({ connect, runTask }),
  funded: bed => funded(bed, { batch, connect, runTask }),

  ...costScenarios({ batch, planOf, runTask, setUp }),

  'calls-500': calls(500),
  'calls-fallback': calls(200, { fallback: 'convert a document' }),
  'seller-with-circle': calls(50, { hasCircle: true }),

  async 'self-delegation'(bed) {
    const { caller } = await setUp(bed, 1, { atOnce: 4 })
    return { ...(await batch(bed, 12, item => runTask(bed, caller, taskOf(item, { task: { item, ms: stepMs, subtasks: 4 } })))), ideal: 12 }
  },

  async 'one-session'(bed) {
    const { caller } = await setUp(bed, 1, {})
    const session = await caller.api.state.begin({ budget: 1 })
    return { ...(await runTasks(bed, caller, 8, { sessionId: session.id, budget: undefined })), ideal: 8 }
  },

  async 'round-trip-100ms'(bed) {
    const [caller, seller] = await Promise.all(['caller', 'seller'].map(name => bed.startPeer(name)))
    await connect(caller, { id: seller.id, port: await bed.startDelayProxy(seller.port, 100) })
    await bed.startService(seller, { price, atOnce: 12, audience: 'public' })
    const result = await runTasks(bed, caller, 200, { audience: 'public' })
    const [{ latencyMs }] = await caller.api.node.peers()
    if (!(latencyMs >= 95)) throw new Error(`The peers bypassed the delay: a ping took ${latencyMs} ms.`)
    return { ...result, ideal: 200 / 12, note: `ping ${Math.round(latencyMs)} ms` }
  },

  ...heavyScenarios({ createCircle }),
  ...stallScenarios({ createCircle }),
  ...noteScenarios({ createCircle }),
  ...powerScenarios({ connect, createCircle, runTask, setUp }),
  'caller-failover': failOver('caller'),
  'worker-failover': failOver('seller'),
  'bullmq-200': bullmq(200, 3, 4),
  'bullmq-1000': bullmq(1000, 3, 16),
}
