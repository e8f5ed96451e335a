// A remote peer sends a space at this interval while a response is pending.
const heartbeatMs = 5000
// This exceeds a balancer's timeout, so that the balancer notices first.
const maxSilenceMs = 40_000
// Buffers hide the progress of an upload, so it gets the time that the slowest link needs.
const minBytesPerSecond = 4096

/** The peer has stopped sending heartbeats. */
export class SilenceError extends Error {}

/** Aborts one request when its peer is silent, or when its caller aborts it. */
export class SilenceWatch {
  readonly #request = new AbortController()
  readonly #caller: AbortSignal | undefined
  readonly #abort = () => this.#request.abort(this.#caller?.reason)
  readonly signal: AbortSignal = this.#request.signal

  constructor(caller: AbortSignal | undefined) {
    this.#caller = caller
    if (caller?.aborted) this.#abort()
    else caller?.addEventListener('abort', this.#abort)
  }

  /** Awaits the peer, which must first receive or load `pendingBytes`. Counts intervals instead of reading the clock, so a blocked event loop counts as one. */
  async during<T>(operation: Promise<T>, pendingBytes = 0): Promise<T> {
    let remainingMs = maxSilenceMs + 1000 * Math.floor(pendingBytes / minBytesPerSecond)
    const timer = setInterval(() => {
      remainingMs -= heartbeatMs
      if (remainingMs <= 0) this.#request.abort(new SilenceError(`it sent nothing for ${maxSilenceMs / 1000} s`))
    }, heartbeatMs)
    try {
      return await operation
    } finally {
      clearInterval(timer)
    }
  }

  /** Yields a response's body, and then closes the watch. The time of a slow consumer does not count. */
  async *read(body: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array, void> {
    const pieces = body[Symbol.asyncIterator]()
    try {
      for (let piece; !(piece = await this.during(pieces.next())).done; ) yield piece.value
    } finally {
      this.close()
      await pieces.return?.()
    }
  }

  close(): void {
    this.#caller?.removeEventListener('abort', this.#abort)
  }
}
