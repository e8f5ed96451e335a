import { randomUUID } from 'node:crypto'
import { type IncomingMessage, request } from 'node:http'
import { resolve as resolvePath } from 'node:path'
import { createInterface } from 'node:readline'
import { setTimeout as delay } from 'node:timers/promises'
import { type CallOptions, type Method, errorCodes, methods } from './api.js'
import { HyperspaceError } from './errors.js'
import { type Endpoint, LocalPeer, type PeerOptions } from './peer.js'
import { fitRun } from './recording.js'
import { PeerAgent, ProofError } from './socket.js'

// The backoff before each retry, in milliseconds. The total covers a peer restart.
const retryDelays = [100, 300, 1000, 3000, 3000]
const cancelTimeoutMs = 5000

const protocolErrors: Record<number, string> = { [-32700]: 'REFUSED', [-32600]: 'REFUSED', [-32601]: 'METHOD_NOT_FOUND', [-32602]: 'INVALID_PARAMS' }

/** Returns a key for a tool call. The prefix tells the peer that the caller did not choose the key, so a lost result is refunded. */
export const newCallKey = (): string => `sdk-auto-${randomUUID()}`

/** A JSON-RPC response or notification. */
export interface Message {
  id?: string
  method?: string
  params?: unknown
  result?: unknown
  error?: { code: number; message: string; data?: { code?: string } & Record<string, unknown> }
}

/** The peer sent no response. `sent` is true if the peer may have received the request. */
class NoResponseError extends Error {
  constructor(
    readonly sent: boolean,
    cause: unknown,
  ) {
    super(cause instanceof Error ? cause.message : String(cause), { cause })
  }
}

/** A client for a peer's local API. Retries after a lost response only if the call cannot be executed or paid twice. */
export class Connection {
  // Close idle connections before the peer does, because a server-side close looks like a lost response.
  readonly #agent = new PeerAgent({ keepAlive: true, timeout: 30_000 })
  readonly #peer: LocalPeer
  readonly #project: string
  // A stranger's text affects only the client that read it.
  readonly #id = randomUUID()

  constructor(options: PeerOptions) {
    this.#project = options.folder ?? '.'
    this.#peer = new LocalPeer(options, endpoint => this.#isAlive(endpoint))
  }

  /** Calls a method. */
  async call(method: Method, params: object = {}, options: CallOptions = {}): Promise<unknown> {
    const call = new Call(method, params)
    options.signal?.throwIfAborted()
    try {
      return await this.#withRetries(call, options, async endpoint => {
        const response = await this.#post(endpoint, call, 'application/json', options)
        return call.resultOf(JSON.parse(await readBody(response)) as Message)
      })
    } catch (error) {
      if (method === 'tool.invoke' && options.signal?.aborted) {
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
    const response = await this.#withRetries(call, options, endpoint => this.#post(endpoint, call, 'application/x-ndjson', options))
    try {
      for await (const line of createInterface({ input: response })) {
        const message = JSON.parse(line) as Message
        if (!message.method) call.resultOf(message)
        yield message
      }
      if (!response.complete) throw new Error('The connection closed before the stream ended.')
    } catch (error) {
      throw error instanceof HyperspaceError || options.signal?.aborted ? error : call.connectionError(error)
    } finally {
      response.destroy()
    }
  }

  /** Closes idle connections, and stops the peer if this client started it. */
  async close(): Promise<void> {
    this.#agent.destroy()
    await this.#peer.close()
  }

  async #withRetries<T>(call: Call, { signal }: CallOptions, send: (endpoint: Endpoint) => Promise<T>): Promise<T> {
    let lastError: NoResponseError | undefined
    for (const backoff of [...retryDelays, undefined]) {
      try {
        return await send(await this.#peer.find())
      } catch (error) {
        signal?.throwIfAborted()
        // A restarting peer temporarily has no address.
        const isRestarting = lastError !== undefined && error instanceof HyperspaceError && error.code === 'NO_PEER'
        if (!(error instanceof NoResponseError) && !isRestarting) throw error
        if (error instanceof NoResponseError) lastError = error
        this.#peer.forget()
        if (backoff === undefined || (lastError!.sent && !call.isRetryable)) throw call.connectionError(lastError)
        await delay(backoff, undefined, signal ? { signal } : {})
      }
    }
    throw call.connectionError(lastError)
  }

  async #isAlive(endpoint: Endpoint): Promise<boolean> {
    try {
      const call = new Call('node.health', {})
      await readBody(await this.#post(endpoint, call, 'application/json', {}))
      return true
    } catch (error) {
      // Another process, possibly another peer, may now own the port.
      if (error instanceof NoResponseError || error instanceof HyperspaceError) return false
      throw error
    }
  }

  async #post(endpoint: Endpoint, call: Call, accept: string, { signal }: CallOptions): Promise<IncomingMessage> {
    const url = new URL(endpoint.url.replace(/\/?(rpc)?$/, '/rpc'))
    const headers = {
      authorization: `Bearer ${endpoint.token}`,
      'hyperspace-client': this.#id,
      'hyperspace-project': encodeURIComponent(resolvePath(this.#project)),
      accept,
      'content-type': 'application/json',
      'content-length': call.body.length,
    }
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      const options = { method: 'POST', agent: this.#agent, endpoint, headers, ...(signal ? { signal, proofSignal: signal } : {}) }
      const sending = request(url, options, resolve)

      // Node.js reports an abort only after the agent has supplied a connection.
      const abort = () => reject(signal!.reason)
      signal?.addEventListener('abort', abort)
      sending.once('close', () => signal?.removeEventListener('abort', abort))
      sending.on('error', error =>
        reject(
          error instanceof ProofError && !endpoint.data
            ? call.createError('UNAUTHORIZED', `${error.message} Check the URL, and run 'hyperspace token list'.`)
            : new NoResponseError((error as NodeJS.ErrnoException).syscall !== 'connect', error),
        ),
      )
      sending.end(call.body)
    })
    if (response.statusCode === 200) return response
    const text = await readBody(response)
    if (response.statusCode === 503) throw new NoResponseError(false, 'The peer is starting.')
    const advice = text.startsWith('{') ? (JSON.parse(text) as { error: string }).error : `The peer returned HTTP ${response.statusCode}: ${text}`
    throw call.createError(response.statusCode === 401 ? 'UNAUTHORIZED' : 'REFUSED', advice)
  }
}

