import type { FeedbackReceipt } from './api.js'
import type { RunFeedback, RunInfo, RunTracker } from './runs.js'

export type { MiddlewareOptions, RunFeedback, RunInfo, RunOptions } from './runs.js'

// The options and headers that name a conversation, a response or a user, or that belong to the agent's task. Each name is in lower case, without punctuation.
const runSpecificOption = new RegExp(
  [
    'conversation|^previous|(user|session|thread|response|request|trace)id$|^(end)?user$|safetyidentifier|cachekey|idempotency|^metadata$|^container$',
    'cachedcontent|instructions|mcpservers|tool|prediction|contextmanagement|responseformat|^hyperspace$',
  ].join('|'),
)

/** The methods that the middleware of every framework has. One instance serves any number of concurrent runs. */
export abstract class Middleware<Result> implements AsyncDisposable {
  protected readonly runs: RunTracker

  protected constructor(runs: RunTracker) {
    this.runs = runs
  }

  /** Returns the ID and the lessons of the run that produced a result. Throws if the result did not pass through a middleware. */
  async getRun(result: Result): Promise<RunInfo> {
    const info = (await this.readRun(result)) as RunInfo | undefined
    if (!info?.runId) throw new TypeError('The value names no run. Pass the result of an agent that has the middleware, or its run ID.')
    return info
  }

  /**
   * Rates a run, also from another process or at another peer of the circle. Throws if the feedback was not stored.
   * @param run The agent's result, or the `runId` from `getRun`.
   */
  async feedback(run: Result | string, feedback: RunFeedback): Promise<FeedbackReceipt> {
    return this.runs.feedback(typeof run === 'string' ? run : (await this.getRun(run)).runId, feedback)
  }

  /** Waits until the ended runs are recorded, and the model has answered the peer's reflection prompts. */
  flush(): Promise<void> {
    return this.runs.flush()
  }

  /** Records unfinished runs, and flushes. A program that ends normally does not need to call this method. */
  close(): Promise<void> {
    return this.runs.close()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  protected abstract readRun(result: Result): unknown
}

/** Returns a copy of an agent's options or headers for a reflection. Unknown options are kept, because they can restrict the provider's use of the data. */
export function forReflection<T>(options: T): T {
  if (typeof options !== 'object' || options === null || Object.getPrototypeOf(options) !== Object.prototype) return options
  const kept = Object.entries(options).filter(([name]) => !runSpecificOption.test(name.toLowerCase().replace(/[^a-z]/g, '')))
  return Object.fromEntries(kept.map(([name, value]) => [name, forReflection(value)])) as T
}
