// The unmodified x402 facilitator (exact, upto, batch-settlement) for an anvil chain. Prints its URL once it listens.
// It has no receiver authorizer key, so sellers sign their own claims and refunds. Arguments: RPC_URL [PORT]
// In front of it are the limits of hosted facilitators. PUT /limits replaces them, and returns the requests since the previous call.
import { createServer } from 'node:http'
import { json } from 'node:stream/consumers'
import { x402Facilitator } from '@x402/core/facilitator'
import { toFacilitatorEvmSigner } from '@x402/evm'
import { BatchSettlementEvmScheme } from '@x402/evm/batch-settlement/facilitator'
import { ExactEvmScheme } from '@x402/evm/exact/facilitator'
import { UptoEvmScheme } from '@x402/evm/upto/facilitator'
import { createWalletClient, defineChain, http, publicActions } from 'viem'
import { generatePrivateKey, privateKeyToAccount } from 'viem/accounts'
import { anvil } from './anvil.mjs'

const [, , url, port = 0] = process.argv
const account = privateKeyToAccount(generatePrivateKey())
await anvil(url).addGas(account.address)
const id = Number(await anvil(url).rpc('eth_chainId'))
const chain = defineChain({ id, name: 'local', nativeCurrency: { name: 'Ether', symbol: 'ETH', decimals: 18 }, rpcUrls: { default: { http: [url] } } })
const wallet = createWalletClient({ account, chain, transport: http(), pollingInterval: 20 }).extend(publicActions)

// Concurrent requests would otherwise use the same nonce.
let previous = Promise.resolve()
const serialized = send => args => (previous = Promise.allSettled([previous]).then(() => send(args)))
const signer = toFacilitatorEvmSigner({
  ...wallet,
  address: account.address,
  writeContract: serialized(wallet.writeContract),
  sendTransaction: serialized(wallet.sendTransaction),
})
const facilitator = new x402Facilitator()
for (const Scheme of [ExactEvmScheme, UptoEvmScheme, BatchSettlementEvmScheme]) facilitator.register(`eip155:${id}`, new Scheme(signer))

const defaults = {
  // Dexter's minimum on Base, which it lists in /supported or reports as null.
  minimum: 1500,
  minimumSchemes: ['exact'],
  listsMinimum: true,
  transferMethod: null,
  // Circle's API key. Some facilitators serve /supported without one.
  token: null,
  hasPublicList: false,
  // The number of settlements to answer with 429.
  busy: 0,
  isDown: false,
  // Lowercase addresses whose payments are verified, but not settled.
  rejectedPayers: [],
}
let limits = { ...defaults }
let requests = []

async function getSupported() {
  const supported = await facilitator.getSupported()
  const kinds = supported.kinds.map(kind => {
    const extra = { ...kind.extra }
    if (limits.minimumSchemes.includes(kind.scheme)) extra.minPaymentAmountAtomic = limits.listsMinimum ? String(limits.minimum) : null
    if (kind.scheme === 'exact' && limits.transferMethod) extra.assetTransferMethod = limits.transferMethod
    return { ...kind, extra }
  })
  return { ...supported, kinds }
}

async function pay(request, method, refuse) {
  const { paymentPayload, paymentRequirements } = await json(request)
  const { scheme, amount } = paymentRequirements
  if (limits.minimumSchemes.includes(scheme) && Number(amount) < limits.minimum) return refuse('policy:amount_below_floor')
  const { from } = paymentPayload.payload.authorization ?? paymentPayload.payload.permit2Authorization ?? {}
  if (method === 'settle' && limits.rejectedPayers.includes(from?.toLowerCase())) return refuse('kyt_risk_detected')
  return facilitator[method](paymentPayload, paymentRequirements)
}

const routes = {
  'GET /supported': getSupported,
  'POST /verify': request => pay(request, 'verify', invalidReason => ({ isValid: false, invalidReason })),
  'POST /settle': request => pay(request, 'settle', errorReason => ({ success: false, errorReason, transaction: '', network: `eip155:${id}` })),
}
const server = createServer(async (request, response) => {
  const reply = (status, body, headers) => response.writeHead(status, { 'content-type': 'application/json', ...headers }).end(JSON.stringify(body))
  if (request.url === '/limits') {
    limits = { ...defaults, ...(await json(request)) }
    return reply(200, requests.splice(0))
  }

  requests = [...requests.slice(-9999), request.url]
  const needsToken = limits.token && !(limits.hasPublicList && request.url === '/supported')
  if (limits.isDown) return reply(503, { error: 'Service unavailable' })
  if (needsToken && request.headers.authorization !== `Bearer ${limits.token}`) return reply(401, { code: 401, message: 'Invalid credentials.' })
  if (request.url === '/settle' && limits.busy-- > 0) return reply(429, { code: 429, message: 'Too many requests.' }, { 'retry-after': '1' })
  const route = routes[`${request.method} ${request.url}`]
  try {
    route ? reply(200, await route(request)) : reply(404, { error: 'Not found' })
  } catch (error) {
    reply(500, { error: error.message })
  }
})
server.listen(Number(port), '127.0.0.1', () => console.log(`http://127.0.0.1:${server.address().port}`))
