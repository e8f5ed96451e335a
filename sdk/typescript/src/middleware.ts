import type { FeedbackReceipt } from './api.js'
import type { RunFeedback, RunInfo, RunTracker } from './runs.js'

export type { MiddlewareOptions, RunFeedback, RunInfo, RunOptions } from './runs.js'

// The request options that a reflection copies: retention, routing, credentials and the model's setup. Each is in lower case, without punctuation.
const knownOptions = new Set(
  `store zerodataretention zdr disallowprompttraining hipaacompliant datacollection nolog promptcacheretention inferencegeo
  only order provider servicetier apikey apiversion byok extraquery safetysettings guardrailconfig
  reasoning reasoningeffort reasoningconfig effort think thinking thinkingconfig enablethinking chattemplatekwargs numctx keepalive`.split(/\s+/),
)
// The options that hold further request options.
const optionGroups = /^(providerdata|extrabody|modelkwargs|invocationkwargs|additionalmodelrequestfields|options)$/
// A limit of output tokens among a provider's own options overrides the framework's.
const outputLimit = /^(max(output|completion|new)?tokens|numpredict)$/
const choiceCount = /^(n|candidatecount|bestof)$/
// Any header or setting of a client can be a credential or an address, so a reflection drops only those that belong to a run.
const runSpecificSetting = new RegExp(
  [
    'conversation|^previous|continuation|thread|(user|session|resource|response|request|trace)id$|^(end)?user$|safetyidentifier|cachekey|idempotency',
    '^metadata$|^container$|^stop|cachedcontent|instructions|mcpservers|tool|prediction|contextmanagement|format$',
    choiceCount.source,
  ].join('|'),
)

/** The methods that the middleware of every framework has. One instance serves any number of concurrent runs. */
export abstract class Middleware<Result> implements AsyncDisposable {
  protected readonly runs: RunTracker

  protected constructor(runs: RunTracker) {
    this.runs = runs
  }

  /** Returns the ID and the lessons of a result's run. After a handoff, that is the run of this middleware's task type. Throws if there is none. */
  async getRun(result: Result): Promise<RunInfo> {
    const { taskType } = this.runs
    const runs = ((await this.readRuns(result)) as (RunInfo | undefined)[]).filter(run => run?.runId).reverse()
    if (runs.length === 0) throw new TypeError('The value names no run. Pass the result of an agent that has the middleware, or its run ID.')
    const info = runs.find(run => run?.taskType === taskType) ?? (taskType === 'general' ? runs[0] : undefined)
    if (!info) throw new TypeError(`The result has no run of the task type '${taskType}'. Use the middleware of '${runs[0]?.taskType}'.`)
    return info
  }

  /**
   * Rates a run, also from another process or at another peer of the circle. Throws unless the feedback was stored, or queued during an outage.
   * @param run The agent's result, or the `runId` from `getRun`.
   */
  async feedback(run: Result | string, feedback: RunFeedback): Promise<FeedbackReceipt> {
    return this.runs.feedback(typeof run === 'string' ? Promise.resolve(run) : this.getRun(run).then(info => info.runId), feedback)
  }

  /**
   * Follows one call of an agent, such as `() => runner.run(agent, prompt)`, and returns its result. If it throws, its runs have crashed. A filtered handoff
   * of OpenAI Agents, or a user message that is inserted into the AI SDK's loop, continues its run.
   */
  watch<T>(callAgent: () => T | PromiseLike<T>): Promise<T> {
    return this.runs.watch(callAgent)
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

  /** Returns the `RunInfo` of each of a result's model calls, in order. */
  protected abstract readRuns(result: Result): unknown[] | Promise<unknown[]>
}

/** Returns the request options that a reflection copies. An unknown option could continue the agent's conversation. */
export function copyOptions<T>(options: T): T {
  return copyMembers(options, (name, value) => {
    if (name.endsWith('headers')) return copySettings(value)
    if (name === 'provideroptions') return copyMembers(value, (_, own) => copyOptions(own))
    if (optionGroups.test(name)) return copyOptions(value)
    return knownOptions.has(name) ? value : undefined
  })
}

/** Returns the headers or the settings of a model's client that a reflection copies. */
export function copySettings<T>(settings: T): T {
  return copyMembers(settings, (name, value) => {
    if (optionGroups.test(name)) return copyOptions(value)
    return runSpecificSetting.test(name) ? undefined : copySettings(value)
  })
}

/** Returns the highest limit of output tokens in some request options, or undefined if they have none. */
export function readLimit(...options: unknown[]): number | undefined {
  return readHighest(outputLimit, options)
}

/** Returns the number of answers that some request options ask for, or undefined if they name none. */
export function readChoices(...options: unknown[]): number | undefined {
  return readHighest(choiceCount, options)
}

/** Returns request options in which no limit of output tokens exceeds `limit`. */
export function lowerLimits<T>(options: T, limit: number): T {
  return copyMembers(options, (name, value) => {
    if (name === 'provideroptions') return copyMembers(value, (_, own) => lowerLimits(own, limit))
    if (optionGroups.test(name)) return lowerLimits(value, limit)
    return outputLimit.test(name) && typeof value === 'number' && (value < 0 || value > limit) ? limit : value
  })
}

function readHighest(names: RegExp, options: unknown[]): number | undefined {
  const values = options.flatMap(group => Object.entries(group ?? {})).map(([name, value]) => {
    if (optionGroups.test(simplify(name))) return readHighest(names, [value])
    return names.test(simplify(name)) ? Number(value) : 0
  })
  return Math.max(0, ...values.map(value => value || 0)) || undefined
}

function simplify(name: string): string {
  return name.toLowerCase().replace(/[^a-z]/g, '')
}

function copyMembers<T>(source: T, copy: (name: string, value: unknown) => unknown): T {
  if (typeof source !== 'object' || source === null || Object.getPrototypeOf(source) !== Object.prototype) return source
  const members = Object.entries(source).map(([name, value]) => [name, copy(simplify(name), value)])
  return Object.fromEntries(members.filter(([, value]) => value !== undefined)) as T
}
