import { LocalTransport, postBlocking } from '#node'
import { AwaitedWork, type Interruptible, abortTimeoutMs } from './aborts.js'
import { type CallOptions, type Method, type RecursiveAnswerParams, type RecursiveRunParams, type Session, type TaskResult, errorCodes, methods } from './api.js'
import { BurstCounter } from './bursts.js'
import { remember } from './conversations.js'
import { HyperspaceError } from './errors.js'
import { parseJson, stringifyJson, writeBigInt } from './json.js'
import { Limiter } from './limiter.js'
import { fitRun } from './recording.js'
import { parseWithFiles, uploadAll, withEncodedBody } from './stored-files.js'
import { HttpsTransport, NoAddressError, NoResponseError, type PeerOptions, type PeerRequest, ProofError, type Reply, type Transport, UnansweredError, rpcRequestOf } from './transport.js'
import { WaitMonitor } from './waits.js'

const defaultConnectTimeoutMs = 60_000
const staleAddressTimeoutMs = 5000
const busyTimeoutMs = 600_000
const initialBackoffMs = 100
const maxBackoffMs = 1000
// A restarted peer needs time to reach a seller and to resolve an interrupted payment.
const recoveryCodes = ['PEER_UNREACHABLE', 'PAYMENT_PENDING', 'RATE_LIMITED', 'JOURNAL_FAILED']
const cancelTimeoutMs = 5000
// These stay below the peer's limits of concurrent requests.
const maxShortRequests = 32
const maxLongRequests = 512
const maxLongHttpsRequests = 96
const maxUploads = 16
const maxRememberedIds = 10_000
const generatedPrefix = 'sdk-auto-'
// A connection that lasted this long had reached the peer, so its loss begins a new outage.
const minStableConnectionMs = 5000

const sendsFiles = /^(recursive\.(run|answer|complete)|tool\.(invoke|respond)|micropayments\.fetch)$/
// Only these methods return references that the peer has checked.
const returnsFiles = /^(recursive\.(?!plan)\w+|tool\.(invoke|recover|serve)|micropayments\.fetch|bridge\.settleMPP)$/
// Frameworks pass a tool's schema to JSON.stringify, and its bounds can be those of a 64-bit integer.
const returnsSchemas = /^(agent\.|matrix\.|tool\.(discover|list))/
// These methods record an agent's own values, so they accept any value.
const recordsValues = /^(agent\.step|selfImproving\.recordTrajectory)$/
const protocolErrors: Record<number, string> = { [-32700]: 'REFUSED', [-32600]: 'REFUSED', [-32601]: 'METHOD_NOT_FOUND', [-32602]: 'INVALID_PARAMS' }

/** Returns a key for a tool call. The prefix tells the peer that the caller did not choose the key, so a lost result is refunded. */
export const newCallKey = (): string => generatedPrefix + crypto.randomUUID()

/** A JSON-RPC response or notification. */
export interface Message {
  id?: string
  method?: string
  params?: unknown
  result?: unknown
  error?: { code: number; message: string; data?: { code?: string } & Record<string, unknown> }
}

