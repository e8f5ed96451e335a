import { signal } from '@preact/signals'
import type { Api, PeerEvents } from '../../../sdk/typescript/src/api'
import { isReviewPage, provenToken } from './auth'
import { parseJson } from './json'
import { link } from './review-link'

/** The connection state. A lost connection is retried automatically. An ended session requires a new sign-in. */
export type Connection = 'connecting' | 'open' | 'lost' | 'ended'

export const connection = signal<Connection>('connecting')

/** A counter that increments on each connection, so that queries run again after a reconnect. */
export const generation = signal(0)

/** An error returned by the peer, with a stable code and a message that includes the remedy. */
export class CallError extends Error {
  constructor(message: string, readonly code: string) {
    super(message)
  }
}

interface Reply {
  id?: number
  result?: unknown
  error?: { message: string; data?: { code?: string } }
  method?: string
  params?: unknown
}

const maxBackoff = 5000
const postTimeout = 90_000
const pending = new Map<number, { resolve(result: unknown): void; reject(error: Error): void }>()
const listeners = new Set<(events: PeerEvents) => void>()
let socket: WebSocket | undefined
let lastId = 0
let backoff = 250

/** Connects to the peer, and reconnects whenever the connection closes. */
export async function connect(): Promise<void> {
  const token = await provenToken().catch(() => undefined)
  if (token === undefined) return reconnect()
  if (token === null) return void (connection.value = 'ended')
  const opened = new WebSocket(`ws://${location.host}/ws?token=${token}`)
  socket = opened
  opened.onopen = () => {
    backoff = 250
    connection.value = 'open'
    generation.value++
  }
  opened.onmessage = message => handleMessage(parseJson(message.data) as Reply)
  opened.onclose = reconnect
}

/** Registers a listener for the peer's events. Returns a function that removes the listener. */
export function listen(listener: (events: PeerEvents) => void): () => void {
  listeners.add(listener)
  return () => void listeners.delete(listener)
}

/** Returns the contents of a file. */
export async function openFile(hash: string): Promise<ReadableStream<Uint8Array<ArrayBuffer>>> {
  const token = await provenToken()
  if (!token) throw new CallError('Not connected to the peer.', 'DISCONNECTED')
  const response = await fetch(`/files/${hash}`, { headers: { Authorization: `Bearer ${token}` } })
  if (response.ok) return response.body!
  const { error, code = 'INTERNAL' } = (await response.json()) as { error: string; code?: string }
  throw new CallError(error, code)
}

function call(method: string, params: unknown = {}): Promise<unknown> {
  if (socket?.readyState !== WebSocket.OPEN) return Promise.reject(new CallError('Not connected to the peer.', 'DISCONNECTED'))
  const id = ++lastId
  socket.send(JSON.stringify({ jsonrpc: '2.0', id, method, params }))
  return new Promise((resolve, reject) => pending.set(id, { resolve, reject }))
}

/** Calls the remote listener, which has no WebSocket. */
async function post(method: string, params: unknown): Promise<unknown> {
  const headers = { Authorization: `Bearer ${link?.token ?? ''}`, 'Content-Type': 'application/json' }
  const body = JSON.stringify({ jsonrpc: '2.0', id: 1, method, params })
  const response = await fetch('/rpc', { method: 'POST', headers, body, signal: AbortSignal.timeout(postTimeout) }).catch(() => undefined)
  if (response?.status === 401 || response?.status === 403) connection.value = 'ended'
  const reply = response?.ok ? ((await response.json().catch(() => undefined)) as Reply | undefined) : undefined
  if (!reply) throw new CallError('The peer did not respond. Try again in a moment.', 'DISCONNECTED')
  const { result, error } = reply
  if (error) throw new CallError(error.message, error.data?.code ?? 'INTERNAL')
  return result
}

function handleMessage(reply: Reply): void {
  if (reply.method === 'node.events') {
    for (const listener of listeners) listener(reply.params as PeerEvents)
    return
  }
  const call = pending.get(reply.id ?? 0)
  pending.delete(reply.id ?? 0)
  if (reply.error) call?.reject(new CallError(reply.error.message, reply.error.data?.code ?? 'INTERNAL'))
  else call?.resolve(reply.result)
}

function reconnect(): void {
  for (const { reject } of pending.values()) reject(new CallError('The connection to the peer was lost.', 'DISCONNECTED'))
  pending.clear()
  connection.value = 'lost'
  setTimeout(connect, backoff)
  backoff = Math.min(backoff * 2, maxBackoff)
}

function createProxy(name: string): unknown {
  return new Proxy(() => undefined, {
    get: (_, member: string) => createProxy(name ? `${name}.${member}` : member),
    apply: (_, __, [params]: unknown[]) => (isReviewPage ? post : call)(name, params),
  })
}

/** A proxy for the peer's API, with the TypeScript SDK's types. */
export const peer = createProxy('') as Api
