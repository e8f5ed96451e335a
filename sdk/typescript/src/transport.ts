import { HyperspaceError } from './errors.js'
import { SilenceError, SilenceWatch } from './silence.js'

/** Options for locating or starting a peer. */
export interface PeerOptions {
  /** The peer's data directory. Default: HYPERSPACE_DATA, or ~/.hyperspace. */
  data?: string
  /** The peer's URL: https for a remote peer, or http for a local API. Default: HYPERSPACE_URL unless `data` is set, or else the data directory's. */
  url?: string
  /** A token from `hyperspace token create`. Default: HYPERSPACE_TOKEN if there is a URL, or else the data directory's API token. */
  token?: string
  /**
   * The folder that the peer's own tools may read when a call specifies none. Default: the working directory, unless it is the home directory or one
   * of its ancestors, or `url` is set. This folder, or else the working directory, also selects the circle of every call.
   */
  folder?: string
  /** Whether to start a peer if none is running. Pass an array to add options to `hyperspace start`, such as `['--mdns']`. */
  autostart?: boolean | readonly string[]
  /**
   * The time for which a request waits for an unreachable peer, in milliseconds. Default: one minute. Without this option, a client that has never
   * reached the peer of its data directory waits only for an offer.
   */
  connectTimeoutMs?: number
  /** The command that starts the peer, with any leading arguments. Default: `hyperspace` on the PATH. */
  command?: string | readonly string[]
}

/** An HTTP response. Reading its body throws if the connection ends early, and leaving the loop closes the connection. */
export interface Reply {
  status: number
  /** Whether the peer asked for another token. */
  isUnauthorized: boolean
  body: AsyncIterable<Uint8Array>
}

/** An HTTP request to a peer's API. */
export interface PeerRequest {
  method: 'GET' | 'POST' | 'PUT'
  /** The path and query, without a leading slash. */
  path: string
  headers: Record<string, string>
  body?: string | Uint8Array | AsyncIterable<Uint8Array>
  /** The size of a streamed body in bytes, if it is known. */
  size?: number | undefined
  /** The size of a requested file in bytes. The peer may have to load it before it responds. */
  responseSize?: number
}

/** A JSON-RPC call with all that another thread needs to send it. */
export interface BlockingRequest {
  url: string
  socketPath?: string
  headers: Record<string, string>
  body: string
  /** The request that a local listener must answer before it receives the token. */
  proof?: { path: string; expected: string }
}

/** Sends requests to a peer. */
export interface Transport {
  /** The remedy for a peer that cannot be reached. */
  readonly remedy: string
  /** Sends a request. Throws `NoResponseError` if a retry may succeed. */
  send(request: PeerRequest, signal: AbortSignal | undefined): Promise<Reply>
  /** Describes a call for the time of a callback, and returns the callback's result. Returns false if the peer was never reached. */
  describe?(body: string, send: (request: BlockingRequest) => boolean): boolean
  /** Clears the peer's cached address before a retry. */
  forget?(): void
  close?(): Promise<void>
}

/** The peer sent no response. `sent` is true if the peer may have received the request. */
export class NoResponseError extends Error {
  constructor(
    readonly sent: boolean,
    cause: unknown,
  ) {
    super(cause instanceof Error ? cause.message : String(cause), { cause })
  }
}

/** The request may have been received, but nothing shows that the peer is alive. */
export class UnansweredError extends NoResponseError {
  constructor(cause: unknown) {
    super(true, cause)
  }
}

/** The data directory names no peer. */
export class NoAddressError extends HyperspaceError {}

/** The listener responded without a valid proof, so it did not receive the token. */
export class ProofError extends Error {}

/** Returns the options with the URL and token of the environment. */
export function withEnvironment<Options extends PeerOptions>(options: Options): Options {
  const env = globalThis.process?.env ?? {}
  const url = options.url ?? (options.data === undefined ? env.HYPERSPACE_URL?.trim() : undefined)
  const token = options.token ?? env.HYPERSPACE_TOKEN?.trim()
  return url ? { ...options, url, ...(token ? { token } : {}) } : options
}