/** A client for a peer's API. Retries after a lost response only if the call cannot be executed or paid twice. */
export class Connection {
  readonly #transport: Transport
  readonly #options: PeerOptions
  readonly #long: Limiter
  readonly #short = new Limiter(maxShortRequests)
  /** Limits the uploads, of which the peer keeps only a few open. */
  readonly uploads = new Limiter(maxUploads)
  #hasReachedPeer = false
  readonly #bursts = new BurstCounter()
  readonly #waits = new WaitMonitor((method, params, signal) => this.#send(new Call(method, params), params, { signal }))
  readonly #awaited = new AwaitedWork({
    send: (params, signal) => this.#send(new Call('recursive.abort', params), params, { signal }),
    sendBlocking: params => this.#transport.describe?.(new Call('recursive.abort', params).body, request => postBlocking(request, abortTimeoutMs)) ?? false,
  })
  // A later process can continue the tasks of a session that has an idempotency key.
  readonly #keyedSessions = new Map<unknown, true>()
  // The tasks that returned a question to an interruptible request. The wait after the answer continues that request.
  readonly #askingTasks = new Map<string, Interruptible>()

  constructor(options: PeerOptions) {
    this.#transport = options.url && /^https:/i.test(options.url) ? new HttpsTransport(options.url, options.token) : new LocalTransport(options)
    this.#options = options
    this.#long = new Limiter(this.#transport instanceof HttpsTransport ? maxLongHttpsRequests : maxLongRequests)
  }

  /** Calls a method. */
  async call(method: Method, params: object = {}, options: CallOptions = {}): Promise<unknown> {
    if (method === 'micropayments.fetch') params = await withEncodedBody(params)
    const uploaded = sendsFiles.test(method) && uploadAll(this, params, options)
    if (uploaded instanceof Promise) params = await uploaded
    const { toolId, taskType, sessionId, handlerSessionId, wait, idempotencyKey } = params as Partial<RecursiveRunParams> & { toolId?: string }
    if (wait !== false && (method === 'recursive.answer' || method === 'recursive.resume')) {
      return this.#await(this.#findWork(method, params), options, () => this.#continueTask(method, params, options))
    }
    if (method === 'recursive.answer') params = await this.#nameQuestion(params as RecursiveAnswerParams, options)
    this.#bursts.add(method, params)
    const call = new Call(method, params)
    const send = () => this.#send(call, params, options)
    if (method === 'state.end') return this.#short.run(method, options.signal, send).then(warnOfRunningWork)
    if (method === 'state.begin' && idempotencyKey != null) {
      const session = (await this.#short.run(method, options.signal, send)) as Session
      remember(this.#keyedSessions, session.id, true, maxRememberedIds)
      return session
    }
    // Each method, tool and task type has its own line, so none delays another. A subtask must not wait behind the task whose handler awaits it.
    if (!(wait ?? /^(recursive\.run|tool\.(invoke|drain)|lessons\.poll)$/.test(method))) return this.#short.run(method, options.signal, send)
    const work = this.#findWork(method, params, call.key)
    if (!method.startsWith('recursive.')) return this.#long.run(`${method} ${toolId}`, options.signal, () => this.#await(work, options, send))
    const watch = () => this.#waits.watch({ ...params, idempotencyKey: call.key }, send)
    return this.#long.run(`${method} ${taskType} ${handlerSessionId ?? sessionId}`, options.signal, () => this.#await(work, options, watch))
  }

  /** Returns the work that ends if a waiting request is interrupted. */
  #findWork(method: Method, params: object, key = ''): Interruptible | undefined {
    const { taskId = '', sessionId, idempotencyKey, handlerSessionId } = params as Partial<RecursiveRunParams> & { taskId?: string }
    const isInHandler = handlerSessionId != null
    if (method === 'tool.invoke') return key.startsWith(generatedPrefix) ? { call: { sessionId: sessionId!, idempotencyKey: key }, isInHandler } : undefined
    if (idempotencyKey != null || this.#keyedSessions.has(sessionId)) return undefined
    if (method === 'recursive.run') return { taskKey: key, isInHandler }
    if (method === 'recursive.resume') return { resumedId: taskId, isInHandler }
    return method === 'recursive.answer' ? this.#askingTasks.get(taskId) : undefined
  }

  async #await(work: Interruptible | undefined, { signal }: CallOptions, request: () => Promise<unknown>): Promise<unknown> {
    const result = await this.#awaited.run(work, signal, request)
    const { status, taskId } = Object(result) as TaskResult
    if (work && status === 'input-required') remember(this.#askingTasks, taskId, { taskId, isInHandler: work.isInHandler }, maxRememberedIds)
    return result
  }

  /** An answer that names its question is safe to repeat. If no single question matches, the peer rejects the answer with the reason. */
  async #nameQuestion(answer: RecursiveAnswerParams, options: CallOptions): Promise<object> {
    if (typeof answer.round === 'number') return answer
    const { questions } = (await this.call('recursive.get', { taskId: answer.taskId, progressOnly: true }, options)) as TaskResult
    const [question, other] = questions.filter(({ stepId }) => stepId === (answer.stepId ?? stepId))
    return question && !other ? { ...answer, stepId: question.stepId, round: question.round } : answer
  }

  /** The wait is a request of its own, which is safe to repeat even if the first one is not. */
  async #continueTask(method: Method, params: object, options: CallOptions): Promise<unknown> {
    const { taskId } = (await this.call(method, { ...params, wait: false }, options)) as TaskResult
    return this.call('recursive.get', { taskId, wait: true }, options).catch((cause: unknown) => {
      if (!(cause instanceof HyperspaceError) || cause.code !== 'NO_PEER') throw cause
      throw new HyperspaceError('CONNECTION_LOST', `The peer is unreachable. Task ${taskId} continues. Wait for it with recursive.get.`, { method, cause })
    })
  }

  async #send(call: Call, params: object, options: CallOptions): Promise<unknown> {
    options.signal?.throwIfAborted()
    try {
      return await this.#withRetries(call, options, async () => {
        const body = call.bodyWith(this.#bursts.describe(call.method, params))
        const response = await this.#request(call, rpcRequestOf(body, 'application/json'), options)
        return call.resultOf(this.#parse(call, await readBody(response)))
      })
    } catch (error) {
      if (call.method === 'tool.invoke' && options.signal?.aborted) {
        // If this request fails, the peer cancels the call when no retry arrives.
        const cancel = { sessionId: (params as { sessionId: string }).sessionId, idempotencyKey: call.key }
        await Promise.allSettled([this.call('tool.cancel', cancel, { signal: AbortSignal.timeout(cancelTimeoutMs) })])
      }
      throw error
    }
  }

  /** Calls a streaming method. Yields the parameters of each notification and returns the result. */
  async *stream(method: Method, params: object, options: CallOptions = {}): AsyncGenerator<unknown, unknown> {
    let result: unknown
    for await (const message of this.messages(method, params, options)) {
      if (message.method) yield message.params
      else result = message.result
    }
    return result
  }

  /** Calls a method and yields every message: notifications and the response. For a subscription, notifications continue after the response. */
  async *messages(method: Method, params: object, options: CallOptions = {}): AsyncGenerator<Message, void> {
    const call = new Call(method, params)
    // The first message can still report an unavailable peer.
    const [first, rest] = await this.#withRetries(call, options, async () => {
      const messages = this.#read(call, await this.#request(call, rpcRequestOf(call.body, 'application/x-ndjson'), options))
      return [await messages.next(), messages] as const
    })
    try {
      if (!first.done) yield first.value
      yield* rest
    } catch (error) {
      throw error instanceof HyperspaceError || options.signal?.aborted ? error : call.connectionError(error, this.#transport.remedy)
    } finally {
      await rest.return()
    }
  }

  async *#read(call: Call, response: Reply): AsyncGenerator<Message, void> {
    for await (const line of readLines(response)) {
      const message = this.#parse(call, line)
      if (!message.method) call.resultOf(message)
      yield message
    }
  }

  /** Uploads or downloads a file. `attempt` receives a function that sends its request, and runs again after an outage. */
  transfer<T>(options: CallOptions, attempt: (send: (request: PeerRequest, signal: AbortSignal | undefined) => Promise<Reply>) => Promise<T>): Promise<T> {
    const call = new Call('files', {})
    return this.#withRetries(call, options, () => attempt((request, signal) => this.#request(call, request, signal ? { signal } : {})))
  }

  /** Closes idle connections, and stops the peer if this client started it. */
  async close(): Promise<void> {
    await this.#transport.close?.()
  }

  #parse({ method }: Call, json: string): Message {
    try {
      if (returnsSchemas.test(method)) return JSON.parse(json) as Message
      return (returnsFiles.test(method) ? parseWithFiles(this, json) : parseJson(json)) as Message
    } catch (error) {
      // A proxy that ends a response by closing its connection can cut it off after the heartbeats.
      throw error instanceof SyntaxError ? new NoResponseError(true, 'its response is incomplete') : error
    }
  }

  async #withRetries<T>(call: Call, { signal, connectTimeoutMs }: CallOptions, send: () => Promise<T>): Promise<T> {
    let outage: { since: number; backoff: number; isBusy: boolean } | undefined
    let mayHaveRun = false
    let wasUnanswered = false
    for (;;) {
      const sentAt = Date.now()
      try {
        return await send()
      } catch (error) {
        signal?.throwIfAborted()
        const [isLost, isBusy] = [error instanceof NoResponseError && error.sent, error instanceof BusyError]
        const isRecovering = mayHaveRun && recoveryCodes.includes(Object(error).code)
        if (!(error instanceof NoResponseError || error instanceof NoAddressError || isBusy || isRecovering)) throw error
        this.#transport.forget?.()
        this.#hasReachedPeer ||= isLost
        mayHaveRun ||= isLost
        wasUnanswered ||= error instanceof UnansweredError
        const wasStable = isLost && !(error instanceof UnansweredError) && Date.now() - sentAt >= minStableConnectionMs
        if (outage?.isBusy !== isBusy || wasStable) outage = { since: Date.now(), backoff: initialBackoffMs, isBusy }
        if ((mayHaveRun && !call.isRetryable) || Date.now() - outage.since >= (connectTimeoutMs ?? this.#timeoutAfter(call, error, wasUnanswered))) {
          if (isBusy && !mayHaveRun) throw call.createError('RATE_LIMITED', (error as Error).message)
          throw error instanceof NoAddressError && !mayHaveRun ? error : call.connectionError(new NoResponseError(mayHaveRun, error), this.#transport.remedy)
        }
        await delay(outage.backoff, signal)
        outage.backoff = Math.min(2 * outage.backoff, maxBackoffMs)
      }
    }
  }

  // A script whose peer was never started fails at once.
  #timeoutAfter({ method }: Call, error: unknown, wasUnanswered: boolean): number {
    if (error instanceof BusyError) return busyTimeoutMs
    if (this.#options.connectTimeoutMs !== undefined) return this.#options.connectTimeoutMs
    // Each attempt that a balancer sends to a frozen process uses up half of the usual time.
    if (method === 'files' && wasUnanswered) return busyTimeoutMs
    if (this.#hasReachedPeer || this.#options.url || method.endsWith('.serve')) return defaultConnectTimeoutMs
    return error instanceof NoAddressError ? 0 : staleAddressTimeoutMs
  }

  async #request(call: Call, request: PeerRequest, { signal }: CallOptions): Promise<Reply> {
    const response = await this.#transport.send(request, signal).catch((error: unknown) => {
      if (!(error instanceof ProofError)) throw error
      throw call.createError('UNAUTHORIZED', `${error.message} Check the URL, and run 'hyperspace token list'. A remote peer's URL starts with https.`)
    })
    const { status, isUnauthorized } = response
    this.#hasReachedPeer = true
    if (status === 200 || status === 206) return response
    const text = await readBody(response)
    if (status === 504) throw new UnansweredError('the proxy returned HTTP 504')
    if (status === 500 || status === 502) throw new NoResponseError(true, `the proxy returned HTTP ${status}`)
    const refusal = (text.startsWith('{"error":"') ? JSON.parse(text) : {}) as { error?: string; code?: string }
    if (status === 503) throw new NoResponseError(false, refusal.error ?? 'The peer is starting.')
    const advice = refusal.error ?? `The peer returned HTTP ${status}: ${text.slice(0, 500)}`
    if (isUnauthorized) throw call.createError('UNAUTHORIZED', advice)
    throw status === 429 ? new BusyError(advice) : call.createError(refusal.code ?? 'REFUSED', advice)
  }
}

