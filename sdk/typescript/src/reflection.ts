import type { LearningEndReflectionParams, ReflectionRequest } from './api.js'

/** A model's answer to a reflection's prompt. */
export type Completion = Omit<LearningEndReflectionParams, 'id'>

/** The services of a run tracker that reflection needs. */
export interface ReflectionHost {
  begin(model: string, background: boolean): Promise<ReflectionRequest | undefined>
  /** Sends a prompt to a model. Returns undefined if the budget does not pay for it. */
  complete(model: string, prompt: string, maxTokens: number): Promise<Completion | undefined>
  end(result: LearningEndReflectionParams): Promise<unknown>
  /** Waits for the agent's calls in flight. */
  waitUntilIdle(): Promise<void>
  warn(message: string, topic: string): void
}

const pollIntervalMs = 20_000
const maxWaitMs = 120_000
const maxErrorLength = 1000
// llama-server's slots share one context, and all of their requests fail with this error when it is full.
const sharedContextError = /context size has been exceeded/i

/** Sends the peer's reflection prompts to the agent's models, one at a time. */
export class ReflectionPoller {
  readonly #host: ReflectionHost
  readonly #models = new Set<string>()
  // The models whose background round has not started yet.
  readonly #queued = new Set<string>()
  #rounds = Promise.resolve()
  #request: Promise<unknown> | undefined
  #endedRequests = 0
  #sharesContext = false
  #timer: ReturnType<typeof setInterval> | undefined

  constructor(host: ReflectionHost) {
    this.#host = host
  }

  /** Polls for a model from now on, because its runs can be rated elsewhere. */
  add(model: string): void {
    this.#models.add(model)
    if (typeof WeakRef === 'function') this.#timer ??= startPolling(new WeakRef(this))
  }

  poll(models: Iterable<string> = this.#models): void {
    for (const model of models) {
      if (this.#queued.has(model)) continue
      this.#queued.add(model)
      this.#enqueue(model, true)
    }
  }

  /** Waits for a round that starts after this call, and for which the peer holds nothing back. */
  flush(): Promise<void> {
    for (const model of this.#models) this.#enqueue(model, false)
    return this.#rounds
  }

  stop(): void {
    clearInterval(this.#timer)
    this.#timer = undefined
  }

  /** Sends a call of the agent. If it failed because a reflection filled the server's context, it is repeated, and both take turns from then on. */
  async protect<T>(send: () => T | PromiseLike<T>, signal: AbortSignal | undefined): Promise<T> {
    if (this.#sharesContext) await this.#waitForRequest(signal)
    const ended = this.#endedRequests
    try {
      return await send()
    } catch (error) {
      const overlapped = this.#request !== undefined || this.#endedRequests > ended
      if (!overlapped || !sharedContextError.test(describeError(error))) throw error
      this.#sharesContext = true
      await this.#waitForRequest(signal)
      return send()
    }
  }

  async #waitForRequest(signal: AbortSignal | undefined): Promise<void> {
    if (!this.#request || signal?.aborted) return
    const limit = AbortSignal.any([AbortSignal.timeout(maxWaitMs), ...(signal ? [signal] : [])])
    await Promise.race([this.#request, new Promise(resolve => limit.addEventListener('abort', resolve))])
  }

  #enqueue(model: string, background: boolean): void {
    const reflect = () => this.#reflect(model, background)
    this.#rounds = this.#rounds.then(reflect).catch(error => this.#host.warn(`Learning from a run failed. ${error}`, 'background'))
  }

  // The peer hands out each prompt once, caps the tokens per day, and decides what follows a failed request.
  async #reflect(model: string, background: boolean): Promise<void> {
    if (background) this.#queued.delete(model)
    for (;;) {
      const { id, prompt, maxTokens = 0 } = (await this.#host.begin(model, background)) ?? {}
      if (!id || !prompt) return
      if (this.#sharesContext) await this.#host.waitUntilIdle()
      const request = this.#host.complete(model, prompt, maxTokens).catch(error => this.#fail(describeError(error)))
      this.#request = request
      const completion = await request
      this.#request = undefined
      this.#endedRequests++
      await this.#host.end({ id, ...completion })
      if (!completion) throw new Error('The rest of the budget is too small for a reflection. Set a larger budget.')
    }
  }

  #fail(error: string): Completion {
    this.#sharesContext ||= sharedContextError.test(error)
    this.#host.warn(`A reflection's request failed. ${error}`, 'reflection')
    return { error }
  }
}

// The timer keeps neither the process nor an abandoned middleware alive. A runtime that cannot promise this does not poll.
function startPolling(reference: WeakRef<ReflectionPoller>): ReturnType<typeof setInterval> {
  const timer = setInterval(() => (reference.deref() ? reference.deref()!.poll() : clearInterval(timer)), pollIntervalMs)
  if (timer.unref) timer.unref()
  else clearInterval(timer)
  return timer
}

function describeError(error: unknown): string {
  const { message = String(error), responseBody = '' } = Object(error) as { message?: string; responseBody?: string }
  return `${message} ${responseBody}`.trim().slice(0, maxErrorLength)
}
