import type { RecursiveRunParams, TaskResult } from './api.js'
import { writeBigInt } from './json.js'

const intervalMs = 3000
const maxRememberedReasons = 256

/** The parameters of a `recursive.get` request, or of a `recursive.run` request with its idempotency key. */
type Wait = Omit<Partial<RecursiveRunParams>, 'idempotencyKey'> & { idempotencyKey?: string | undefined; taskId?: string }

/** Logs why the tasks for which a client waits are blocked. For each kind of work, it polls one task: the newest, which waits the longest. */
export class WaitMonitor {
  readonly #send: (method: 'recursive.get' | 'recursive.run', params: object, signal: AbortSignal) => Promise<unknown>
  readonly #kinds = new Map<string, { waits: Set<Wait>; stop(): void }>()
  readonly #logged = new Set<string>()

  constructor(send: (method: 'recursive.get' | 'recursive.run', params: object, signal: AbortSignal) => Promise<unknown>) {
    this.#send = send
  }

  /** Watches the task of a request while that request runs. */
  async watch(wait: Wait, send: () => Promise<unknown>): Promise<unknown> {
    const kind = [wait.taskType, wait.worker, ...new Set(JSON.stringify(wait.plan, writeBigInt)?.match(/"(taskType|tool)":"[^"]*"/g))].join()
    const watched = this.#kinds.get(kind) ?? this.#start()
    this.#kinds.set(kind, watched)
    watched.waits.add(wait)
    try {
      return await send()
    } finally {
      watched.waits.delete(wait)
      if (watched.waits.size === 0) {
        watched.stop()
        this.#kinds.delete(kind)
      }
    }
  }

  #start(): { waits: Set<Wait>; stop(): void } {
    const waits = new Set<Wait>()
    const ended = new AbortController()
    const poll = async () => {
      await this.#check([...waits].at(-1)!, ended.signal)
      if (!ended.signal.aborted) timer = setTimeout(poll, intervalMs)
    }
    let timer = setTimeout(poll, intervalMs)
    const stop = () => {
      clearTimeout(timer)
      ended.abort()
    }
    return { waits, stop }
  }

  async #check(wait: Wait, signal: AbortSignal): Promise<void> {
    let task: TaskResult
    try {
      // The task's ID is unknown at first, but its idempotency key returns the same task.
      wait.taskId ??= ((await this.#send('recursive.run', { ...wait, wait: false }, signal)) as TaskResult).taskId
      task = (await this.#send('recursive.get', { taskId: wait.taskId, progressOnly: true }, signal)) as TaskResult
    } catch {
      // The task's own request reports any failure.
      return
    }
    const reason = task.progress?.waitReason
    if (!reason || this.#logged.has(reason) || this.#logged.size >= maxRememberedReasons) return
    this.#logged.add(reason)
    console.warn(`Hyperspace: task ${task.taskId} is blocked: ${reason}`)
  }
}
