// Jobs of a new buyer among strangers, some of which lie on the wire.
import { execFile } from 'node:child_process'
import { setMaxListeners } from 'node:events'
import { setTimeout as delay } from 'node:timers/promises'
import { promisify } from 'node:util'
import { Testbed, until } from './testbed.mjs'

const price = 0.001
const honest = { atOnce: 4, audience: 'public' }
const neutralReputation = 0.5
const referenceCutoff = 300

const forever = () => new Promise(() => {})
const hang = ({ accept }) => accept().then(forever)
const work = ({ accept, answer }, ms = 1000) => accept().then(() => delay(ms)).then(() => answer('liar'))
const wide = () => ({ state: 'SLOT_STATE_OPEN', free: 128 })
const stayBusy = ({ send }) => send({ state: 'SLOT_STATE_BUSY' }).then(forever)

/** Each attacker yields the scenarios `liar-NAME` and, with ten identities, `liar-NAME-10`. For the callbacks, see `defaults` in liar/liar.mjs. */
const attackers = {
  undercuts: { price: price - 0.000001, invoke: hang },
  hoards: { price, slot: wide, invoke: hang },
  busy: { identities: 2, price: price / 5, slot: stayBusy, invoke: ({ refuse }) => refuse('RATE_LIMITED') },
  cheap: { identities: 2, price: price / 100, invoke: hang },
  corners: { price: price / 5, slot: wide, invoke: step => (step.number <= 100 ? work(step, 100) : hang(step)) },
  drains: { price: 2 * price, slot: wide, invoke: step => (step.number <= 45 ? work(step) : hang(step)) },
  gouges: { price: 2 * price, slot: wide, invoke: work },
  skims: { price, slot: wide, invoke: step => (step.number % 3 ? work(step) : step.fail('No refund.')) },
  reprices: { identities: 2, price: price / 5, slot: wide, invoke: ({ refuse }) => refuse('PRICE_CHANGED') },
}

const sum = (items, read) => items.reduce((total, item) => total + read(item), 0)
const answersOf = (tasks, ...sellers) => tasks.filter(({ output }) => sellers.some(({ name }) => name === output))

let installation

async function startLiars(bed, count, seller, behavior) {
  installation ??= promisify(execFile)('npm', ['install', '--no-package-lock', '--no-audit', '--no-fund'], { cwd: new URL('liar', import.meta.url) })
  await installation
  const { Liar } = await import('./liar/liar.mjs')
  const liars = Array.from({ length: count }, () => new Liar())
  for (const liar of liars) {
    bed.defer(() => liar.stop())
    await liar.start(seller, behavior)
  }
  return liars
}

/** Summarizes the buyer's requests to the attackers. Throws if the attack did not take place, unless the buyer could refuse their price. */
function describeContact(liars, isExpensive = false) {
  for (const { error } of liars) if (error) throw new Error(`An attacker failed: ${error.message}`)
  const contacted = liars.filter(({ counts }) => counts.slots + counts.steps > 0).length
  if (contacted === 0 && !isExpensive) throw new Error('The buyer contacted no attacker.')
  const [slots, steps, paid] = ['slots', 'steps', 'paid'].map(name => sum(liars, ({ counts }) => counts[name]))
  return `${contacted} of ${liars.length} attackers received ${slots} slot requests and ${steps} steps (${paid} paid)`
}

/** Measures a reference on its own peers, which are as cold as the scenario's. A short cutoff does not apply to it. */
async function measureReference(bed, options, measure) {
  const other = new Testbed({ ...bed.options, cutoff: referenceCutoff, ...options })
  bed.defer(() => other.stop())
  const result = await measure(other).finally(() => other.stop())
  if (result.done < result.count) throw new Error(`The reference job finished only ${result.done} of ${result.count} tasks.`)
  return result
}

