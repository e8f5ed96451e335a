import type { AgentGuidance, AgentStepParams } from './api.js'
import { HyperspaceError } from './errors.js'

/** The limits of all runs of one middleware together. By default, there are none. */
export interface BudgetOptions {
  /** The maximum cost of the agent's own model, the models passed to `wrap`, and paid tools, in USDC. It requires `price`. Other models are not counted. */
  budget?: number
  /** The maximum number of input and output tokens. */
  maxTokens?: number
  /** The model's prices, in USDC per million tokens. */
  price?: { input: number; output: number }
  /** A session whose limits apply instead of `budget` and `maxTokens`. Several processes can share it. */
  sessionId?: string
}

/** The highest cost of a call in flight. Release it after the real cost is counted. */
export interface Reservation {
  tokens: number
  microUnits: number
  /** The limit of output tokens to set, or undefined to leave the request unchanged. */
  maxOutput?: number
}

/** The size of a model call, before it is sent. */
export interface CallSize {
  /** The estimated input tokens. */
  input: number
  /** The request's own limit of output tokens. */
  maxOutput?: number | undefined
  /** The reasoning tokens that the provider allows beyond that limit. */
  reasoning?: number | undefined
  /** The number of answers, each of which can reach those limits. */
  choices?: number | undefined
}

// The most that a model writes in a call without a limit.
export const maxModelOutput = 128_000
// Providers reject a limit above the model's own, which is unknown.
export const safeMaxOutput = 4096
// An estimate assumes four characters per token, but each character can be a token.
const inputMargin = 4
const maxWaitMs = 120_000

/**
 * Counts a model's usage, and enforces the last limits that the peer returned. A call reserves its highest cost first. If that cost does not fit, the call
 * runs alone, with the output that the remainder pays for.
 */
export class Meter {
  readonly #options: BudgetOptions
  readonly #reservations = new Set<Reservation>()
  readonly #waiters = new Set<() => void>()
  #id: string | undefined
  #tokens = 0
  #microUnits = 0
  #maxCost: number
  #maxTokens: number
  #sessionError: string | undefined

  constructor(options: BudgetOptions) {
    const { budget, maxTokens, price, sessionId } = options
    const amounts = [budget ?? 0, ...(price ? [price.input, price.output] : [])]
    if (!amounts.every(amount => Number.isFinite(amount) && amount >= 0)) throw new RangeError('budget, price.input and price.output must be 0 or more.')
    if (maxTokens !== undefined && !(Number.isInteger(maxTokens) && maxTokens > 0)) throw new RangeError('maxTokens must be a positive integer.')
    if (sessionId && (budget ?? maxTokens) !== undefined) throw new TypeError('A session has its own limits. Pass sessionId, or budget and maxTokens.')
    if (budget !== undefined && !price) throw new TypeError("A budget needs the model's price. Pass price: { input, output }, with 0 for a free model.")
    this.#options = options
    this.#maxCost = budget ?? Infinity
    this.#maxTokens = maxTokens ?? Infinity
  }

