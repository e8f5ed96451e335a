import { createHash, createHmac, randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { mkdtempSync, rmSync, symlinkSync } from 'node:fs'
import { Agent, type ClientRequestArgs } from 'node:http'
import { type NetConnectOpts, type Socket, connect } from 'node:net'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import type { Duplex } from 'node:stream'
import type { Endpoint } from './peer.js'
import { ProofError } from './transport.js'

const maxSocketPathBytes = 103
const maxProofBytes = 4096

// A follower in a cluster holds a connection while it waits for a leader.
const proofTimeoutMs = 90_000

// Node.js does not pass a request's own signal to the agent.
type ProofOptions = ClientRequestArgs & { endpoint: Endpoint; proofSignal?: AbortSignal }

/** An agent that uses a connection only after the listener has proved that it knows the token. Each request must pass its `endpoint`. */
export class PeerAgent extends Agent {
  /** The IP address of the last proven connection, or undefined for a socket in a data directory. */
  lastAddress: string | undefined

  override createConnection(options: ClientRequestArgs, done?: (error: Error | null, socket: Duplex) => void): undefined {
    openProven(options as ProofOptions).then(
      socket => {
        this.lastAddress = socket.remoteAddress
        done!(null, socket)
      },
      (error: Error) => done!(Object.assign(error, { syscall: 'connect' }), undefined!),
    )
  }
}

async function openProven({ endpoint, host, port, proofSignal }: ProofOptions): Promise<Socket> {
  // A peer without a socket still serves its port. Node.js has no Unix domain sockets on Windows.
  const local = endpoint.data && process.platform !== 'win32' ? await openUnix(endpoint.data).catch(() => undefined) : undefined
  const socket = local ?? (await open({ host: host!, port: Number(port), noDelay: true }))
  const proof = createProof(endpoint.token, local ? '' : `${socket.remoteAddress}:${socket.remotePort}`)
  socket.write(`GET ${proof.path} HTTP/1.1\r\nHost: localhost\r\n\r\n`)
  const abort = () => socket.destroy()
  proofSignal?.addEventListener('abort', abort)
  const head = await readHead(socket)
  proofSignal?.removeEventListener('abort', abort)
  if (head.includes(`Hyperspace-Proof: ${proof.expected}`)) return socket
  socket.destroy()
  if (!head || head.startsWith('HTTP/1.1 503')) throw new Error('The peer is starting or stopping.')
  throw new ProofError(`The listener at ${endpoint.url} did not prove that it knows the token, so the token was not sent.`)
}

/** Returns the request for a listener's proof, and the right answer. The address is that of a port, or empty for a socket. */
export function createProof(token: string, address: string): { path: string; expected: string } {
  const hash = createHash('sha256').update(token).digest()
  const nonce = randomUUID()
  const expected = createHmac('sha256', hash).update(`${address} ${nonce}`).digest('hex')
  return { path: `/proof?id=${hash.toString('hex', 0, 8)}&nonce=${nonce}${address && '&tcp'}`, expected }
}

async function open(options: NetConnectOpts): Promise<Socket> {
  const socket = connect(options)
  await once(socket, 'connect')
  return socket
}

async function openUnix(data: string): Promise<Socket> {
  using link = linkSocket(data)
  return await open({ path: link.path })
}

/** Returns the path of the socket in a data directory. A long path is shortened with a link in a private temporary directory. */
export function linkSocket(data: string): { path: string } & Disposable {
  const path = resolve(data, 'api.sock')
  if (Buffer.byteLength(path) <= maxSocketPathBytes) return { path, [Symbol.dispose]() {} }
  const temporary = mkdtempSync(join(tmpdir(), 'hs-'))
  symlinkSync(path, join(temporary, 'api.sock'))
  return { path: join(temporary, 'api.sock'), [Symbol.dispose]: () => rmSync(temporary, { recursive: true }) }
}

/** Returns the head of an HTTP response, or the part that arrived before the connection ended. */
function readHead(socket: Socket): Promise<string> {
  return new Promise(resolve => {
    let head = ''
    const finish = () => {
      clearTimeout(timer)
      socket.off('data', read).off('close', finish)
      resolve(head)
    }
    const read = (part: Buffer) => {
      head += part.toString('latin1')
      if (head.includes('\r\n\r\n') || head.length > maxProofBytes) finish()
    }
    const timer = setTimeout(finish, proofTimeoutMs)
    socket.on('data', read).on('close', finish).once('error', finish)
  })
}