/** One logical call, shared by all of its retries. */
class Call {
  readonly id = randomUUID()
  readonly body: Buffer
  readonly isRetryable: boolean
  readonly key: string | undefined

  constructor(
    readonly method: Method,
    params: object,
  ) {
    const retryPolicy = methods[method]
    this.isRetryable = retryPolicy === true || typeof retryPolicy === 'string'
    const isRun = method === 'selfImproving.recordTrajectory' || method === 'selfImproving.preview'
    const named: Record<string, unknown> = isRun ? fitRun({ ...params }) : { ...params }
    if (typeof retryPolicy === 'string') this.key = String((named[retryPolicy] ??= method === 'tool.invoke' ? newCallKey() : randomUUID()))
    this.body = Buffer.from(replaceUnpairedSurrogates(JSON.stringify({ jsonrpc: '2.0', id: this.id, method, params: named })))
  }

  resultOf({ error, result }: Message): unknown {
    if (!error) return result
    const { code, ...data } = error.data ?? {}
    throw this.createError(code ?? protocolErrors[error.code] ?? 'INTERNAL', error.message, { data })
  }

  createError(code: string, advice: string, details: { data?: Record<string, unknown>; cause?: unknown } = {}): HyperspaceError {
    return new HyperspaceError(code, advice, { ...details, method: this.method, requestId: this.id, idempotencyKey: this.key })
  }

  connectionError(cause: unknown): HyperspaceError {
    const sent = !(cause instanceof NoResponseError) || cause.sent
    const reason = cause instanceof Error ? cause.message : 'no response'
    return sent
      ? this.createError(
          'CONNECTION_LOST',
          `No response from the peer (${reason}). The call may have been executed. ${this.key ? 'Retry with the idempotencyKey of this error.' : 'Check its outcome before you retry.'}`,
          { cause },
        )
      : this.createError('NO_PEER', `Cannot connect to the peer (${reason}). Run 'hyperspace start', or use new Hyperspace({ autostart: true }).`, {
          cause,
        })
  }
}

async function readBody(response: IncomingMessage): Promise<string> {
  const parts: Buffer[] = []
  try {
    for await (const part of response) parts.push(part as Buffer)
  } catch (error) {
    throw new NoResponseError(true, error)
  }
  return Buffer.concat(parts).toString('utf8')
}

/** Returns whether an error code comes from the peer rather than from this SDK. */
export function isPeerErrorCode(code: string): boolean {
  return code in errorCodes
}

/** Replaces half of an emoji, which `slice` can leave and the peer rejects, with U+FFFD. `JSON.stringify` escapes a surrogate only if it is unpaired. */
function replaceUnpairedSurrogates(json: string): string {
  return json.includes('\\ud') ? json.replace(/\\(?:\\|ud[89a-f][0-9a-f]{2})/g, (escape) => (escape.length === 2 ? escape : '\ufffd')) : json
}
