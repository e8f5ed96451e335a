import { type ChildProcess, spawn } from 'node:child_process'
import { closeSync, mkdirSync, openSync } from 'node:fs'
import { readFile } from 'node:fs/promises'
import { homedir } from 'node:os'
import { join, relative, sep } from 'node:path'
import { createInterface } from 'node:readline'
import { setTimeout as delay } from 'node:timers/promises'
import { HyperspaceError } from './errors.js'
import { NoAddressError, type PeerOptions } from './transport.js'

/** The URL and token of a peer's API. */
export interface Endpoint {
  readonly url: string
  readonly token: string
  /** The directory with the peer's socket, unless the URL was specified. */
  readonly data: string | undefined
}

const startTimeoutMs = 60_000

/** Returns the default folder for tool calls, or undefined if the working directory contains the home directory or the peer may be remote. */
export function folderOf(options: PeerOptions): string | undefined {
  if (options.folder !== undefined || options.url) return options.folder
  return relative(process.cwd(), homedir()).split(sep)[0] === '..' ? process.cwd() : undefined
}

// The exit code of `hyperspace start` when another peer is using the data directory.
const alreadyRunningExitCode = 3

/** Locates the local peer through its data directory, and starts it if `autostart` is set. */
export class LocalPeer {
  readonly #options: PeerOptions
  readonly #data: string
  readonly #isAlive: (endpoint: Endpoint) => Promise<boolean>
  #found: Promise<Endpoint> | undefined
  #child: ChildProcess | undefined

  constructor(options: PeerOptions, isAlive: (endpoint: Endpoint) => Promise<boolean>) {
    this.#options = options
    this.#data = options.data ?? (process.env.HYPERSPACE_DATA || join(homedir(), '.hyperspace'))
    this.#isAlive = isAlive
  }

  /** Returns the peer's endpoint. The result is cached, and concurrent callers share one lookup. */
  find(): Promise<Endpoint> {
    const found = (this.#found ??= this.#find())
    found.catch(() => this.forget(found))
    return found
  }

  /** Clears the cached endpoint, because the peer may have restarted on another port. */
  forget(found = this.#found): void {
    if (this.#found === found) this.#found = undefined
  }

  /** Stops the peer if this client started it. */
  async close(): Promise<void> {
    const child = this.#child
    this.#child = undefined
    if (!child || child.exitCode !== null || child.signalCode !== null) return
    const exited = new Promise(resolve => child.once('exit', resolve))
    child.ref()
    child.kill('SIGTERM')
    await exited
  }

  async #find(): Promise<Endpoint> {
    const known = await this.#read()
    if (!this.#options.autostart || this.#options.url) {
      if (known) return known
      if (this.#options.url) throw new HyperspaceError('NO_PEER', `No API token for the peer at ${this.#options.url}. Pass 'token', or set 'data' to the peer's data directory.`)
      throw new NoAddressError('NO_PEER', `No peer is running in ${this.#data}. Run 'hyperspace start', or use new Hyperspace({ autostart: true }).`)
    }
    return known && (await this.#isAlive(known)) ? known : this.#start(known !== undefined)
  }

  async #read(): Promise<Endpoint | undefined> {
    const url = this.#options.url ?? (await this.#file('api-url'))
    const token = this.#options.token ?? (await this.#file('api-token'))
    return url && token ? { url, token, data: this.#options.url ? undefined : this.#data } : undefined
  }

  async #file(name: string): Promise<string | undefined> {
    try {
      return (await readFile(join(this.#data, name), 'utf8')).trim()
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === 'ENOENT') return undefined
      throw new HyperspaceError('NO_PEER', `Cannot read the peer's connection file ${join(this.#data, name)}: ${(error as Error).message}`, { cause: error })
    }
  }

  async #start(hadAddress: boolean): Promise<Endpoint> {
    const { autostart, command = 'hyperspace' } = this.#options
    const [program = 'hyperspace', ...first] = typeof command === 'string' ? [command] : command
    mkdirSync(this.#data, { recursive: true, mode: 0o700 })
    const log = openSync(join(this.#data, 'start.log'), 'a', 0o600)
    const options = Array.isArray(autostart) ? autostart : []
    const start = ['start', '--autostart', '--json', '--data', this.#data]
    const child = spawn(program, [...first, ...start, ...options], { detached: true, stdio: ['ignore', 'pipe', log] })
    closeSync(log)

    // The peer outlives this process unless close() stops it.
    child.unref()
    const exited = new Promise<number | null>(resolve => child.once('exit', resolve))
    const line = await this.#firstLine(child, program)
    const status = line?.startsWith('{') ? (JSON.parse(line) as { event?: string; error?: { message: string } }) : undefined
    if (status?.event === 'ready') this.#child = child
    else if ((await exited) !== alreadyRunningExitCode) {
      throw new HyperspaceError('NO_PEER', `'${program} start' failed: ${status?.error?.message ?? `see ${join(this.#data, 'start.log')}.`}`)
    }

    // If another process started a peer concurrently, use that peer.
    for (const end = Date.now() + startTimeoutMs; Date.now() < end; await delay(100)) {
      const endpoint = await this.#read()
      if (endpoint && (await this.#isAlive(endpoint))) return endpoint
      // The other peer was stopping, and has now exited.
      if (!endpoint && hadAddress && status?.event !== 'ready') return this.#start(false)
    }
    throw new HyperspaceError('NO_PEER', `Timed out waiting for the peer in ${this.#data} to respond. See ${join(this.#data, 'start.log')}.`)
  }

  /** Returns the first line of the child's output, which reports readiness or failure, or undefined if there is no output. */
  #firstLine(child: ChildProcess, program: string): Promise<string | undefined> {
    return new Promise((resolve, reject) => {
      child.once('error', error =>
        reject(
          new HyperspaceError(
            'NO_PEER',
            `No peer is running in ${this.#data}, and '${program}' cannot be started (${error.message}). Add 'hyperspace' to the PATH, or pass its path: new Hyperspace({ autostart: true, command: '/path/to/hyperspace' }).`,
            { cause: error },
          ),
        ),
      )
      const lines = createInterface({ input: child.stdout! })
      lines.once('line', line => {
        resolve(line)
        lines.close()
        child.stdout!.destroy()
      })
      lines.once('close', () => resolve(undefined))
    })
  }
}
