import type { Api, AssignedTask, CallOptions, CancelledTask, RecursiveServeParams } from './api.js'
import { type Connection, delay } from './connection.js'
import { HyperspaceError, TaskError } from './errors.js'
import { blocksOf } from './files.js'

// The peer retains a worker's tasks for one minute after a disconnect.
const reconnectDelayMs = 1000
const maxErrorLength = 2000
const maxUnsentResults = 32
// The peer closes the connection on a larger request, which would look like an outage.
const maxResultBytes = 4 * 1024 * 1024 - 1024

/** A task assigned to this worker. Tool calls and subtasks that use its `sessionId` are paid from the task's earnings. */
export interface Task extends AssignedTask {
  /** Aborted when the task is cancelled or this worker stops serving. */
  readonly signal: AbortSignal
  /** Sends a one-sentence progress update to the caller. Never fails: an update that cannot be delivered is dropped. */
  progress(sentence: string): Promise<void>
  /** Creates a question for the handler to return. The answer arrives as a new task whose `replyTo` is this task's `taskId`. */
  ask(question: string, data?: unknown): object
}

/**
 * A task handler. Returns a string, JSON data, a question, a file, a `URL`, or an array of files and strings. If the handler throws, the task fails and the
 * caller is refunded. The caller receives only the message of a `TaskError`. Other errors are printed locally.
 */
export type DoTask = (task: Task) => unknown

/** Options for `recursive.serve`, such as the price and an abort signal. */
export type ServeOptions = Omit<RecursiveServeParams, 'taskType'> & CallOptions

/** Methods to delegate tasks and to serve tasks for other peers. */
export interface RecursiveApi extends Omit<Api['recursive'], 'serve'> {
  /**
   * Serves tasks of one type for the peers in `audience` (default: any peer),
   * and reconnects if the local peer restarts. Resolves when `signal` is aborted or the client is closed.
   * Unfinished tasks then fail and can be reassigned to other workers.
   */
  serve(taskType: string, work: DoTask, options?: ServeOptions): Promise<void>
}

/** A running task. Its result is retained until the peer acknowledges it. */
interface RunningTask {
  readonly taskId: string
  readonly stop: AbortController
  result?: { output: unknown; blocks?: object[] } | { error: string }
  /** Resolves when the task has finished and its result was sent. */
  run?: Promise<void>
}

/** Serves one task type. */
export class Worker {
  readonly #connection: Connection
  readonly #handler: DoTask
  readonly #running = new Map<string, RunningTask>()

  constructor(connection: Connection, work: DoTask) {
    this.#connection = connection
    this.#handler = work
  }

  /** Serves tasks until the signal is aborted. */
  async serve(serveParams: RecursiveServeParams, signal: AbortSignal): Promise<void> {
    let hasServed = false
    try {
      while (!signal.aborted) {
        try {
          for await (const { method, params } of this.#connection.messages('recursive.serve', serveParams, { signal })) {
            if (method === 'recursive.task') this.#accept(params as AssignedTask)
            else if (method === 'recursive.cancelled') this.#drop((params as CancelledTask).taskId)
            else hasServed = true
          }
        } catch (error) {
          if (!hasServed || !isUnavailable(error)) throw error
        }
        await delay(reconnectDelayMs, signal)
      }
    } catch (error) {
      if (!signal.aborted) throw error
    } finally {
      await Promise.all([...this.#running.values()].map(work => (work.result ? work.run : this.#stop(work))))
    }
  }

  #accept(assigned: AssignedTask): void {
    // The peer redelivers tasks after a reconnect.
    const known = this.#running.get(assigned.taskId)
    if (known) {
      if (known.result) known.run = this.#send(known)
      return
    }
    const work: RunningTask = { taskId: assigned.taskId, stop: new AbortController() }
    this.#running.set(work.taskId, work)
    work.run = this.#run(assigned, work)
  }

  async #run(assigned: AssignedTask, work: RunningTask): Promise<void> {
    const { taskId, stop } = work
    const progress = async (sentence: string) => {
      try {
        await this.#connection.call('recursive.progress', { taskId, progress: sentence }, { signal: stop.signal })
      } catch (error) {
        if (!(error instanceof HyperspaceError) && !stop.signal.aborted) throw error
      }
    }
    const ask = (question: string, data?: unknown) => ({ state: 'input-required', taskId, question, data })
    let result: RunningTask['result']
    try {
      const output = (await this.#handler({ ...assigned, signal: stop.signal, progress, ask })) ?? ''
      const blocks = await blocksOf(output)
      result = blocks ? { output: '', blocks } : { output }
    } catch (error) {
      // An unexpected error can contain secrets, so it stays on this machine.
      if (!(error instanceof TaskError) && !stop.signal.aborted) console.error(`Task ${taskId} failed:`, error)
      result = error instanceof TaskError ? failureOf(error) : { error: 'The worker failed with an unexpected error.' }
    }
    if (stop.signal.aborted) return
    work.result = result
    await this.#send(work)
  }

  /** Sends a task's result. If the peer is unavailable, the result is sent again when the peer redelivers the task. */
  async #send(work: RunningTask, isRetry = false): Promise<void> {
    const { taskId, result } = work
    const hasFailed = !result || 'error' in result
    try {
      if (new Blob([JSON.stringify(result ?? {})]).size > maxResultBytes) throw new RangeError("TOO_LARGE: The worker's result exceeds about 4 MB.")
      await this.#connection.call(hasFailed ? 'recursive.fail' : 'recursive.complete', { taskId, ...result })
      this.#running.delete(taskId)
    } catch (error) {
      const code = error instanceof HyperspaceError ? error.code : undefined
      // Retrying is safe: the peer returns NOT_FOUND if it already has the result.
      if (code === 'CONNECTION_LOST' && !isRetry) return this.#send(work, true)
      if (!hasFailed && !isUnavailable(error) && code !== 'NOT_FOUND') {
        // The output is not valid JSON or is too large.
        work.result = failureOf(error)
        return this.#send(work)
      }
      const unsent = [...this.#running.values()].filter(other => other.result)
      if (unsent.length > maxUnsentResults) this.#running.delete(unsent[0]!.taskId)
    }
  }

  #drop(taskId: string): void {
    this.#running.get(taskId)?.stop.abort()
    this.#running.delete(taskId)
  }

  async #stop(work: RunningTask): Promise<void> {
    this.#drop(work.taskId)
    work.result = { error: 'The worker stopped before finishing the task.' }
    await this.#send(work)
  }
}

function isUnavailable(error: unknown): boolean {
  return error instanceof HyperspaceError && ['NO_PEER', 'CONNECTION_LOST', 'TIMEOUT'].includes(error.code)
}

function failureOf(error: unknown): { error: string } {
  const reason = error instanceof HyperspaceError ? error.advice : error instanceof Error ? error.message || error.name : String(error)
  return { error: (reason.length > maxErrorLength ? `${reason.slice(0, maxErrorLength)} [truncated]` : reason) || 'The task failed without an error message.' }
}
