import { watchInterrupts } from '#node'
import type { AbortedCall, RecursiveAbortParams } from './api.js'

/** The time for which the peer may take to confirm a cancellation. */
export const abortTimeoutMs = 2000

/** A task or a tool call that ends if its request is interrupted. Exactly one of the first four members is set. */
export interface Interruptible {
  taskKey?: string
  taskId?: string
  resumedId?: string
  call?: AbortedCall
  /** Whether a worker's handler waits. Ctrl-C lets a worker finish its tasks, or pass them to another. */
  isInHandler: boolean
}

/** The two ways to send `recursive.abort`. */
export interface AbortSender {
  send(params: RecursiveAbortParams, signal: AbortSignal): Promise<unknown>
  /** Blocks until the peer has answered, for a process that is ending. Returns whether the peer confirmed. */
  sendBlocking(params: RecursiveAbortParams): boolean
}

interface Wait extends Interruptible {
  signal: AbortSignal | undefined
  abortion?: Promise<unknown>
}

/** The work for which a client waits. One request cancels all interrupted work, so that none starts in a slot that another frees. */
export class AwaitedWork {
  readonly #sender: AbortSender
  readonly #waits = new Set<Wait>()
  #stopWatching: (() => void) | undefined

  constructor(sender: AbortSender) {
    this.#sender = sender
  }

  /** Runs a request, and cancels its task if the signal is aborted or Ctrl-C ends the process. */
  async run(work: Interruptible | undefined, signal: AbortSignal | undefined, request: () => Promise<unknown>): Promise<unknown> {
    if (!work) return request()
    signal?.throwIfAborted()
    const wait: Wait = { ...work, signal }
    if (this.#waits.size === 0) this.#stopWatching = watchInterrupts(() => this.#prepareExit())
    this.#waits.add(wait)
    try {
      return await request()
    } catch (error) {
      if (signal?.aborted && !wait.call) await (wait.abortion ?? this.#abortSignaled())
      throw error
    } finally {
      this.#waits.delete(wait)
      if (this.#waits.size === 0) this.#stopWatching?.()
    }
  }

  #abortSignaled(): Promise<unknown> {
    const aborted = [...this.#waits].filter(wait => wait.signal?.aborted && !wait.call && !wait.abortion)
    const abortion = this.#sender.send(describe(aborted), AbortSignal.timeout(abortTimeoutMs)).catch(warn)
    for (const wait of aborted) wait.abortion = abortion
    return abortion
  }

  /** Returns the function that cancels the work of this moment, if it is still awaited when the process ends. */
  #prepareExit(): () => void {
    const interrupted = [...this.#waits].filter(wait => !wait.isInHandler)
    return () => {
      const open = interrupted.filter(wait => this.#waits.has(wait))
      if (open.length > 0 && !this.#sender.sendBlocking(describe(open))) warn()
    }
  }
}

function describe(work: Interruptible[]): RecursiveAbortParams {
  return {
    taskKeys: work.flatMap(item => item.taskKey ?? []),
    taskIds: work.flatMap(item => item.taskId ?? []),
    resumedIds: work.flatMap(item => item.resumedId ?? []),
    calls: work.flatMap(item => item.call ?? []),
  }
}

function warn(error: unknown = ''): void {
  console.warn(`Hyperspace: the peer did not confirm the cancellation, so work may continue. Check 'hyperspace task list'. ${String(error)}`.trimEnd())
}
