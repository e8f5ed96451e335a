import { inspect } from '#node'
import type { AssignedTask, HandlerFault, ToolOffer, WorkerRun } from './api.js'
import { type Connection, type Message, delay } from './connection.js'
import { HyperspaceError, TaskError } from './errors.js'
import { stringifyJson } from './json.js'
import { runOnBehalfOf } from './on-behalf-of.js'
import { RunningTask, runHandler } from './running-task.js'
import { uploadAll, withLinks } from './stored-files.js'

const reconnectDelayMs = 250
const defaultDrainMs = 25_000
const maxDrainMs = 600_000
const drainMarginMs = 2000
const maxErrorLength = 2000
const maxTypeLength = 200
const maxStackLength = 16_000
const maxUnsentResults = 100
// The peer closes the connection on a larger request, which would look like an outage.
const maxResultBytes = 4 * 1024 * 1024 - 1024
const finalCodes = ['UNAUTHORIZED', 'OPERATION_DENIED', 'INVALID_PARAMS', 'CONFLICT']

/** An offered function or a worker. It shares the work with other clients' offers of its name, and reconnects if the peer restarts. `await using` closes it. */
export interface Offer extends AsyncDisposable {
  /** The tool ID, in the form PEER/NAME. */
  readonly id: string
  /** A description of who can use the offer, and of how to publish it. */
  readonly access: string
  /** Resolves when the offer is closed. Rejects if the peer ends it, as after its token is revoked. */
  readonly closed: Promise<void>
  /**
   * Stops accepting work, and lets running work finish within `timeoutMs` (default: 25 seconds; at most ten minutes). After that, calls are refunded,
   * and tasks go to another worker. The peer withdraws the tool unless another offer serves it.
   */
  close(options?: { timeoutMs?: number }): Promise<void>
}

/** The request that starts an offer, and the function that receives the parameters of each assignment. */
export interface Service {
  method: 'tool.serve' | 'recursive.serve'
  params: object
  /** The subject of a logged error, such as "Tool add". */
  label: string
  run(assigned: never, signal: AbortSignal): unknown
}

/** A running call or task. Its result is retained until the peer acknowledges it. */
interface Work {
  readonly id: string
  readonly stop: AbortController
  result?: { output: unknown; runs?: WorkerRun[] } | { error: string; rejected?: true; exception?: HandlerFault }
  /** The upload of the result's files, which a second delivery joins. */
  upload?: Promise<unknown>
  /** Whether the result waits for the peer to deliver its task again. */
  isParked?: boolean
  /** Whether the connection that delivered the task was lost. The peer then delivers it again, possibly just after it has acknowledged the result. */
  expectsDelivery?: boolean
}

/** Serves the calls of one tool, or the tasks of one type, over a connection to the peer. */
export class Server implements Offer {
  id = ''
  access = ''
  readonly closed: Promise<void>
  /** Resolves when the peer has first accepted the offer. */
  readonly started: Promise<void>
  readonly #connection: Connection
  readonly #service: Service
  readonly #servesCalls: boolean
  readonly #running = new Map<string, Work>()
  readonly #stop = new AbortController()
  readonly #ended: Promise<void>
  #onStarted!: () => void
  #connectionId: string | null | undefined
  #lostConnectionId: string | undefined

