// Each scenario starts and ends with all members online, converged and quiet. Idle usage is subtracted only for loops, where it matters.
import { setTimeout as delay } from 'node:timers/promises'
import { now } from '../Jobs/testbed.mjs'
import { lessonsPerLoop } from './circle.mjs'
import { quietSeconds, startMeter, sum } from './meter.mjs'

export const loopsPerMember = 12
const runsPerDay = 713
const loopsPerDay = 100
const warmUpLoops = 30
const idleSamples = 5
// A frozen member is disconnected after about 30 seconds, which ends any stall.
const writeSeconds = 20
const writePauseMs = 250

const median = values => values.toSorted((a, b) => a - b)[values.length >> 1]

/** Returns the usage from the start of an action until the circle has settled. Disk writes and CPU time are those of `members`. */
async function measure(circle, action, members) {
  const read = startMeter(members)
  await action()
  await circle.settle()
  return read()
}

/** Returns the traffic that follows a member's start, and the member's own estimate of it by protocol. */
async function measureStart(circle, member) {
  const { bytes, seconds } = await measure(circle, () => circle.startProcess(member))
  const { protocols } = (await member.api.node.info()).traffic
  return { bytes, seconds, bytesByProtocol: Object.fromEntries(protocols.map(({ protocol, sent, received }) => [protocol, sent + received])) }
}

/** Returns the usage of each repetition of an action, including the quiet time after it. */
async function sample(circle, count, action = () => {}) {
  const samples = []
  for (let index = 0; index < count; index++) {
    const read = startMeter(circle.peers)
    await action(circle.peers[index % circle.peers.length])
    await delay(1000 * quietSeconds)
    samples.push(read())
  }
  return samples
}

/** Returns the median and maximum latency of each kind of write, in milliseconds. */
async function measureWrites(circle, member) {
  const writes = { 'memory.store': circle.storeNote, 'lessons.add': circle.addLesson, 'selfImproving.recordTrajectory': circle.recordRun }
  const samples = Object.fromEntries(Object.keys(writes).map(method => [method, []]))
  for (const end = now() + writeSeconds; now() < end; ) {
    for (const [method, write] of Object.entries(writes)) {
      const start = now()
      await write.call(circle, member)
      samples[method].push(1000 * (now() - start))
      await delay(writePauseMs)
    }
  }
  const summarize = times => ({ median: median(times), max: Math.max(...times), count: times.length })
  return Object.fromEntries(Object.entries(samples).map(([method, times]) => [method, summarize(times)]))
}

export const scenarios = {
  async ticket(circle) {
    const { bytes, seconds } = await measure(circle, () => circle.invite())
    return { bytes, seconds }
  },

  async restart(circle) {
    const member = circle.peers.at(-1)
    const stop = await measure(circle, () => circle.stopGracefully(member))
    return { ...(await measureStart(circle, member)), stopBytes: stop.bytes }
  },

  async return(circle) {
    const member = circle.peers.at(-1)
    await circle.stopGracefully(member)
    const known = new Set(circle.readRecords(member).map(({ id }) => id))
    await circle.recordRuns(circle.online, runsPerDay)
    await circle.runLoops(circle.online, loopsPerMember)
    await circle.settle()
    circle.missed = circle.readRecords(circle.peers[0]).filter(({ id }) => !known.has(id))
    return { ...(await measureStart(circle, member)), missedRecords: circle.missed.length, missedBytes: sum(circle.missed.map(({ size }) => size)) }
  },

  async loop(circle) {
    const { peers, options } = circle
    await circle.runLoops(peers, warmUpLoops)
    await circle.settle()
    const idle = await sample(circle, idleSamples)
    const before = await circle.readProtocols()
    const loops = await sample(circle, options.loops, member => circle.loop(member))
    // This check does not wait, so that no work can escape the meter.
    await circle.checkConverged()
    const after = await circle.readProtocols()
    idle.push(...(await sample(circle, idleSamples)))
    if (loops.every(({ diskBytes }) => diskBytes === 0)) throw new Error('The temporary folder is not on a disk. Set TMPDIR.')
    const perFigure = get => Object.fromEntries(['bytes', 'diskBytes', 'cpuMs'].map(name => [name, get(name)]))
    // The median ignores rare periodic work, which would otherwise be subtracted from every loop.
    const idlePerSecond = perFigure(name => median(idle.map(used => used[name] / used.seconds)))
    const samples = perFigure(name => loops.map(used => used[name] - idlePerSecond[name] * used.seconds))
    const protocols = Object.entries(after).map(([name, sent]) => [name, (sent - (before[name] ?? 0)) / options.loops])
    const bytesByProtocol = Object.fromEntries(protocols.filter(([, bytes]) => bytes > 0))
    return { ...perFigure(name => sum(samples[name]) / options.loops), idlePerSecond, bytesByProtocol, samples }
  },

  async counts(circle) {
    const [member, others] = [circle.peers.at(-1), circle.peers.slice(0, -1)]
    const countDeliveries = () => Promise.all(others.map(other => circle.countDeliveries(other)))
    const before = await countDeliveries()
    await circle.runLoops([member], loopsPerDay)
    await circle.settle()
    const { bytes, diskBytes } = await measure(circle, () => circle.stopGracefully(member), others)
    const added = (await countDeliveries()).map((count, index) => count - before[index])
    const shown = loopsPerDay * lessonsPerLoop
    if (added.some(count => count < shown || count !== added[0])) throw new Error(`Of ${shown} deliveries, the other members counted ${added.join(', ')}.`)
    await circle.startProcess(member)
    await circle.settle()
    return { bytes, diskBytes }
  },

  async frozen(circle) {
    const [writer, sleeper] = [circle.peers[0], circle.peers.at(-1)]
    // The first pass warms up.
    await measureWrites(circle, writer)
    const awake = await measureWrites(circle, writer)
    sleeper.child.kill('SIGSTOP')
    const frozen = await measureWrites(circle, writer).finally(() => sleeper.child.kill('SIGCONT'))
    await circle.settle()
    return { awake, frozen }
  },
}
