import { execFileSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { join } from 'node:path'
import { Testbed, kill, until } from '../Jobs/testbed.mjs'
import { host, sum, untilPasses, untilQuiet } from './meter.mjs'

const name = 'team'
const taskTypes = ['code-review', 'support', 'migration', 'research']
const lessonCount = 100
export const lessonsPerLoop = 15
const concurrentWrites = 16
const stopSeconds = 60
const selectRecords = `import json, sqlite3, sys
print(json.dumps(sqlite3.connect(sys.argv[1]).execute("SELECT hex(id), author, length(bytes) FROM records WHERE circle != ''").fetchall()))`

export const times = (count, create) => Array.from({ length: count }, (_, index) => create(index))

/** Returns a sentence of invented words, which depends only on the seed. */
function createText(seed, words) {
  const bytes = createHash('shake256', { outputLength: 3 * words }).update(seed).digest()
  const syllable = byte => 'bdfgklmnprstvz'[byte % 14] + 'aeiou'[byte % 5]
  return `${times(words, index => [...bytes.subarray(3 * index, 3 * index + 3)].map(syllable).join('')).join(' ')}.`
}

/** A circle of real peers, and the writes that all of its members must receive. */
export class Circle extends Testbed {
  #written = { runs: 0, lessons: 0, notes: 0 }

  /** The members whose process is running. */
  get online() {
    return this.peers.filter(({ child }) => child.exitCode === null && child.signalCode === null)
  }

  /** Starts a member that listens on IPv6, for the meter. */
  async startProcess(peer) {
    const args = ['start', '--data', peer.data, '--api-port', '0', '--listen', `/ip6/${host}/tcp/${peer.port}`, '--embedder', 'none']
    peer.child = await this.spawn(peer.name, this.options.program, args)
    peer.id = (await until(`${peer.name} to start`, () => peer.api.node.info({}, { signal: AbortSignal.timeout(500) }))).peerId
  }

  async stopGracefully(member) {
    const timer = setTimeout(() => member.child.kill('SIGKILL'), 1000 * stopSeconds)
    await kill(member.child, 'SIGTERM')
    clearTimeout(timer)
    if (member.child.signalCode) throw new Error(`${member.name} did not stop gracefully within ${stopSeconds} s.`)
  }

  /** Writes the history at the admin, and then admits the other members, which is faster than pushing each record. */
  async create() {
    const admin = await this.startPeer('member0')
    await admin.api.circle.create({ name })
    for (let index = 0; index < lessonCount; index++) await this.addLesson(admin)
    await this.recordRuns([admin], this.options.records - lessonCount)
    for (let index = 1; index < this.options.members; index++) {
      const { api } = await this.startPeer(`member${index}`)
      await api.circle.join({ ticket: (await this.invite()).ticket })
    }
    await this.settle()
  }

  invite() {
    return this.peers[0].api.circle.invite({ name })
  }

  addLesson({ api }) {
    const index = this.#written.lessons++
    return api.lessons.add({ taskType: taskTypes[index % taskTypes.length], text: `Check ${createText(`lesson ${index}`, 14)}`, audience: name })
  }

  storeNote({ api }) {
    return api.memory.store({ content: createText(`note ${this.#written.notes++}`, 100), audience: name })
  }

  /** Returns the next run, whose signed record has about 1 kB. Runs of one task type have similar inputs, so that they serve as examples. */
  #createRun() {
    const index = this.#written.runs++
    const text = (part, words) => createText(`${part} ${index}`, words)
    const taskType = taskTypes[index % taskTypes.length]
    const steps = times(2, step => ({ name: `step${step}`, thought: text(`thought ${step}`, 20), input: text(`step ${step}`, 10) }))
    return { taskType, input: `${createText(taskType, 10)} ${text('input', 2)}`, steps, output: text('output', 25), reward: 1, audience: name }
  }

  recordRun({ api }) {
    return api.selfImproving.recordTrajectory(this.#createRun())
  }

  async recordRuns(members, count) {
    let next = 0
    const write = async () => {
      while (next < count) await this.recordRun(members[next++ % members.length])
    }
    await Promise.all(times(concurrentWrites, write))
  }

  /** Requests lessons and records one run. */
  async loop({ api }) {
    const run = this.#createRun()
    const { contextId, bullets, exemplars } = await api.learning.context({ taskType: run.taskType, input: run.input, limit: lessonsPerLoop })
    if (bullets.length !== lessonsPerLoop) throw new Error(`learning.context returned ${bullets.length} lessons instead of ${lessonsPerLoop}.`)
    if (exemplars.length === 0) throw new Error('learning.context returned no examples.')
    await api.selfImproving.recordTrajectory({ ...run, contextId })
  }

  async runLoops(members, count) {
    for (const member of members) for (let index = 0; index < count; index++) await this.loop(member)
  }

  /** Throws unless the online members are connected, and have the same records, which include all writes. Returns the number of records. */
  async checkConverged() {
    const { online } = this
    const read = async ({ api }) => ({
      records: (await api.circle.list())[0].records,
      lessons: (await api.lessons.list({ limit: 1 })).total,
      tickets: (await api.circle.tickets({ name })).length,
      connected: (await api.circle.members({ name })).filter(({ status }) => status === 'online').length,
    })
    const states = await Promise.all(online.map(read))
    const expected = { ...states[0], lessons: this.#written.lessons, connected: online.length - 1 }
    const minRecords = sum(Object.values(this.#written))
    if (expected.records >= minRecords && states.every(state => JSON.stringify(state) === JSON.stringify(expected))) return expected.records
    throw new Error(`The members have not converged after ${JSON.stringify(this.#written)}: ${JSON.stringify(states)}`)
  }

  /** Waits until the members have converged and are quiet. */
  async settle() {
    await untilPasses(() => this.checkConverged())
    await untilQuiet(this.online)
    await this.checkConverged()
  }

  /** Returns the number of deliveries of all lessons, as a member knows it. */
  async countDeliveries({ api }) {
    return sum((await api.lessons.list({ limit: 1000 })).lessons.map(({ evidence }) => evidence?.shown ?? 0))
  }

  /** Returns the bytes that the members have sent in each protocol, by their own estimate. */
  async readProtocols() {
    const totals = {}
    for (const { api } of this.online) {
      for (const { protocol, sent } of (await api.node.info()).traffic.protocols) totals[protocol] = (totals[protocol] ?? 0) + sent
    }
    return totals
  }

  /** Returns the ID, the author's index and the size of each record at a member. */
  readRecords({ data }) {
    const rows = JSON.parse(execFileSync('python3', ['-c', selectRecords, join(data, 'records.db')], { maxBuffer: Infinity }))
    return rows.map(([id, author, size]) => ({ id, author: this.peers.findIndex(peer => peer.id === author), size }))
  }
}
