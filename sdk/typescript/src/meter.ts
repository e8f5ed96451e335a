import { randomUUID } from 'node:crypto'
import type { AgentGuidance, AgentStepParams } from './api.js'
import { HyperspaceError } from './errors.js'

/** The limits of all runs of one middleware together. By default, there are none. */
export interface BudgetOptions {
  /** The maximum cost of model calls and paid tools, in USDC. */
  budget?: number
  /** The maximum number of input and output tokens. */
  maxTokens?: number
  /** The model's prices, in USDC per million tokens. */
  price?: { input: number; output: number }
  /** A session whose limits apply instead of `budget` and `maxTokens`. Several processes can share it. */
  sessionId?: string
}

/** Counts a model's usage, and enforces the last limits that the peer returned. */
export class Meter {
  readonly id = randomUUID()
  readonly #options: BudgetOptions
  #tokens = 0
  #microUnits = 0
  #maxCost: number
  #maxTokens: number

  constructor(options: BudgetOptions) {
    const { budget, maxTokens, price, sessionId } = options
    const amounts = [budget ?? 0, ...(price ? [price.input, price.output] : [])]
    if (!amounts.every(amount => Number.isFinite(amount) && amount >= 0)) throw new RangeError('budget, price.input and price.output must be 0 or more.')
    if (maxTokens !== undefined && !(Number.isInteger(maxTokens) && maxTokens > 0)) throw new RangeError('maxTokens must be a positive integer.')
    if (sessionId && (budget ?? maxTokens) !== undefined) throw new TypeError('A session has its own limits. Pass sessionId, or budget and maxTokens.')
    this.#options = options
    this.#maxCost = budget ?? Infinity
    this.#maxTokens = maxTokens ?? Infinity
  }

  /** The totals to report, or undefined if there is no limit. */
  get usage(): AgentStepParams['usage'] {
    const { budget, maxTokens, price, sessionId } = this.#options
    if ((budget ?? maxTokens ?? sessionId) === undefined) return undefined
    return { meterId: this.id, tokens: this.#tokens, cost: price && this.#cost.toFixed(6), budget: budget?.toFixed(6), maxTokens, sessionId }
  }

  get isSpent(): boolean {
    return this.#tokens >= this.#maxTokens || (this.#options.price !== undefined && this.#cost >= this.#maxCost)
  }

  get #cost(): number {
    return Math.ceil(this.#microUnits) / 1e6
  }

  add(inputTokens: number, outputTokens: number): void {
    const { input = 0, output = 0 } = this.#options.price ?? {}
    this.#tokens += inputTokens + outputTokens
    this.#microUnits += inputTokens * input + outputTokens * output
  }

  update({ maxCost, maxTokens }: AgentGuidance): void {
    this.#maxCost = maxCost ?? this.#maxCost
    this.#maxTokens = maxTokens ?? this.#maxTokens
  }

  createError(): HyperspaceError {
    return new HyperspaceError('BUDGET_EXCEEDED', `The budget is spent: this model used ${this.#tokens} tokens and ${this.#cost} USDC. Set a larger budget.`)
  }
}
