import type { RecursiveRunParams } from './api.js'

const maxSessions = 1024
// The client holds back no task of a smaller burst.
const minBurst = 96

/** Counts the tasks of each session, so that the peer also knows of those that the client holds back. */
export class BurstCounter {
  readonly #tasks = new Map<string, number>()

  /** Counts a request if it waits for a task in a session. A caller may first start the same task without waiting. */
  add(method: string, { sessionId, wait }: Partial<RecursiveRunParams>): void {
    if (method !== 'recursive.run' || !sessionId || wait === false) return
    if (this.#tasks.size === maxSessions && !this.#tasks.has(sessionId)) {
      const [smallest] = [...this.#tasks].reduce((a, b) => (b[1] < a[1] ? b : a))
      this.#tasks.delete(smallest)
    }
    this.#tasks.set(sessionId, (this.#tasks.get(sessionId) ?? 0) + 1)
  }

  /** Returns the member that tells the peer the current count of a task's session, if the task is part of a burst. */
  describe(method: string, { sessionId }: Partial<RecursiveRunParams>): { expectedTasks?: number } {
    const count = (method === 'recursive.run' && sessionId && this.#tasks.get(sessionId)) || 0
    return count > minBurst ? { expectedTasks: count } : {}
  }
}
