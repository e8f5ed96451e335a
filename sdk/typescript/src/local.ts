import { randomUUID } from 'node:crypto'
import { type IncomingMessage, request } from 'node:http'
import { resolve as resolvePath } from 'node:path'
import { finished } from 'node:stream/promises'
import { type Endpoint, LocalPeer } from './peer.js'
import { PeerAgent } from './socket.js'
import { NoResponseError, type PeerOptions, ProofError, type Reply, type Transport, rpcUrlOf } from './transport.js'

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

  constructor(options: PeerOptions) {
    this.#project = options.folder ?? '.'
    this.#peer = new LocalPeer(options, endpoint => this.#isAlive(endpoint))
  }

  async post(body: string, accept: string, signal: AbortSignal | undefined): Promise<Reply> {
    const response = await this.#send(await this.#peer.find(), body, accept, signal)
    return { status: response.statusCode!, isUnauthorized: response.statusCode === 401, body: response }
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
      const response = await this.#send(endpoint, healthCall, 'application/json', undefined)
      await finished(response.resume())
      return response.statusCode === 200
    } catch {
      // Another process, possibly another peer, may now own the port.
      return false
    }
  }

  #send(endpoint: Endpoint, body: string, accept: string, signal: AbortSignal | undefined): Promise<IncomingMessage> {
    const headers = {
      authorization: `Bearer ${endpoint.token}`,
      'hyperspace-client': (this.#id ??= randomUUID()),
      'hyperspace-project': encodeURIComponent(resolvePath(this.#project)),
      accept,
      'content-type': 'application/json',
      'content-length': Buffer.byteLength(body),
    }
    return new Promise((resolve, reject) => {
      const options = { method: 'POST', agent: this.#agent, endpoint, headers, ...(signal ? { signal, proofSignal: signal } : {}) }
      const sending = request(new URL(rpcUrlOf(endpoint.url)), options, resolve)

      // Node.js reports an abort only after the agent has supplied a connection.
      const abort = () => reject(signal!.reason)
      signal?.addEventListener('abort', abort)
      sending.once('close', () => signal?.removeEventListener('abort', abort))
      sending.on('error', (error: NodeJS.ErrnoException) =>
        reject(error instanceof ProofError && !endpoint.data ? error : new NoResponseError(error.syscall !== 'connect', error)),
      )
      sending.end(body)
    })
  }
}