  // Serverless runtimes provide no random values while a module loads.
  get id(): string {
    return (this.#id ??= crypto.randomUUID())
  }

  get hasLimit(): boolean {
    const { budget, maxTokens, sessionId } = this.#options
    return (budget ?? maxTokens ?? sessionId) !== undefined
  }

  /** The totals to report, or undefined if there is no limit. */
  get usage(): AgentStepParams['usage'] {
    const { budget, maxTokens, price, sessionId } = this.#options
    if (!this.hasLimit) return undefined
    return { meterId: this.id, tokens: this.#tokens, cost: price && this.#cost.toFixed(6), budget: budget?.toFixed(6), maxTokens, sessionId }
  }

  get #cost(): number {
    return Math.ceil(this.#microUnits) / 1e6
  }

  /** Returns whether a model call fits beside the calls in flight. */
  canAfford(input: number, output: number): boolean {
    return this.#fits(this.#estimate(input, output))
  }

  /** Reserves a model call. Its limit changes only if the remainder does not pay for it. Throws BUDGET_EXCEEDED if no output is affordable. */
  reserve({ input, maxOutput, reasoning = 0, choices = 1 }: CallSize, signal?: AbortSignal): Promise<Reservation> {
    const requested = maxOutput ?? maxModelOutput
    return this.#admit(() => {
      const affordable = Math.floor(this.#getAffordableOutput(input) / choices) - reasoning
      const limit = affordable >= requested ? requested : Math.min(maxOutput ?? safeMaxOutput, affordable)
      if (limit < 1) throw this.#createError(`The budget is spent, and the next call needs about ${input + reasoning} tokens before its answer`)
      return { ...this.#estimate(input, choices * (limit + reasoning)), ...(limit < requested && { maxOutput: limit }) }
    }, signal)
  }

  /** Reserves a tool's price in USDC. The peer decides whether it is paid. */
  reservePrice(price: number, signal?: AbortSignal): Promise<Reservation> {
    return this.#admit(() => ({ tokens: 0, microUnits: price * 1e6 }), signal)
  }

  /** Waits a limited time until no call is in flight. */
  async waitUntilIdle(): Promise<void> {
    const deadline = Date.now() + maxWaitMs
    while (this.#reservations.size > 0 && Date.now() < deadline) await this.#waitForRelease(undefined)
  }

  release(reservation: Reservation): void {
    this.#reservations.delete(reservation)
    this.#waiters.forEach(wake => wake())
  }

  /** Counts a call. The input tokens that were written to a cache cost up to twice their price. */
  add(input: number, output: number, cacheWrite = 0): void {
    this.#tokens += input + output
    this.#microUnits += this.#getMicroUnits(input + cacheWrite, output)
  }

  update({ maxCost, maxTokens, sessionId, warnings }: AgentGuidance): void {
    // Limits without a session mean that the peer rejected the session.
    if (typeof maxTokens === 'number' || sessionId) this.#sessionError = sessionId ? undefined : warnings[0]
    this.#maxCost = maxCost ?? this.#maxCost
    this.#maxTokens = maxTokens ?? this.#maxTokens
  }

  #getMicroUnits(input: number, output: number): number {
    const { price } = this.#options
    return price ? input * price.input + output * price.output : 0
  }

  #estimate(input: number, output: number): Reservation {
    return { tokens: inputMargin * input + output, microUnits: this.#getMicroUnits(inputMargin * input, output) }
  }

  #getAffordableOutput(input: number): number {
    const microUnits = Math.round(this.#maxCost * 1e6) - this.#microUnits - this.#getMicroUnits(input, 0)
    if (microUnits < 0) return 0
    const price = this.#options.price?.output
    return Math.min(this.#maxTokens - this.#tokens - input, price ? Math.floor(microUnits / price) : Infinity)
  }

  #fits(next: Reservation): boolean {
    const all = [...this.#reservations, next]
    const tokens = all.reduce((sum, call) => sum + call.tokens, this.#tokens)
    const microUnits = all.reduce((sum, call) => sum + call.microUnits, this.#microUnits)
    return tokens <= this.#maxTokens && (next.microUnits === 0 || microUnits <= this.#maxCost * 1e6)
  }

  // The remainder shrinks while a call waits, so each attempt computes its reservation again.
  async #admit(create: () => Reservation, signal: AbortSignal | undefined): Promise<Reservation> {
    let next = create()
    while (this.#reservations.size > 0 && !this.#fits(next)) {
      const isReleased = await this.#waitForRelease(signal)
      signal?.throwIfAborted()
      if (!isReleased) throw this.#createError('Calls in flight have reserved the rest of the budget')
      next = create()
    }
    this.#reservations.add(next)
    return next
  }

  #waitForRelease(signal: AbortSignal | undefined): Promise<boolean> {
    signal?.throwIfAborted()
    return new Promise(resolve => {
      const wake = () => settle(true)
      const timer = setTimeout(() => settle(false), maxWaitMs)
      const settle = (isReleased: boolean) => {
        clearTimeout(timer)
        this.#waiters.delete(wake)
        signal?.removeEventListener('abort', wake)
        resolve(isReleased)
      }
      this.#waiters.add(wake)
      signal?.addEventListener('abort', wake)
    })
  }

  #createError(cause: string): HyperspaceError {
    const message = this.#sessionError ?? `${cause}. This model used ${this.#tokens} tokens and ${this.#cost} USDC. Set a larger budget.`
    return new HyperspaceError('BUDGET_EXCEEDED', message)
  }
}