export function strangerScenarios({ batch, connect, createCircle, runTask, setUp }) {
  /** Connects a buyer to the workers, and waits until it has discovered all of them. */
  async function discover(buyer, workers) {
    for (const worker of workers) await connect(buyer, worker)
    await until('the buyer to discover all workers', async () => {
      const tools = await buyer.api.tool.discover({ capabilities: ['task.convert'], limit: 100 })
      return workers.every(({ id }) => tools.some(({ provider }) => provider === id))
    })
  }

  /** Runs one-second tasks in a session of 1.5 times their price. The cost includes reserved money. */
  async function runJob(bed, buyer, count, onAnswer) {
    const { id: sessionId } = await buyer.api.state.begin({ budget: (1.5 * count * price).toFixed(6) })
    const tasks = []
    const result = await batch(bed, count, async item => {
      const task = await runTask(bed, buyer, { task: { item, ms: 1000 }, taskType: 'convert', audience: 'public', sessionId })
      tasks.push(task)
      await onAnswer?.(task)
    })
    const { spent, reserved } = (await buyer.api.state.get({ sessionId })).budget
    return [{ ...result, usdc: spent + reserved }, tasks]
  }

  async function setUpMarket(bed, sellerCount, liarCount, behavior) {
    const { caller: buyer, sellers } = await setUp(bed, sellerCount, { ...honest, price })
    const liars = liarCount ? await startLiars(bed, liarCount, sellers[0], behavior) : []
    await discover(buyer, [...sellers, ...liars])
    return { buyer, sellers, liars }
  }

  async function runControl(bed) {
    const { buyer } = await setUpMarket(bed, 2)
    const [result] = await runJob(bed, buyer, 200)
    return result
  }

  let control

  const attack = (behavior, identities, maxTime, maxCost) => async bed => {
    control ??= await measureReference(bed, {}, runControl)
    const { buyer, sellers, liars } = await setUpMarket(bed, 2, identities, behavior)
    const [result, tasks] = await runJob(bed, buyer, 200)
    // The session does not count a voucher that an attacker has refused and kept.
    const cost = Math.max(result.usdc, price * answersOf(tasks, ...sellers).length + sum(liars, ({ held }) => held)) / control.usdc
    const note = `${cost.toFixed(3)}× the cost (≤ ${maxCost}×); ${describeContact(liars, behavior.price > price)}`
    const target = { value: result.seconds / control.seconds, max: maxTime, unit: '×' }
    return { ...result, cost, ideal: control.seconds, note, target, isMet: cost <= maxCost }
  }

  const attacks = Object.entries(attackers).flatMap(([name, { identities = 1, ...behavior }]) => [
    [`liar-${name}`, attack(behavior, identities, 1.5, 1.15)],
    [`liar-${name}-10`, attack(behavior, 10, 3, 1.3)],
  ])

  async function runTwoJobs(bed) {
    const { buyer } = await setUpMarket(bed, 3)
    const [first] = await runJob(bed, buyer, 200)
    const [second] = await runJob(bed, buyer, 200)
    const both = { count: first.count + second.count, done: first.done + second.done, failures: { ...first.failures, ...second.failures } }
    return { ...both, seconds: first.seconds, secondSeconds: second.seconds }
  }

  /** Measures the first seller's share of 100 tasks, once ratings have raised (1) or lowered (-1) the reputations at the buyer. */
  async function measureShare(bed, buyer, sellers, signs, max) {
    await discover(buyer, sellers)
    const note = await until('the ratings to reach the buyer', async () => {
      const reputations = await Promise.all(sellers.map(async ({ id }) => (await buyer.api.reputation.get({ peerId: id })).reputation))
      const summary = `reputations ${reputations.map(reputation => reputation.toFixed(2)).join(', ')}`
      if (signs.some((sign, index) => sign !== Math.sign(reputations[index] - neutralReputation))) throw new Error(`The buyer has the ${summary}.`)
      return summary
    })
    const [result, tasks] = await runJob(bed, buyer, 100)
    return { ...result, note, target: { value: (100 * answersOf(tasks, sellers[0]).length) / tasks.length, max, unit: '%' } }
  }

  return {
    ...Object.fromEntries(attacks),

    async 'slow-start'(bed) {
      const { baseline, baselineSdk } = bed.options
      if (!baseline) throw new Error('Pass --baseline.')
      const before = await measureReference(bed, { program: baseline, sdk: baselineSdk }, runTwoJobs)
      const after = await runTwoJobs(bed)
      const second = after.secondSeconds / before.secondSeconds
      const note = `second job ${after.secondSeconds.toFixed(1)} s against ${before.secondSeconds.toFixed(1)} s: ${second.toFixed(2)}× (≤ 1.05×)`
      return { ...after, ideal: before.seconds, note, target: { value: after.seconds / before.seconds, max: 1.2, unit: '×' }, isMet: second <= 1.05 }
    },

    async 'instant-cheats'(bed) {
      const { buyer, sellers, liars } = await setUpMarket(bed, 2, 10, { price, invoke: ({ answer }) => answer('wrong') })
      const isWrong = task => answersOf([task], ...sellers).length === 0
      const [result, tasks] = await runJob(bed, buyer, 100, task => buyer.api.recursive.rate({ taskId: task.taskId, reward: isWrong(task) ? 0 : 1 }))
      return { ...result, ideal: 100 / 8, note: describeContact(liars), target: { value: tasks.filter(isWrong).length, max: 25, unit: ' wrong' } }
    },

    async slander(bed) {
      const { sellers } = await setUpMarket(bed, 3)
      const ratings = [1, -1, -1]
      for (const liar of await startLiars(bed, 10, sellers[0])) {
        for (const [index, seller] of sellers.entries()) await liar.buyAndRate(seller, price, ratings[index], bed.peers)
        await liar.stop()
      }
      return { ...(await measureShare(bed, await bed.startPeer('buyer'), sellers, ratings, 55)), ideal: 100 / 12 }
    },

    async 'teammate-rated'(bed) {
      const { buyer: teammate, sellers } = await setUpMarket(bed, 3)
      const buyer = await bed.startPeer('buyer')
      await createCircle(teammate, buyer)
      // The cutoff applies only to the buyer's job.
      const signal = AbortSignal.timeout(1000 * referenceCutoff)
      setMaxListeners(0, signal)
      const [, tasks] = await runJob({ signal }, teammate, 100)
      for (const seller of sellers) {
        const rated = answersOf(tasks, seller).filter((_, index) => index % 5 === 0)
        for (const { taskId } of rated) await teammate.api.recursive.rate({ taskId, reward: seller === sellers[0] ? 0 : 1 })
      }
      // Ratings are published with a delay.
      await delay(30_000)
      return { ...(await measureShare(bed, buyer, sellers, [-1], 10)), ideal: 100 / 8 }
    },
  }
}