function warnOfRunningWork(ended: unknown): unknown {
  const { id, runningTasks, runningCalls } = ended as Session
  if (runningTasks + runningCalls > 0) {
    const work = `its work continues and is paid (tasks: ${runningTasks}, calls: ${runningCalls})`
    console.warn(`Hyperspace: session ${id} has ended, but ${work}. To stop it, run: hyperspace session cancel ${id}`)
  }
  return ended
}

/** The request was not started, because its token has too many in flight. */
class BusyError extends Error {}

/** One logical call, shared by all of its retries. */
class Call {
  readonly id = crypto.randomUUID()
  readonly body: string
  readonly isRetryable: boolean
  readonly key: string | undefined

  constructor(
    readonly method: Method | 'files',
    params: object,
  ) {
    const retryPolicy = method === 'files' || methods[method]
    this.isRetryable = retryPolicy === true || typeof retryPolicy === 'string' || (method === 'recursive.answer' && typeof Object(params).round === 'number')
    const isRun = method === 'selfImproving.recordTrajectory'
    const named: Record<string, unknown> = isRun ? fitRun({ ...params }) : { ...params }
    if (typeof retryPolicy === 'string') this.key = String((named[retryPolicy] ??= method === 'tool.invoke' ? newCallKey() : crypto.randomUUID()))
    const request = { jsonrpc: '2.0', id: this.id, method, params: named }
    this.body = replaceUnpairedSurrogates(recordsValues.test(method) ? JSON.stringify(request, writeBigInt) : stringifyJson(request))
  }

