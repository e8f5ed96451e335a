import type { Session, ToolResult } from './api.js'
import { type Connection, isPeerErrorCode } from './connection.js'
import { HyperspaceError } from './errors.js'

/** A session whose budget and trace are updated after each call. `await using` ends the session. */
export type LiveSession = Session & AsyncDisposable

/** Tracks the session objects that the application still references, by ID. */
export class Sessions {
  readonly #connection: Connection
  readonly #tracked = new Map<string, WeakRef<LiveSession>>()

  constructor(connection: Connection) {
    this.#connection = connection
  }

  /** Returns the tracked object for a session, updated with the given state. */
  hold(session: Session): LiveSession {
    const tracked = this.#tracked.get(session.id)?.deref()
    if (tracked) return Object.assign(tracked, session)
    const live = Object.defineProperty(session, Symbol.asyncDispose, {
      value: () => this.#connection.call('state.end', { sessionId: session.id }),
    }) as LiveSession
    this.#tracked.set(session.id, new WeakRef(live))
    return live
  }

  /** Runs a call in a session, then updates the session, even if the call failed. */
  async during<T>(sessionId: string, work: () => Promise<T>): Promise<T> {
    try {
      const result = await work()
      if (!this.#add(sessionId, result as Partial<ToolResult> | undefined)) await this.#refresh(sessionId)
      return result
    } catch (error) {
      if (error instanceof HyperspaceError && isPeerErrorCode(error.code)) await this.#refresh(sessionId)
      throw error
    }
  }

  /** Appends the step from a call's result to the trace. Returns false if the session must be fetched from the peer instead. */
  #add(sessionId: string, { step, budget }: Partial<ToolResult> = {}): boolean {
    const tracked = this.#tracked.get(sessionId)?.deref()
    // A gap in the trace means that an earlier step belongs to a pending call or to another client.
    if (!tracked || !step || !budget || step.index > tracked.trace.length) return false
    if (step.index === tracked.trace.length) Object.assign(tracked, { trace: [...tracked.trace, step], budget })
    return true
  }

  async #refresh(sessionId: string): Promise<void> {
    const tracked = this.#tracked.get(sessionId)?.deref()
    if (!tracked) {
      this.#tracked.delete(sessionId)
      return
    }
    try {
      const now = (await this.#connection.call('state.get', { sessionId })) as Session
      // A concurrent response may be more recent. A trace only grows, so keep the longer trace.
      if (now.trace.length >= tracked.trace.length) Object.assign(tracked, now)
    } catch (error) {
      // A failed refresh must not hide the call's own result or error. The next call updates the session.
      if (!(error instanceof HyperspaceError)) throw error
    }
  }
}
