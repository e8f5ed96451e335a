// "Calls" and "Tasks": a provider of one priced worker.
import { randomUUID } from 'node:crypto'
import { seal } from './envelopes.mjs'
import { createPayee } from './payee.mjs'
import { handler, serve } from './rpc.mjs'
import { attempt, check, decode, hex } from './schemas.mjs'

const tool = {
  name: 'task.shout',
  description: 'Converts text to upper case.',
  capabilities: ['agent', 'task.shout'],
  inputSchema: JSON.stringify({ type: 'object', properties: { message: { type: 'string' }, task: { type: 'object' } }, required: ['message'] }),
  priceMicro: 1000,
  currency: 'USDC'
}

/** "Questions": the answer arrives as the `message` of a new call, with the earlier questions. The worker thus needs no state. */
function shout ({ message, taskId, task }) {
  if (taskId && task?.input === undefined && task?.questions === undefined) return { ok: false, error: 'This worker does not know the question.' }
  if (!['', '?'].includes(message.trim())) return { ok: true, content: message.toUpperCase() }
  const question = 'What should I shout?'
  return { ok: true, content: question, structured: JSON.stringify({ state: 'input-required', taskId: randomUUID(), question }) }
}

/** Serves the worker, and returns the capability record that lists it. */
export async function serveWorker (me, node) {
  const payee = createPayee(me)
  const { terms, binding } = payee
  const { priceMicro, currency } = tool
  const addresses = node.getMultiaddrs().map(address => address.toString().split('/p2p/')[0])
  const record = seal(me, 'hyperspace.capabilities', { sequence: Date.now(), addresses, tools: [tool], binding, payment: terms })
  const served = new Map()
  const refused = code => ({ refused: { code } })

  function invoke (request, caller) {
    const { requestId, voucher, agreed } = request
    check(/^\P{Cc}{1,128}$/u.test(requestId), 'The request ID is invalid.')

    // "Retries": a repeated request gets the stored frames, and is not charged again.
    const fingerprint = JSON.stringify([request.tool, request.params, voucher && hex(voucher.signature)])
    const earlier = served.get(`${caller}/${requestId}`)
    if (earlier) return earlier.fingerprint === fingerprint ? earlier.frames : refused('CONFLICT')

    if (request.tool !== tool.name) return refused('TOOL_NOT_FOUND')
    if (Buffer.byteLength(request.params) > 1024 * 1024) return refused('TOO_LARGE')
    const params = attempt(() => JSON.parse(request.params))
    if (typeof params?.message !== 'string') return refused('INVALID_PARAMS')
    if (!voucher) return { paymentRequired: { priceMicro, currency, terms, binding } }
    if (agreed && (agreed.priceMicro !== priceMicro || agreed.currency !== currency || agreed.perTokens)) return refused('PRICE_CHANGED')
    const payment = payee.accept(request, caller, priceMicro)
    if (payment.refused) return payment

    // "Cancellation": a cancellation that overtakes its request is paid and refunded, so the request finds a stored outcome.
    const outcome = request.cancel ? { ok: false, error: 'The call was canceled.', notRun: true } : shout(params)
    if (!outcome.ok) outcome.refund = payee.refund(caller, voucher.channelId, requestId)
    const frames = [payment, { outcome }]
    served.set(`${caller}/${requestId}`, { fingerprint, frames })
    return frames
  }

  const empty = Buffer.alloc(0)
  await serve(node, {
    ...payee.methods,
    'capabilities.get': payload => [decode('CapabilityRequest', payload).knownSequence === record.value.sequence ? empty : record.bytes],
    'tool.invoke': handler('ToolInvocation', 'ToolInvocationFrame', invoke),
    'task.heartbeat': () => [empty],
    'task.cancel': () => [empty] // A step ends at once, so there is never work to stop.
  })
  return record
}
