/** Limits the concurrent calls for each key. Further calls wait in order. */
export class Limiter {
  readonly #lines = new Map<string, { running: number; waiting: Set<() => void> }>()

  constructor(readonly limit: number) {}

  async run<T>(key: string, signal: AbortSignal | undefined, work: () => Promise<T>): Promise<T> {
    const line = this.#lines.get(key) ?? { running: 0, waiting: new Set() }
    this.#lines.set(key, line)
    if (line.running < this.limit) line.running++
    else await waitIn(line.waiting, signal)
    try {
      return await work()
    } finally {
      const [next] = line.waiting
      if (next) next()
      else if (--line.running === 0) this.#lines.delete(key)
    }
  }
}

function waitIn(waiting: Set<() => void>, signal: AbortSignal | undefined): Promise<void> {
  return new Promise((resolve, reject) => {
    signal?.throwIfAborted()
    const leave = () => {
      waiting.delete(leave)
      signal?.removeEventListener('abort', leave)
      if (signal?.aborted) reject(signal.reason)
      else resolve()
    }
    waiting.add(leave)
    signal?.addEventListener('abort', leave)
  })
}
