/** A run's record or rating. */
export interface OutboxItem {
  /** The number of characters in its texts. */
  length: number
  isRating: boolean
  /** Sends it, and returns false if it must be sent again. */
  trySend(): Promise<boolean>
}

const maxLength = 40_000_000
const itemOverhead = 4000
const maxInFlight = 1000
const batchSize = 8
const lifetimeMs = 86_400_000
const initialBackoffMs = 1000
const maxBackoffMs = 32_000

// The outboxes with failed requests, which get a last attempt when the program ends.
const unsent = new Set<Outbox>()
globalThis.process?.on?.('beforeExit', () => unsent.forEach(outbox => outbox.flush().then(() => outbox.discard())))

/** Repeats each run's requests, in their order, until the peer answers them. The peer ignores a duplicate. */
export class Outbox {
  readonly #runs = new Map<string, { items: OutboxItem[]; addedAt: number }>()
  readonly #inFlight = new Map<string, Promise<boolean>>()
  readonly #warn: (message: string) => void
  #length = 0
  #backoffMs = initialBackoffMs
  #timer: ReturnType<typeof setTimeout> | undefined

  constructor(warn: (message: string) => void) {
    this.#warn = warn
  }

  /** Adds a request, and returns whether the first attempt sent all of its run's requests. */
  add(runId: string, item: OutboxItem): Promise<boolean> {
    this.#length += item.length + itemOverhead
    while (this.#length > maxLength) {
      const evicted = this.#findIdle(id => id !== runId && !this.#runs.get(id)!.items.some(({ isRating }) => isRating)) ?? this.#findIdle()
      if (!evicted) break
      this.#drop(evicted, 'too many were waiting for the peer')
    }
    if (!this.#runs.has(runId)) this.#runs.set(runId, { items: [], addedAt: Date.now() })
    this.#runs.get(runId)!.items.push(item)
    return this.#send(runId)
  }

  /** Sends the waiting runs, until a whole batch fails. */
  async flush(): Promise<void> {
    const waiting = [...this.#runs.keys()]
    await Promise.all(this.#inFlight.values())
    for (;;) {
      const batch = waiting.filter(id => this.#runs.has(id)).slice(0, batchSize)
      if (!(await Promise.all(batch.map(id => this.#send(id)))).includes(true)) return
    }
  }

  discard(): void {
    for (const id of this.#runs.keys()) this.#drop(id, 'the middleware was closed before the peer returned')
  }

  async #send(runId: string): Promise<boolean> {
    if (!this.#inFlight.has(runId) && this.#inFlight.size < maxInFlight) this.#inFlight.set(runId, this.#drain(runId))
    return this.#inFlight.get(runId) ?? false
  }

  async #drain(runId: string): Promise<boolean> {
    const run = this.#runs.get(runId)!
    while (run.items[0] && (await run.items[0].trySend())) this.#release(run.items.splice(0, 1))
    this.#inFlight.delete(runId)
    this.#remove(runId)
    if (run.items.length === 0) {
      // Each success sends one more run, so that a backlog does not flood a peer that has just returned.
      this.#backoffMs = initialBackoffMs
      this.#resend()
      return true
    }
    // A run that always fails goes last, so that it does not block the others.
    this.#runs.set(runId, run)
    this.#scheduleRetry()
    if (Date.now() - run.addedAt > lifetimeMs) this.#drop(runId, 'they waited for the peer for a day')
    return false
  }

  // Neither the timer nor overlapping retries may keep the process alive. A runtime that cannot promise this retries only in later calls.
  #scheduleRetry(): void {
    this.#timer ??= setTimeout(() => {
      this.#timer = undefined
      this.#backoffMs = Math.min(2 * this.#backoffMs, maxBackoffMs)
      if (this.#inFlight.size === 0) for (let count = 0; count < batchSize; count++) this.#resend()
    }, this.#backoffMs)
    if (!this.#timer.unref) return clearTimeout(this.#timer)
    this.#timer.unref()
    unsent.add(this)
  }

  #resend(): void {
    const id = this.#findIdle()
    if (id) void this.#send(id)
  }

  #findIdle(matches: (id: string) => boolean = () => true): string | undefined {
    for (const id of this.#runs.keys()) if (!this.#inFlight.has(id) && matches(id)) return id
    return undefined
  }

  #drop(runId: string, cause: string): void {
    this.#release(this.#runs.get(runId)!.items.splice(0))
    this.#remove(runId)
    this.#warn(`Runs or ratings were lost, because ${cause}. Run 'hyperspace status'.`)
  }

  #release(items: OutboxItem[]): void {
    for (const { length } of items) this.#length -= length + itemOverhead
  }

  #remove(runId: string): void {
    this.#runs.delete(runId)
    if (this.#runs.size === 0) unsent.delete(this)
  }
}