  constructor(connection: Connection, service: Service, onEnded: () => void) {
    this.#connection = connection
    this.#service = service
    this.#servesCalls = service.method === 'tool.serve'
    const registered = new Promise<void>(resolve => (this.#onStarted = resolve))
    this.#ended = this.#serve().finally(onEnded)
    this.started = Promise.race([registered, this.#ended])
    this.closed = registered.then(() => this.#ended)
  }

  close = ({ timeoutMs = defaultDrainMs } = {}): Promise<void> => this.#drain(Math.min(Math.max(Math.ceil(timeoutMs), 0), maxDrainMs));

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  async #drain(timeoutMs: number): Promise<void> {
    const timer = setTimeout(() => this.#stop.abort(), timeoutMs + drainMarginMs)
    const { signal } = this.#stop
    // The connection can change during a drain, as when a cluster restarts at the same time.
    while (!signal.aborted && (this.#connectionId || [...this.#running.values()].some(work => !work.isParked))) {
      const connectionId = this.#connectionId
      const [drain] = await Promise.allSettled([connectionId && this.#connection.call('tool.drain', { connectionId, timeoutMs }, { signal, connectTimeoutMs: 0 })])
      if (connectionId && drain.status === 'fulfilled' && connectionId === this.#connectionId) break
      await Promise.allSettled([delay(reconnectDelayMs, signal)])
    }
    clearTimeout(timer)
    this.#stop.abort()
    await Promise.allSettled([this.#ended])
  }

  async #serve(): Promise<void> {
    const { signal } = this.#stop
    try {
      for (await this.#listen(); ; await this.#listen()) await delay(reconnectDelayMs, signal)
    } catch (error) {
      if (!signal.aborted || !this.id) throw error
    } finally {
      this.#stop.abort()
      this.#dropAll()
    }
  }

  async #listen(): Promise<void> {
    const { method, params } = this.#service
    const resumed = this.#servesCalls && this.id ? { ...params, resumes: this.#lostConnectionId, running: [...this.#running.keys()] } : params
    const options = { signal: this.#stop.signal, ...(this.id ? { connectTimeoutMs: 0 } : {}) }
    try {
      for await (const message of this.#connection.messages(method, resumed, options)) this.#handle(message)
    } catch (error) {
      if (!this.id || !(error instanceof HyperspaceError) || finalCodes.includes(error.code)) throw error
    } finally {
      this.#lostConnectionId = this.#connectionId ?? this.#lostConnectionId
      this.#connectionId = undefined
      for (const work of this.#running.values()) work.expectsDelivery = !this.#servesCalls
    }
  }

  #handle({ method, params, result }: Message): void {
    const id = Object(params).callId ?? Object(params).taskId
    if (method === 'tool.request' || method === 'recursive.task') this.#accept(id, params)
    else if (method === 'tool.cancelled' || method === 'recursive.cancelled') this.#drop(id)
    else if (!method) {
      const offer = result as ToolOffer
      this.id = offer.toolId
      this.access = offer.access
      this.#connectionId = offer.connectionId
      this.#onStarted()
    }
  }

  #accept(id: string, assigned: unknown): void {
    const known = this.#running.get(id)
    if (known) known.expectsDelivery = false
    if (known?.result) void this.#send(known)
    if (known) return
    const work: Work = { id, stop: new AbortController() }
    this.#running.set(id, work)
    void this.#run(assigned, work)
  }

  async #run(assigned: unknown, work: Work): Promise<void> {
    const { signal } = work.stop
    const task = this.#servesCalls ? undefined : new RunningTask(this.#connection, assigned as AssignedTask)
    try {
      const output = (await runHandler(task, () => runOnBehalfOf(assigned as AssignedTask, () => this.#service.run(assigned as never, signal)))) ?? null
      work.result = { output: withLinks(output), ...(task?.runs.length ? { runs: task.runs } : {}) }
    } catch (error) {
      if (!(error instanceof TaskError) && !signal.aborted) console.error(`${this.#service.label} failed (${work.id}):`, toLoggable(error))
      // The error's message can quote the input.
      if (error instanceof TaskError) console.warn(`The handler of ${this.id} rejected the input of ${work.id}. The caller has the reason.`)
      if (error instanceof TaskError) work.result = { ...failureOf(error), rejected: true }
      else work.result = { error: `The ${this.#servesCalls ? 'function' : 'worker'} failed with an unexpected error.`, exception: faultOf(error) }
    }
    if (!signal.aborted) await this.#send(work)
  }

  /** Sends a result. A restarted peer expects a task's result only after it has delivered the task again. */
  async #send(work: Work): Promise<void> {
    const { id, result } = work
    const options = { signal: work.stop.signal, connectTimeoutMs: Infinity }
    work.isParked = false
    const hasFailed = !result || 'error' in result
    try {
      if (!hasFailed) result.output = await (work.upload ??= Promise.resolve(uploadAll(this.#connection, result.output, options)))
      if (new Blob([stringifyJson(result ?? {})]).size > maxResultBytes) throw new RangeError('TOO_LARGE: The result exceeds about 4 MB.')
      if (this.#servesCalls) await this.#connection.call('tool.respond', { callId: id, ...result }, options)
      else await this.#connection.call(hasFailed ? 'recursive.fail' : 'recursive.complete', { taskId: id, ...result }, options)
      if (work.expectsDelivery) this.#park(work)
      else this.#running.delete(id)
    } catch (error) {
      if (work.stop.signal.aborted) return
      const code = error instanceof HyperspaceError ? error.code : ''
      if (code === 'TIMEOUT') return this.#send(work)
      if (!hasFailed && code !== 'NOT_FOUND') {
        // The output is not valid JSON or is too large.
        work.result = failureOf(code === 'TOO_LARGE' ? `${code}: ${(error as HyperspaceError).advice}` : error)
        // The error of a stream names a local path.
        if (Object(error).syscall) work.result = { error: 'A file of the result could not be read.', exception: faultOf(error) }
        return this.#send(work)
      }
      if (this.#servesCalls) this.#running.delete(id)
      else this.#park(work)
    }
  }

  #park(work: Work): void {
    work.isParked = true
    const unsent = [...this.#running.values()].filter(other => other.isParked)
    if (unsent.length > maxUnsentResults) this.#running.delete(unsent[0]!.id)
  }

  #drop(id: string): void {
    this.#running.get(id)?.stop.abort()
    this.#running.delete(id)
  }

  #dropAll(): void {
    for (const id of this.#running.keys()) this.#drop(id)
  }
}

/** Returns an error, or its escaped text if it has control characters. An error can quote a caller's input, which must not control a terminal. */
function toLoggable(error: unknown): unknown {
  const text = typeof error === 'string' ? error : inspect(error)
  const escaped = text.replace(/(?![\t\n]|\r\n)\p{Cc}/gu, control => `\\x${control.charCodeAt(0).toString(16).padStart(2, '0')}`)
  return escaped === text ? error : escaped
}

/** Describes an exception for the peer, which decides who may read it. */
function faultOf(error: unknown): HandlerFault {
  // Encoding replaces half of a surrogate pair, which the peer would reject.
  const truncate = (text: unknown, length: number) => new TextDecoder().decode(new TextEncoder().encode(String(text).slice(0, length)))
  const { name, message } = error instanceof Error ? error : { name: typeof error, message: inspect(error) }
  return { type: truncate(name, maxTypeLength), message: truncate(message, maxErrorLength), stack: truncate(Object(error).stack ?? '', maxStackLength) }
}

function failureOf(error: unknown): { error: string } {
  const reason = error instanceof HyperspaceError ? error.advice : error instanceof Error ? error.message || error.name : String(error)
  return { error: (reason.length > maxErrorLength ? `${reason.slice(0, maxErrorLength)} [truncated]` : reason) || 'The work failed without an error message.' }
}