/** Returns the URL of a path in the API. A proxy can serve the peer below a path. */
export function urlOf(api: string, path: string): string {
  return api.replace(/\/rpc\/?$|\/?$/, '/') + path
}

/** Returns the request that posts a JSON-RPC call. */
export const rpcRequestOf = (body: string, accept: string): PeerRequest =>
  ({ method: 'POST', path: 'rpc', headers: { accept, 'content-type': 'application/json' }, body })

/** Returns whether a body is sent in pieces. */
export const isStreamed = (body: PeerRequest['body']): body is AsyncIterable<Uint8Array> => Symbol.asyncIterator in Object(body)

/** Returns a web stream that reads nothing ahead. */
export function toReadableStream(source: AsyncIterable<Uint8Array>): ReadableStream<Uint8Array> {
  const pieces = source[Symbol.asyncIterator]()
  const pull = async (stream: ReadableStreamDefaultController<Uint8Array>) => {
    const piece = await pieces.next()
    if (piece.done) stream.close()
    else stream.enqueue(piece.value)
  }
  return new ReadableStream({ pull, cancel: async () => void (await pieces.return?.()) }, { highWaterMark: 0 })
}

function toFetchBody(body: PeerRequest['body']): object {
  if (!isStreamed(body)) return { body: body ?? null, redirect: 'manual' }
  // Node.js keeps a copy of the whole body unless redirects are errors. Other runtimes lack that mode.
  const redirects = globalThis.process?.versions?.undici ? { redirect: 'error', window: null } : { redirect: 'manual' }
  return { body: toReadableStream(body), duplex: 'half', ...redirects }
}

/** Reaches a remote peer with web APIs only. The certificate authenticates the peer, so no proof is needed, and the data directory is never read. */
export class HttpsTransport implements Transport {
  readonly remedy = 'Check HYPERSPACE_URL, and that the peer runs with --remote-listen.'
  readonly #url: string
  readonly #token: string | undefined

  constructor(url: string, token: string | undefined) {
    this.#url = url
    this.#token = token
  }

  describe(body: string, send: (request: BlockingRequest) => boolean): boolean {
    return send({ url: urlOf(this.#url, 'rpc'), headers: { ...rpcRequestOf(body, 'application/json').headers, authorization: `Bearer ${this.#token}` }, body })
  }

  async send({ method, path, headers: given, body, size, responseSize = 0 }: PeerRequest, signal: AbortSignal | undefined): Promise<Reply> {
    // The error that fetch throws for an invalid header would quote the token.
    if (!this.#token || /[^!-~]/.test(this.#token)) {
      throw new HyperspaceError('UNAUTHORIZED', "A remote peer needs a token. Set HYPERSPACE_TOKEN to one from 'hyperspace token create NAME --remote'.")
    }
    const headers = { authorization: `Bearer ${this.#token}`, ...given }
    const pendingBytes = responseSize + (isStreamed(body) ? (size ?? Infinity) : (body?.length ?? 0))
    const silence = new SilenceWatch(signal)
    try {
      const response = await silence.during(fetch(urlOf(this.#url, path), { method, headers, ...toFetchBody(body), signal: silence.signal }), pendingBytes)
      return { status: response.status, isUnauthorized: response.headers.has('www-authenticate'), body: silence.read(response.body ?? new Blob([]).stream()) }
    } catch (error) {
      silence.close()
      if (error instanceof SilenceError) throw new UnansweredError(error)
      // Only Node.js reports that a request failed before it was sent.
      const cause = ((error as Error).cause ?? error) as { code?: string; syscall?: string }
      if (/CERT|UNABLE_TO_/.test(cause.code ?? '')) {
        throw new HyperspaceError('NO_PEER', `The peer's certificate is invalid (${String(cause)}). For a private one, set NODE_EXTRA_CA_CERTS.`, { cause })
      }
      const isUnsent = ['connect', 'getaddrinfo'].includes(cause.syscall ?? '') || /ECONNREFUSED|CONNECT_TIMEOUT/.test(cause.code ?? '')
      throw new NoResponseError(!isUnsent, cause)
    }
  }
}
