import { randomUUID, timingSafeEqual } from 'node:crypto'
import { once } from 'node:events'
import { type IncomingMessage, type ServerResponse, createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { json } from 'node:stream/consumers'
import type { ToolOffer, ToolRegisterParams } from './api.js'
import type { Connection } from './connection.js'
import { HyperspaceError, TaskError } from './errors.js'
import { blocksOf } from './files.js'

/**
 * A function that implements a tool. Returns a string, JSON data, a file (`File`, `Blob`, `Uint8Array`), a `URL`, or an array of files and strings.
 * If the function throws, the caller is refunded and receives only the message of a `TaskError`. `signal` is aborted when the peer stops waiting.
 */
export type ToolFunction<Params> = (params: Params, call: { signal: AbortSignal }) => unknown

/** Options for `tool.offer`. `name` defaults to the function's name, and `inputSchema` to any object. */
export type OfferOptions = Pick<ToolRegisterParams, 'description'> & Partial<Omit<ToolRegisterParams, 'provider' | 'perTokens'>>

/** A function that is offered as a tool. `await using` withdraws the tool. */
export interface OfferedTool extends AsyncDisposable {
  /** The tool ID, in the form PEER/NAME. */
  readonly id: string
  /** A description of who can call the tool, and of how to publish it. */
  readonly access: string
  /** Withdraws the tool and aborts its running calls. */
  close(): Promise<void>
}

/** Serves a function on a loopback port that only the peer can call, and registers it as a tool. The offer is in `open` until it is closed. */
export async function offer<Params>(connection: Connection, run: ToolFunction<Params>, options: OfferOptions, open: Set<OfferedTool>): Promise<OfferedTool> {
  const name = typeof run === 'function' && (options?.name ?? run.name)
  if (!name) throw new HyperspaceError('INVALID_PARAMS', "Pass a function and its options, as in tool.offer(add, { name: 'add', description: '…' }).")
  const authorization = Buffer.from(`Bearer ${randomUUID()}`)
  const server = createServer((request, response) => {
    const given = Buffer.from(request.headers.authorization ?? '')
    if (given.length === authorization.length && timingSafeEqual(given, authorization)) void respond(name, run, request, response)
    else response.writeHead(401).end()
  })
  // The peer closes idle connections. A server-side close could collide with a call.
  server.keepAliveTimeout = 0
  const stop = () => server.close().closeAllConnections()
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/`
  const provider = { type: 'http', url, headers: { Authorization: authorization.toString() } }
  const { toolId, access } = (await connection.call('tool.register', { inputSchema: { type: 'object' }, ...options, name, provider }).catch(error => {
    stop()
    throw error
  })) as ToolOffer
  const close = async () => {
    if (open.delete(offered)) await connection.call('tool.unregister', { name }).finally(stop)
  }
  const offered: OfferedTool = { id: toolId, access, close, [Symbol.asyncDispose]: close }
  open.add(offered)
  return offered
}

async function respond<Params>(name: string, run: ToolFunction<Params>, request: IncomingMessage, response: ServerResponse): Promise<void> {
  const abandoned = new AbortController()
  response.once('close', () => response.writableEnded || abandoned.abort())
  const send = (status: number, [type, body]: [string, string]) =>
    response.writeHead(status, { 'Content-Type': `${type}; charset=utf-8`, 'Hyperspace-Function': 'true' }).end(body)
  try {
    send(200, await serialize(await run((await json(request)) as Params, { signal: abandoned.signal })))
  } catch (error) {
    // An unexpected error can contain secrets, so it stays on this machine.
    if (!(error instanceof TaskError) && !abandoned.signal.aborted) console.error(`Tool ${name} failed:`, error)
    if (error instanceof TaskError) send(422, ['text/plain', error.message])
    else send(500, ['text/plain', 'The function failed with an unexpected error.'])
  }
}

async function serialize(result: unknown): Promise<[string, string]> {
  if (result === undefined || result === null || typeof result === 'string') return ['text/plain', result ?? '']
  const blocks = await blocksOf(result)
  return blocks ? ['application/vnd.hyperspace.blocks+json', JSON.stringify(blocks)] : ['application/json', JSON.stringify(result)]
}
