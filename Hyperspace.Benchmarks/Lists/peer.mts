import { type ChildProcess, execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { closeSync, openSync, readFileSync, readdirSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { createInterface } from 'node:readline'
import { setTimeout as delay } from 'node:timers/promises'
import { promisify } from 'node:util'

export type Params = Record<string, unknown>

interface Message {
  id?: number
  method?: string
  params: Params
  result?: unknown
  error?: { message: string }
}

const idleWindowMs = 2000
const sampleMs = 250
const maxIdleCpuMs = 20
const maxBusyMs = 600_000

/** Returns the CPU time of a process, or of its children that have exited, in milliseconds. */
export function getCpuMs(id: number, ofChildren = false): number {
  const fields = readFileSync(`/proc/${id}/stat`, 'utf8').split(') ')[1].split(' ').map(Number)
  return 10 * (ofChildren ? fields[13] + fields[14] : fields[11] + fields[12])
}

/** A peer's process on loopback, with a WebSocket to its API. */
export class Peer {
  /** The handlers of the peer's notifications, by method. */
  readonly handlers = new Map<string, (params: Params) => Promise<unknown>>()
  readonly data: string
  readonly #program: string
  readonly #pending = new Map<number, PromiseWithResolvers<unknown>>()
  #child?: ChildProcess
  #socket?: WebSocket
  #lastId = 0

  constructor(program: string, data: string) {
    this.#program = program
    this.data = data
  }

  get cpuMs(): number {
    return getCpuMs(this.#child!.pid!)
  }

  /** Returns the CPU time of each thread in milliseconds, at a finer resolution than `cpuMs`. The JIT compiler's thread is left out. */
  getThreadTimes(): Map<string, number> {
    const folder = `/proc/${this.#child!.pid}/task`
    const times = new Map<string, number>()
    for (const id of readdirSync(folder)) {
      try {
        const read = (name: string): string => readFileSync(join(folder, id, name), 'utf8')
        if (!read('comm').includes('Tiered')) times.set(id, Number(read('schedstat').split(' ')[0]) / 1e6)
      } catch (error) {
        // The thread has ended meanwhile.
        if (!['ENOENT', 'ESRCH'].includes((error as NodeJS.ErrnoException).code!)) throw error
      }
    }

    return times
  }

  get #env(): NodeJS.ProcessEnv {
    return { ...process.env, HOME: dirname(this.data), HYPERSPACE_DATA: this.data, HYPERSPACE_NETWORK: 'off', HYPERSPACE_APPROVE: '1' }
  }

  async start(embedder: string): Promise<void> {
    const args = ['start', '--json', '--api-port', '0', '--listen', '/ip4/127.0.0.1/tcp/0', '--embedder', embedder]
    const log = openSync(`${this.data}.log`, 'a')
    const child = spawn(this.#program, args, { cwd: dirname(this.data), env: this.#env, stdio: ['ignore', 'pipe', log] })
    closeSync(log)
    this.#child = child
    const [line] = await Promise.race([once(createInterface(child.stdout!), 'line'), once(child, 'exit')])
    if (!String(line).includes('"ready"')) throw new Error(`The peer in ${this.data} failed to start: ${line}`)
    const [url, token] = ['api-url', 'api-token'].map(name => readFileSync(join(this.data, name), 'utf8').trim())
    this.#socket = new WebSocket(new URL('/ws', url), { headers: { authorization: `Bearer ${token}` } } as unknown as string[])
    this.#socket.addEventListener('message', event => this.#receive(JSON.parse(event.data as string) as Message))
    this.#socket.addEventListener('close', () => this.#pending.forEach(call => call.reject(new Error(`The peer in ${this.data} has disconnected.`))))
    await once(this.#socket, 'open')
  }

  async stop(): Promise<void> {
    this.#socket?.close()
    if (this.#child?.kill('SIGTERM')) await once(this.#child, 'exit')
  }

  call<T = Params>(method: string, params: Params = {}): Promise<T> {
    const call = Promise.withResolvers<unknown>()
    this.#pending.set(++this.#lastId, call)
    this.#socket!.send(JSON.stringify({ jsonrpc: '2.0', id: this.#lastId, method, params }))
    return call.promise.catch((error: Error) => Promise.reject(new Error(`${method}: ${error.message}`))) as Promise<T>
  }

  /** Runs a command, and returns its output. */
  async run(...args: string[]): Promise<string> {
    return (await promisify(execFile)(this.#program, args, { cwd: dirname(this.data), env: this.#env, maxBuffer: 1 << 29 })).stdout
  }

  /** Waits for at least some milliseconds, and until the peer uses almost no CPU time. Returns for how many milliseconds it was busy. */
  async waitUntilIdle(minMs = 0): Promise<number> {
    const began = performance.now()
    let busyMs = 0
    let idleMs = 0
    while (idleMs < idleWindowMs || performance.now() - began < minMs) {
      if (busyMs > maxBusyMs) throw new Error(`The peer in ${this.data} is still busy after ${maxBusyMs / 1000} s.`)
      const before = this.cpuMs
      await delay(sampleMs)
      const isBusy = this.cpuMs - before > maxIdleCpuMs
      busyMs += isBusy ? sampleMs : 0
      idleMs = isBusy ? 0 : idleMs + sampleMs
    }

    return busyMs
  }

  #receive({ id, method, params, result, error }: Message): void {
    if (method) return void this.handlers.get(method)?.(params)
    const call = this.#pending.get(id!)
    this.#pending.delete(id!)
    if (error) call?.reject(new Error(error.message))
    else call?.resolve(result)
  }
}
