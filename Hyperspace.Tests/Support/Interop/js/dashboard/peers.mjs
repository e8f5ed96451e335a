// Real peers for the browser tests. Each runs the built program, with a temporary home, on loopback.
import { execFile } from 'node:child_process'
import { mkdtemp, readFile, rm } from 'node:fs/promises'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { promisify } from 'node:util'
import { call } from './browser.mjs'

const program = process.env.HYPERSPACE_DLL ?? join(import.meta.dirname, '../../../../../Hyperspace.Host/bin/Debug/net11.0/hyperspace.dll')
const pollInterval = 100

/** The time after which a wait counts as a hang. */
export const timeoutMs = Number(process.env.WAIT_MS ?? 120_000)

/** Polls until a function returns a truthy value, and returns that value. */
export async function until(description, poll) {
  for (const end = Date.now() + timeoutMs; Date.now() < end; await setTimeout(pollInterval)) {
    const value = await poll()
    if (value) return value
  }
  throw new Error(`Timed out waiting for ${description}.`)
}

async function findFreePort() {
  await using server = createServer()
  await new Promise(listening => server.listen(0, '127.0.0.1', listening))
  return server.address().port
}

/** A peer that keeps its ports and its data across a restart. */
export class Peer {
  #options
  #token

  static async start(name, ...options) {
    const peer = new Peer()
    const [api, remote, listen] = await Promise.all([findFreePort(), findFreePort(), findFreePort()])
    peer.home = await mkdtemp(join(tmpdir(), 'hyperspace-browser-'))
    peer.url = `http://127.0.0.1:${api}/`
    peer.remoteUrl = `http://127.0.0.1:${remote}/`
    const listeners = ['--api-port', `${api}`, '--listen', `/ip4/127.0.0.1/tcp/${listen}`, '--remote-listen', `127.0.0.1:${remote}`, '--behind-proxy']
    peer.#options = ['--name', name, '--embedder', 'none', ...listeners, ...options]
    await peer.start()
    return peer
  }

  async start() {
    this.id = (await this.json('start', '--detach', ...this.#options)).peerId
    this.#token = await readFile(join(this.home, '.hyperspace/api-token'), 'utf8')
  }

  stop = () => this.run('stop')

  /** Runs a command as a person, in the peer's home. Returns its output, and rejects if it fails. */
  async run(...args) {
    const env = { ...process.env, HOME: this.home, HYPERSPACE_DATA: join(this.home, '.hyperspace'), HYPERSPACE_NETWORK: 'off', HYPERSPACE_APPROVE: '1' }
    // The C# tests turn skills off, because their peers share the user's home.
    delete env.HYPERSPACE_SKILLS_HOME
    const running = promisify(execFile)('dotnet', [program, ...args], { cwd: this.home, env, timeout: timeoutMs })
    running.child.stdin.end()
    return (await running).stdout
  }

  json = async (...args) => JSON.parse(await this.run(...args, '--json'))

  call = (method, params = {}) => call(this.url, this.#token, method, params)

  /** Returns a one-time link to the dashboard. */
  createLink = async () => (await this.call('dashboard.link')).url

  /** Returns a reviewer's link for a task type. */
  async createReviewLink(name, taskType) {
    const { secret } = await this.call('token.create', { name, scope: 'review', taskTypes: [taskType] })
    return `${this.remoteUrl}review#${secret}`
  }

  async dispose() {
    await this.stop()
    await rm(this.home, { recursive: true })
  }
}

/** Starts the admin and a member of the circle "team". */
export async function startTeam(adminName = 'ada', memberName = 'bob') {
  const [admin, member] = await Promise.all([Peer.start(adminName), Peer.start(memberName)])
  await admin.run('circle', 'create', 'team')
  await member.run('circle', 'join', (await admin.json('circle', 'invite', 'team')).ticket)
  return { admin, member, dispose: () => Promise.all([admin.dispose(), member.dispose()]) }
}

/** Records an agent's answer, and returns the run's ID. */
export async function recordRun(peer, taskType, task, answer) {
  const { runId } = await peer.call('agent.step', { taskType, task, run: { calls: [], turns: [{ role: 'user', text: task }], answer } })
  return runId
}

/** Corrects a new run, and answers its reflection and the audit as a model would. Returns the generated lesson. */
export async function generateLesson(peer, taskType, { when, advice }) {
  const runId = await recordRun(peer, taskType, `A customer writes while ${when}.`, 'Thank you for your message.')
  await peer.call('learning.feedback', { runId, by: 'reviewer', reward: false, correction: advice })
  const reflect = async entry => {
    const { id } = await until('a reflection', () => peer.call('learning.beginReflection', { taskType }).then(begun => begun?.id && begun))
    return peer.call('learning.endReflection', { id, answer: JSON.stringify({ lessons: [entry] }) })
  }
  await reflect({ when, do: advice, for: [1] })
  const { lessons } = await reflect({ lesson: 1, finding: 'none' })
  return peer.call('lessons.get', { id: lessons[0].id })
}
