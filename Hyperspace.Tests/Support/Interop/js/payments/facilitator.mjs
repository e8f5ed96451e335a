// The unmodified x402 facilitator (exact, upto, batch-settlement) for an anvil chain. Prints its URL once it listens.
// It has no receiver authorizer key, so sellers sign their own claims and refunds. Arguments: RPC_URL [PORT]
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

const routes = {
  'GET /supported': () => facilitator.getSupported(),
  'POST /verify': request => json(request).then(body => facilitator.verify(body.paymentPayload, body.paymentRequirements)),
  'POST /settle': request => json(request).then(body => facilitator.settle(body.paymentPayload, body.paymentRequirements)),
}
const server = createServer(async (request, response) => {
  const reply = (status, body) => response.writeHead(status, { 'content-type': 'application/json' }).end(JSON.stringify(body))
  const route = routes[`${request.method} ${request.url}`]
  try {
    route ? reply(200, await route(request)) : reply(404, { error: 'Not found' })
  } catch (error) {
    reply(500, { error: error.message })
  }
})
server.listen(Number(port), '127.0.0.1', () => console.log(`http://127.0.0.1:${server.address().port}`))
