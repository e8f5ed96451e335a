// "RPC": one call per stream, in length-prefixed frames.
import { lpStream } from '@libp2p/utils'
import { attempt, check, decode, encode } from './schemas.mjs'

const PROTOCOL = '/hyperspace/rpc/1.0.0'
const [UNIMPLEMENTED, INVALID_ARGUMENT] = [4, 5]
const deadlineMs = 30_000
const maxFrame = 4 * 1024 * 1024 + 1024
const framed = stream => lpStream(stream, { maxDataLength: maxFrame, maxBufferSize: 2 * maxFrame })

/** Yields the payload of each response frame, and throws unless the callee finishes with `end`. */
export async function * callStream (connection, method, payload) {
  const signal = AbortSignal.timeout(deadlineMs)
  const stream = await connection.newStream(PROTOCOL, { signal })
  const frames = framed(stream)
  try {
    await frames.write(encode('Request', { version: 1, method, payload, deadlineMs }), { signal })
    await stream.close({ signal })
    while (true) {
      const response = decode('Response', (await frames.read({ signal })).subarray())
      if (response.frame === 'payload') yield response.payload
      if (response.frame === 'end') return
      if (response.frame === 'error') throw new Error(`status ${response.error.status}, ${response.error.message}`)
    }
  } catch (error) {
    stream.abort(error)
    throw new Error(`${method} failed: ${error.message}`)
  }
}

/** Makes a unary call, and returns its only payload. */
export async function call (connection, method, payload) {
  const payloads = []
  for await (const frame of callStream(connection, method, payload)) payloads.push(frame)
  check(payloads.length === 1, `${method} returned ${payloads.length} payloads`)
  return payloads[0]
}

/** Makes a handler from a function of a decoded request and the caller's peer ID. The function returns one message, or an array for a stream. */
export const handler = (requestType, responseType, respond) => (payload, caller) =>
  [respond(decode(requestType, payload), caller)].flat().map(response => encode(responseType, response))

/** Serves `methods`, which maps each name to a handler. A handler returns its payloads, and throws if the request is malformed. */
export function serve (node, methods) {
  function respond (request, caller) {
    if (request?.version !== 1 || !Object.hasOwn(methods, request.method)) return [{ error: { status: request ? UNIMPLEMENTED : INVALID_ARGUMENT } }]
    try {
      return [...methods[request.method](request.payload, caller).map(payload => ({ payload })), { end: {} }]
    } catch (error) {
      return [{ error: { status: INVALID_ARGUMENT, message: error.message } }]
    }
  }
  return node.handle(PROTOCOL, async (stream, connection) => {
    const signal = AbortSignal.timeout(deadlineMs)
    const frames = framed(stream)
    const bytes = (await frames.read({ signal })).subarray()
    const responses = respond(attempt(() => decode('Request', bytes)), connection.remotePeer.toString())
    await frames.writeV(responses.map(response => encode('Response', response)), { signal })
    await stream.close({ signal })
  })
}
