import type { AgentGuidance, AgentStepParams, FeedbackReceipt, LearningFeedbackParams } from './api.js'
import { formatTaskLessons, remember } from './conversations.js'
import { HyperspaceError } from './errors.js'
import type { Hyperspace } from './hyperspace.js'
import type { Meter } from './meter.js'
import { Outbox } from './outbox.js'

/** The services of a run tracker that its reporter needs. */
export interface ReporterHost {
  meter: Meter
  maxWaitMs: number
  getClient(): Hyperspace
  /** Logs the first message of a topic. */
  warn(message: string, topic?: string): void
  log(message: string): void
}

/** A request's result, or an error that a repetition would cause again. After a temporary failure, it has neither. */
interface Attempt<T> {
  result?: T
  rejection?: unknown
}

const requestTimeoutMs = 10_000
const recoveryMs = 60_000
const maxSilenceMs = 15_000
const lessonLifetimeMs = 3_600_000
const maxCachedLessons = 1000
const revokedCodes = ['UNAUTHORIZED', 'OPERATION_DENIED']
const finalCodes = [...revokedCodes, 'INVALID_PARAMS', 'TOO_LARGE', 'NOT_FOUND', 'REFUSED']

/** Calls the peer for a middleware. During an outage, it returns the last lessons, and queues runs and ratings. */
export class PeerReporter {
  /** Whether the last request failed or is overdue. */
  isPeerDown = false
  readonly outbox = new Outbox(message => this.#warnInOutage(message))
  readonly #host: ReporterHost
  readonly #lessons = new Map<string, { guidance: AgentGuidance; storedAt: number }>()
  readonly #overdue = new Set<Promise<unknown>>()
  readonly #warnedInOutage = new Set<string>()
  #hasAnswered = false
  #lastDelay = -Infinity
  #silentSince: number | undefined

  constructor(host: ReporterHost) {
    this.#host = host
  }

  /** Sends a step with the current usage. */
  async step(params: AgentStepParams): Promise<Attempt<AgentGuidance>> {
    const attempt = await this.#call(client => client.agent.step({ ...params, usage: this.#host.meter.usage }, withTimeout()))
    if (!attempt.result) return attempt
    this.#host.meter.update(attempt.result)
    this.#cache(params, attempt.result)
    for (const warning of attempt.result.warnings) this.#host.warn(warning)
    return attempt
  }

  /** Sends a step for which a model call waits. If the peer does not answer in time, returns the cached lessons and those of the run's task. */
  async stepBriefly(params: AgentStepParams): Promise<Partial<AgentGuidance> | undefined> {
    if (this.isPeerDown && this.#overdue.size > 0) return this.#findFallback(params)
    // Without cached lessons, a second request can reach another process of a cluster.
    const attempts = params.tools && params.lessons !== false && !this.#findCached(params) ? 2 : 1
    const pending = new Set<Promise<Attempt<AgentGuidance>>>()
    for (let attempt = 0; attempt < attempts; attempt++) {
      addUntilSettled(pending, this.step(params))
      const first = await raceWithin(pending, this.#host.maxWaitMs / attempts)
      if (first?.result) return first.result
    }
    for (const request of pending) addUntilSettled(this.#overdue, request)
    if (pending.size > 0) this.#reportDelay("The peer did not respond in time. Run 'hyperspace status'.")
    return this.#findFallback(params)
  }

  /** Records a run, and returns whether the first attempt reached the peer. */
  record(params: AgentStepParams, length: number): Promise<boolean> {
    const trySend = () => this.step(params).then(({ result, rejection }) => (result ? !result.retry : Boolean(rejection)))
    return this.outbox.add(params.run!.id!, { length, isRating: false, trySend })
  }

  /** Sends a rating after its run. Throws if the peer rejected it, or has never answered. */
  async rate(feedback: LearningFeedbackParams): Promise<FeedbackReceipt> {
    const params = { ...feedback, ratedAt: new Date().toISOString() }
    let attempt: Attempt<FeedbackReceipt> = {}
    const trySend = async () => {
      attempt = await this.#call(client => client.learning.feedback(params, withTimeout()))
      return Boolean(attempt.result ?? attempt.rejection)
    }
    await this.outbox.add(params.runId, { length: JSON.stringify(params).length, isRating: true, trySend })
    if (attempt.rejection) throw attempt.rejection
    if (!this.#hasAnswered) throw new HyperspaceError('NO_PEER', "The feedback was not stored yet: the peer has never answered. Run 'hyperspace status'.")
    return attempt.result ?? { status: 'queued', hint: 'The peer is unavailable. The feedback is sent when it returns, unless this process ends first.' }
  }

  async flush(): Promise<void> {
    await Promise.all([this.outbox.flush(), ...this.#overdue])
  }

  async #call<T>(send: (client: Hyperspace) => Promise<T>): Promise<Attempt<T>> {
    const start = Date.now()
    try {
      const result = await send(this.#host.getClient())
      this.isPeerDown = false
      this.#hasAnswered = true
      this.#silentSince = undefined
      // A slow peer is one outage.
      if (this.#overdue.size === 0 && Date.now() - start <= this.#host.maxWaitMs) this.#warnedInOutage.clear()
      return { result }
    } catch (error) {
      const { code } = Object(error)
      if (revokedCodes.includes(code)) {
        this.isPeerDown = true
        this.#lessons.clear()
      }
      const isFinal = finalCodes.includes(code)
      if (isFinal || code === 'RATE_LIMITED') this.#host.warn(`The peer rejected a request, and the agent continues. ${error}`, code)
      else if (Date.now() - start > this.#host.maxWaitMs) this.#reportDelay(error)
      else this.#reportOutage(error)
      return isFinal ? { rejection: error } : {}
    }
  }

  #cache(params: AgentStepParams, guidance: AgentGuidance): void {
    // The lessons for a worker's task depend on its caller, so they must not serve another run.
    if (!guidance.exposure || params.assignment) return
    const [control, ...shared] = getCacheKeys(params)
    const entry = { guidance: { ...guidance, matches: [], exposure: { ...guidance.exposure, share: 0 } }, storedAt: Date.now() }
    this.#lessons.delete(control)
    for (const key of guidance.exposure.heldOut ? [control] : shared) remember(this.#lessons, key, entry, maxCachedLessons)
  }

  #findFallback(params: AgentStepParams): Partial<AgentGuidance> | undefined {
    const cached = this.#findCached(params)
    const { assignment, systemPrompt, task, messages } = params
    const match = params.lessons !== false && formatTaskLessons(assignment?.lessons, [systemPrompt, task, cached?.instructions].join('\n'))
    return match && messages ? { ...cached, matches: [...messages.slice(1).fill(''), match] } : cached
  }

  #findCached(params: AgentStepParams): AgentGuidance | undefined {
    if (params.lessons === false || params.assignment?.caller?.heldOut) return undefined
    const entries = getCacheKeys(params).map(key => this.#lessons.get(key))
    return entries.find(entry => entry && Date.now() - entry.storedAt < lessonLifetimeMs)?.guidance
  }

  // A hanging process of a cluster delays some requests between successes. A delay is a new outage only after a recovery, or if nothing succeeds.
  #reportDelay(cause: unknown): void {
    const now = Date.now()
    this.isPeerDown = true
    this.#silentSince ??= now
    if (now - this.#lastDelay >= recoveryMs || now - this.#silentSince >= maxSilenceMs) this.#reportOutage(cause)
    this.#lastDelay = now
  }

  #reportOutage(cause: unknown): void {
    this.isPeerDown = true
    this.#warnInOutage(`The agent continues without the peer, with any lessons of the last hour. Its runs are sent later. ${cause}`, 'outage')
  }

  #warnInOutage(message: string, topic = message): void {
    if (this.#warnedInOutage.has(topic)) return
    this.#warnedInOutage.add(topic)
    this.#host.log(message)
  }
}

export function withTimeout(): { signal: AbortSignal; connectTimeoutMs: number } {
  return { signal: AbortSignal.timeout(requestTimeoutMs), connectTimeoutMs: requestTimeoutMs / 2 }
}

// A conversation that is held out stays so, and no other receives its reduced lessons. No caller receives the lessons that were selected for another.
function getCacheKeys({ user, conversation, lessons, tools, onBehalfOf }: AgentStepParams): [control: string, ...shared: string[]] {
  return [`control ${JSON.stringify([user, conversation, lessons, onBehalfOf])}`, `tools ${onBehalfOf} ${tools}`, `latest ${onBehalfOf}`]
}

function addUntilSettled<T>(requests: Set<Promise<T>>, request: Promise<T>): void {
  const tracked: Promise<T> = request.finally(() => requests.delete(tracked))
  requests.add(tracked)
}

function raceWithin<T>(requests: Iterable<Promise<T>>, ms: number): Promise<T | undefined> {
  let timer: ReturnType<typeof setTimeout>
  const timeout = new Promise<undefined>(resolve => {
    timer = setTimeout(() => resolve(undefined), ms)
  })
  return Promise.race([...requests, timeout]).finally(() => clearTimeout(timer))
}