  /** Returns the body with more parameters. The others are not read again, because their caller may have changed them since. */
  bodyWith(added: object): string {
    const members = JSON.stringify(added).slice(1, -1)
    return members ? `${this.body.slice(0, -2)},${members}}}` : this.body
  }

  resultOf({ error, result }: Message): unknown {
    if (!error) return result
    const { code, ...data } = error.data ?? {}
    if (data.unavailable) throw new NoResponseError(!data.unstarted, error.message)
    throw this.createError(code ?? protocolErrors[error.code] ?? 'INTERNAL', error.message, { data })
  }

  createError(code: string, advice: string, details: { data?: Record<string, unknown>; cause?: unknown } = {}): HyperspaceError {
    return new HyperspaceError(code, advice, { ...details, method: this.method, requestId: this.id, idempotencyKey: this.key })
  }

  connectionError(cause: unknown, remedy: string): HyperspaceError {
    const sent = !(cause instanceof NoResponseError) || cause.sent
    const reason = cause instanceof Error ? cause.message : 'no response'
    return sent
      ? this.createError(
          'CONNECTION_LOST',
          `No response from the peer (${reason}). The call may have been executed. ${this.key ? 'Retry with the idempotencyKey of this error.' : 'Check its outcome before you retry.'}`,
          { cause },
        )
      : this.createError('NO_PEER', `Cannot connect to the peer (${reason}). ${remedy}`, { cause })
  }
}

