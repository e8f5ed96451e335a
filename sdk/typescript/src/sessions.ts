import type { Session, ToolResult, TraceStep } from './api.js'
import { type Connection, isPeerErrorCode } from './connection.js'
import { HyperspaceError } from './errors.js'
import { writeBigInt } from './json.js'

// A local trace has the same bounds as the peer's.
const maxSteps = 10_000
const maxTextLength = 4 * 1024 * 1024
const omitted = "[left out: the session's trace is full]"

/** A session whose budget and trace are updated in place after each call. `await using` ends the session. */
export type LiveSession = Session & AsyncDisposable

/** Tracks the session objects that the application still references, by ID. */
export class Sessions {
  readonly #connection: Connection
  readonly #tracked = new Map<string, WeakRef<LiveSession>>()
  readonly #trackers = new WeakMap<LiveSession, Tracker>()

  constructor(connection: Connection) {
    this.#connection = connection
  }

  /** Returns the tracked object for a session, updated with the given state. */
  hold(session: Session): LiveSession {
    let tracker = this.#find(session.id)
    if (!tracker) {
      const live = this.disposable({ ...session, trace: [] })
      tracker = new Tracker(this.#connection, live)
      this.#tracked.set(session.id, new WeakRef(live))
      this.#trackers.set(live, tracker)
    }
    tracker.take(session)
    return tracker.session
  }

  /** Makes `await using` end a session, without tracking it. */
  disposable(session: Session): LiveSession {
    const end = () => this.#connection.call('state.end', { sessionId: session.id, from: -1 })
    return Object.defineProperty(session, Symbol.asyncDispose, { value: end }) as LiveSession
  }

  /** Runs a call in a session, then updates the session, even if the call failed. */
  during<T>(sessionId: string, work: () => Promise<T>): Promise<T> {
    return this.#find(sessionId)?.during(work) ?? work()
  }

  #find(sessionId: string): Tracker | undefined {
    const live = this.#tracked.get(sessionId)?.deref()
    if (!live) this.#tracked.delete(sessionId)
    return live && this.#trackers.get(live)
  }
}

/** Builds one session's trace from responses, which arrive in any order. It fetches only the steps that no response carries. */
class Tracker {
  readonly #connection: Connection
  // The text length of each step that still has its text, by index, oldest first.
  readonly #lengths = new Map<number, number>()
  #textLength = 0
  #firstMissing = 0
  #calls = 0
  #lastFetch: Promise<unknown> = Promise.resolve()
  #nextFetch: Promise<void> | undefined

  constructor(
    connection: Connection,
    readonly session: LiveSession,
  ) {
    this.#connection = connection
  }

  async during<T>(work: () => Promise<T>): Promise<T> {
    let isStale = false
    this.#calls++
    try {
      const result = await work()
      const { step, budget } = (result ?? {}) as Partial<ToolResult>
      if (step && budget) {
        if (step.index >= this.session.steps) Object.assign(this.session, { budget, steps: step.index + 1 })
        this.#place(step)
      }
      // A missing step may belong to a pending call. After the last one, it belongs to another client.
      isStale = !step || (this.#calls === 1 && this.#firstMissing < this.session.steps)
      return result
    } catch (error) {
      isStale = error instanceof HyperspaceError && isPeerErrorCode(error.code)
      throw error
    } finally {
      this.#calls--
      if (isStale) await this.#refresh()
    }
  }

  /** Applies a snapshot that has all steps which are missing here. */
  take({ trace, ...state }: Session): void {
    for (const step of trace) this.#place(step)
    this.#skipKnown(state.steps)
    // A concurrent response may be more recent.
    Object.assign(this.session, state, state.steps < this.session.steps && { steps: this.session.steps, budget: this.session.budget })
  }

  #place(step: TraceStep): void {
    const trace = this.session.trace as TraceStep[]
    const at = this.#search(step.index)
    trace.splice(at, trace[at]?.index === step.index ? 1 : 0, step)
    const length = JSON.stringify([step.input, step.output], writeBigInt).length
    this.#forgetText(step.index)
    this.#lengths.set(step.index, length)
    this.#textLength += length
    if (trace.length > maxSteps) this.#forgetText(trace.shift()!.index)
    this.#skipKnown(0)
    while (this.#textLength > maxTextLength) {
      const index = this.#lengths.keys().next().value!
      const position = this.#search(index)
      const old = trace[position]
      if (old?.index === index) trace[position] = { ...old, input: old.input && omitted, output: old.output && omitted }
      this.#forgetText(index)
    }
  }

  #forgetText(index: number): void {
    this.#textLength -= this.#lengths.get(index) ?? 0
    this.#lengths.delete(index)
  }

  #skipKnown(start: number): void {
    this.#firstMissing = Math.max(this.#firstMissing, start)
    for (let at = this.#search(this.#firstMissing); this.session.trace[at]?.index === this.#firstMissing; at++) this.#firstMissing++
  }

  /** Returns the position of the first step whose index is at least the given one. */
  #search(index: number): number {
    let [low, high] = [0, this.session.trace.length]
    while (low < high) {
      const middle = (low + high) >> 1
      if (this.session.trace[middle]!.index < index) low = middle + 1
      else high = middle
    }
    return low
  }

  /** Fetches the missing steps, without the tasks' long text, which the caller has. All calls that end during one fetch share the next. */
  #refresh(): Promise<void> {
    const fetch = async () => {
      this.#nextFetch = undefined
      try {
        this.take((await this.#connection.call('state.get', { sessionId: this.session.id, from: this.#firstMissing, taskText: false })) as Session)
      } catch (error) {
        // A failed refresh must not hide the call's own result or error. The next call updates the session.
        if (!(error instanceof HyperspaceError)) throw error
      }
    }
    return (this.#lastFetch = this.#nextFetch ??= this.#lastFetch.then(fetch, fetch))
  }
}
