import { execFile, spawn } from 'node:child_process'
import { once, setMaxListeners } from 'node:events'
import { chmodSync, chownSync, closeSync, existsSync, mkdirSync, mkdtempSync, openSync, readFileSync, readdirSync, rmSync } from 'node:fs'
import { connect, createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'

const setupSeconds = 300
const ledgerSeconds = 15
const nobody = 65_534

/** Returns a monotonic time in seconds. */
export const now = () => performance.now() / 1000

/** Polls until a function returns a truthy value, and returns that value. */
export async function until(what, read) {
  let lastError
  for (const end = now() + setupSeconds; now() < end; await delay(100)) {
    const value = await read().catch(error => void (lastError = error))
    if (value) return value
  }
  throw new Error(`Timed out waiting for ${what}. ${lastError?.message ?? ''}`)
}

/** Sends a signal to a child process, and waits for its exit. */
export async function kill(child, signal = 'SIGKILL') {
  if (child.kill(signal)) await once(child, 'exit')
}

/** Returns the CPU time that a peer has used, in milliseconds. */
export function cpuMs({ child }) {
  const fields = readFileSync(`/proc/${child.pid}/stat`, 'utf8').split(') ')[1].split(' ')
  return 10 * (Number(fields[11]) + Number(fields[12]))
}

export async function freePort() {
  const server = createServer().listen(0, '127.0.0.1')
  await once(server, 'listening')
  const { port } = server.address()
  await once(server.close(), 'close')
  return port
}

/** The processes of one scenario, on loopback and in a temporary folder. */
export class Testbed {
  /** The peers whose ledgers are compared. */
  peers = []
  #folder = mkdtempSync(join(tmpdir(), 'jobs-'))
  #cleanups = []
  #options
  #signal

  constructor(options) {
    this.#options = options
  }

  /** The command's options. A scenario may change `program` for the peers that start later. */
  get options() {
    return this.#options
  }

  get folder() {
    return this.#folder
  }

  /** Aborted at the cutoff, which counts from the first use. */
  get signal() {
    this.#signal ??= AbortSignal.timeout(Math.ceil(1000 * this.#options.cutoff))
    setMaxListeners(0, this.#signal)
    return this.#signal
  }

  /** Registers a function for `stop`, which calls the last one first. */
  defer(cleanup) {
    this.#cleanups.unshift(cleanup)
  }

  async spawn(name, command, args, { env, ipc, stopSignal, ...options } = {}) {
    const log = openSync(join(this.#folder, `${name}.log`), 'a')
    const child = spawn(command, args, { ...this.#context(env), stdio: ['ignore', log, log, ...(ipc ? ['ipc'] : [])], ...options })
    closeSync(log)
    await once(child, 'spawn')
    this.defer(() => kill(child, stopSignal))
    return child
  }

  async startPeer(name, env, extra) {
    const { Hyperspace } = await import(this.#options.sdk)
    const data = join(this.#folder, name)
    const peer = { name, data, env, ...extra, port: await freePort(), api: new Hyperspace({ data, autostart: false }) }
    await this.startProcess(peer)
    this.peers.push(peer)
    return peer
  }

  /** Starts a peer's process, also after it was killed. A peer can have further `args`, and a `gid`. */
  async startProcess(peer) {
    const args = ['start', '--data', peer.data, '--api-port', '0', '--listen', `/ip4/127.0.0.1/tcp/${peer.port}`, ...(peer.args ?? [])]
    peer.child = await this.spawn(peer.name, this.#options.program, args, { env: peer.env, gid: peer.gid })
    peer.id = (await until(`${peer.name} to start`, () => peer.api.node.info({}, { signal: AbortSignal.timeout(500) }))).peerId
  }

  /** Runs a command for a peer, as its owner at a terminal would. */
  command({ data }, ...args) {
    return this.#run(this.#options.program, [...args, '--data', data], { env: { HYPERSPACE_APPROVE: '1' } })
  }

  /** Starts a peer of several processes on a new PostgreSQL server. Each argument holds the options of one process. */
  async startCluster(first = {}, ...others) {
    const database = await this.startPostgres()
    const env = { HYPERSPACE_DATABASE: database.url, HYPERSPACE_CLUSTER: 'jobs' }
    const leader = await this.startPeer('leader', env, first)
    await this.#run(this.#options.program, ['cluster', 'export', 'keys', '--data', leader.data], { env: { ...env, HYPERSPACE_APPROVE: '1' } })
    const startFollower = async (options, index) => {
      const name = `follower${index || ''}`
      await this.#run(this.#options.program, ['cluster', 'import', 'keys', '--data', join(this.#folder, name)], { env })
      return this.startPeer(name, env, options)
    }
    const followers = await Promise.all((others.length > 0 ? others : [{}]).map(startFollower))
    await until('the followers to join', async () => (await leader.api.node.processes()).filter(({ state }) => state === 'member').length === followers.length)
    this.peers = this.peers.filter(peer => ![leader, ...followers.slice(1)].includes(peer))
    return { leader, follower: followers[0], followers, database }
  }

  /** Starts `service.mjs` for a peer, and returns its process. */
  async startService(peer, options) {
    const settings = JSON.stringify({ sdk: this.#options.sdk, data: peer.data, label: peer.name, ...options })
    const script = fileURLToPath(new URL('service.mjs', import.meta.url))
    const child = await this.spawn(`${peer.name}-service`, process.execPath, [script, settings], { ipc: true })
    await once(child, 'message', { signal: AbortSignal.timeout(1000 * setupSeconds) })
    await until(`the offer of ${peer.name}`, async () => JSON.stringify(await peer.api.tool.list()).match(`${peer.id}/[^"]*convert`))
    return child
  }

  /** Returns a port that forwards to another port, and delays each direction by half of the round trip. */
  async startDelayProxy(port, roundTripMs) {
    const forward = (from, to) => {
      from.on('data', bytes => setTimeout(() => to.write(bytes), roundTripMs / 2))
      from.on('close', () => setTimeout(() => to.end(), roundTripMs / 2))
      from.on('error', () => to.destroy())
    }
    const server = createServer({ noDelay: true }, inbound => {
      const outbound = connect({ port, host: '127.0.0.1', noDelay: true })
      forward(inbound, outbound)
      forward(outbound, inbound)
    })
    await once(server.listen(0, '127.0.0.1'), 'listening')
    this.defer(() => server.close())
    return server.address().port
  }

  /** Checks that every two peers record the same debt. Ledgers follow their channels with a delay. */
  async compareLedgers() {
    if (this.peers.length === 0) return undefined
    const position = async (peer, other) => Number((await peer.api.ledger.balances({ prefix: `peer:${other.id}` })).balances[0]?.balance ?? 0)
    const pairs = this.peers.flatMap((peer, index) => this.peers.slice(0, index).map(other => [peer, other]))
    for (const end = now() + ledgerSeconds; ; await delay(1000)) {
      const positions = await Promise.all(pairs.map(([a, b]) => Promise.all([position(a, b), position(b, a)])))
      const total = sign => Number(positions.flat().reduce((sum, amount) => sum + Math.max(0, sign * amount), 0).toFixed(6))
      const agree = positions.every(([a, b]) => a === -b)
      if (agree || now() > end) return { agree, owed: total(-1), claimed: total(1) }
    }
  }

  async stop() {
    while (this.#cleanups.length > 0) await this.#cleanups.shift()()
    if (this.#options.keep) console.error(`Logs: ${this.#folder}`)
    else rmSync(this.#folder, { recursive: true, force: true, maxRetries: 3 })
  }

  // The user's own settings must not reach the peers.
  #context(env) {
    const inherited = Object.entries(process.env).filter(([name]) => !name.startsWith('HYPERSPACE_') || name === 'HYPERSPACE_LOG')
    return { cwd: this.#folder, env: { ...Object.fromEntries(inherited), HOME: this.#folder, HYPERSPACE_NETWORK: 'off', ...env } }
  }

  #run(command, args, { env, ...options } = {}) {
    return promisify(execFile)(command, args, { ...this.#context(env), ...options })
  }

  /** Starts a new PostgreSQL server with additional arguments. */
  async startPostgres(...args) {
    const debian = '/usr/lib/postgresql'
    const programs = existsSync(debian) ? join(debian, readdirSync(debian).at(-1), 'bin') : ''
    const [data, port] = [join(this.#folder, 'postgres'), `${await freePort()}`]
    mkdirSync(data, { recursive: true })
    // PostgreSQL refuses to run as root.
    const user = process.getuid() === 0 ? { uid: nobody, gid: nobody } : {}
    if (user.uid) {
      chmodSync(this.#folder, 0o711)
      chownSync(data, nobody, nobody)
    }
    await this.#run(join(programs, 'initdb'), ['-D', data, '-U', 'jobs', '-E', 'UTF8', '--auth', 'trust', '--no-sync'], user)
    const url = `postgres://jobs@127.0.0.1:${port}/postgres`
    let server
    const start = async () => {
      server = await this.spawn('postgres', join(programs, 'postgres'), ['-D', data, '-h', '127.0.0.1', '-p', port, '-k', data, ...args], { ...user, stopSignal: 'SIGQUIT' })
      await until('PostgreSQL to start', () => this.#run(join(programs, 'pg_isready'), ['-h', '127.0.0.1', '-p', port]))
    }
    await start()
    return { url, start, kill: () => kill(server, 'SIGQUIT'), checkpoint: () => this.#run(join(programs, 'psql'), [url, '-c', 'CHECKPOINT']) }
  }
}