async function* readText({ body }: Reply): AsyncGenerator<string> {
  const decoder = new TextDecoder()
  try {
    for await (const part of body) yield decoder.decode(part, { stream: true })
  } catch (error) {
    throw new NoResponseError(true, error)
  }
}

/** Returns the text of a response. Throws `NoResponseError` if the connection ends early. */
export async function readBody(response: Reply): Promise<string> {
  let text = ''
  for await (const part of readText(response)) text += part
  return text
}

async function* readLines(response: Reply): AsyncGenerator<string> {
  let rest = ''
  for await (const part of readText(response)) {
    const [first, ...others] = part.split('\n')
    const lines = [rest + first, ...others]
    rest = lines.pop()!
    yield* lines
  }
  if (rest.trim()) yield rest
}

/** Resolves after a time in milliseconds, or rejects when the signal is aborted. */
export function delay(ms: number, signal: AbortSignal | undefined): Promise<void> {
  return new Promise((resolve, reject) => {
    signal?.throwIfAborted()
    const abort = () => {
      clearTimeout(timer)
      reject(signal!.reason)
    }
    const timer = setTimeout(() => {
      signal?.removeEventListener('abort', abort)
      resolve()
    }, ms)
    signal?.addEventListener('abort', abort, { once: true })
  })
}

/** Returns whether an error code comes from the peer rather than from this SDK. */
export function isPeerErrorCode(code: string): boolean {
  return code in errorCodes
}

/** Replaces half of an emoji, which `slice` can leave and the peer rejects, with U+FFFD. `JSON.stringify` escapes a surrogate only if it is unpaired. */
function replaceUnpairedSurrogates(json: string): string {
  return json.includes('\\ud') ? json.replace(/\\(?:\\|ud[89a-f][0-9a-f]{2})/g, (escape) => (escape.length === 2 ? escape : '\ufffd')) : json
}
