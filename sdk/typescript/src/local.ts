import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { type ClientRequest, type IncomingMessage, request } from 'node:http'
import { resolve as resolvePath } from 'node:path'
import { finished } from 'node:stream/promises'
import { type Endpoint, LocalPeer } from './peer.js'
import { PeerAgent, createProof, linkSocket } from './socket.js'
import { type BlockingRequest, NoResponseError, type PeerOptions, type PeerRequest, ProofError, type Reply, type Transport, isStreamed, rpcRequestOf, urlOf } from './transport.js'

const healthCall = JSON.stringify({ jsonrpc: '2.0', id: 1, method: 'node.health' })

/** Reaches the peer on this machine, through its socket or its loopback port. */
export class LocalTransport implements Transport {
  readonly remedy = "Run 'hyperspace start', or use new Hyperspace({ autostart: true })."
  // Close idle connections before the peer does, because a server-side close looks like a lost response.
  readonly #agent = new PeerAgent({ keepAlive: true, timeout: 30_000 })
  readonly #peer: LocalPeer
  readonly #project: string
  // A stranger's text affects only the client that read it.
  #id: string | undefined
  #lastEndpoint: Endpoint | undefined

  constructor(options: PeerOptions) {
    this.#project = options.folder ?? '.'
    this.#peer = new LocalPeer(options, endpoint => this.#isAlive(endpoint))
  }

  async send(sent: PeerRequest, signal: AbortSignal | undefined): Promise<Reply> {
    const response = await this.#send((this.#lastEndpoint = await this.#peer.find()), sent, signal)
    return { status: response.statusCode!, isUnauthorized: response.statusCode === 401, body: response }
  }

  describe(body: string, send: (request: BlockingRequest) => boolean): boolean {
    const [endpoint, address] = [this.#lastEndpoint, this.#agent.lastAddress]
    if (!endpoint) return false
    using link = endpoint.data && !address ? linkSocket(endpoint.data) : undefined
    const url = new URL(urlOf(endpoint.url, 'rpc'))
    const proof = createProof(endpoint.token, link ? '' : `${address}:${url.port}`)
    const headers = { ...this.#identify(endpoint), ...rpcRequestOf(body, 'application/json').headers }
    return send({ url: url.href, headers, body, proof, ...(link && { socketPath: link.path }) })
  }

  forget(): void {
    this.#peer.forget()
  }

  async close(): Promise<void> {
    this.#agent.destroy()
    await this.#peer.close()
  }

  async #isAlive(endpoint: Endpoint): Promise<boolean> {
    try {
      const response = await this.#send(endpoint, rpcRequestOf(healthCall, 'application/json'), undefined)
      await finished(response.resume())
      return response.statusCode === 200
    } catch {
      // Another process, possibly another peer, may now own the port.
      return false
    }
  }

  #identify({ token }: Endpoint): Record<string, string> {
    return {
      authorization: `Bearer ${token}`,
      'hyperspace-client': (this.#id ??= randomUUID()),
      'hyperspace-project': encodeURIComponent(resolvePath(this.#project)),
    }
  }

  #send(endpoint: Endpoint, { method, path, headers: given, body, size }: PeerRequest, signal: AbortSignal | undefined): Promise<IncomingMessage> {
    const length = isStreamed(body) ? size : Buffer.byteLength(body ?? '')
    const headers = { ...this.#identify(endpoint), ...given, ...(length === undefined ? {} : { 'content-length': length }) }
    return new Promise((resolve, reject) => {
      const options = { method, agent: this.#agent, endpoint, headers, ...(signal ? { signal, proofSignal: signal } : {}) }
      const sending = request(new URL(urlOf(endpoint.url, path)), options, resolve)

      // Node.js reports an abort only after the agent has supplied a connection.
      const abort = () => reject(signal!.reason)
      signal?.addEventListener('abort', abort)
      sending.once('close', () => signal?.removeEventListener('abort', abort))
      sending.on('error', (error: NodeJS.ErrnoException) =>
        reject(error instanceof ProofError && !endpoint.data ? error : new NoResponseError(error.syscall !== 'connect', error)),
      )
      if (isStreamed(body)) write(body, sending, signal).catch((error: Error) => sending.destroy(error))
      else sending.end(body)
    })
  }
}

// Unlike a pipeline, this reads no piece ahead, so a stream is still whole if the connection fails.
async function write(body: AsyncIterable<Uint8Array>, sending: ClientRequest, signal: AbortSignal | undefined): Promise<void> {
  for await (const piece of body) if (!sending.write(piece)) await once(sending, 'drain', signal ? { signal } : {})
  sending.end()
}
