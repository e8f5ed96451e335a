// The unmodified x402 client pays the unmodified x402 server three times with batch-settlement. The server then claims, settles and refunds.
// Neither has gas. Prints the token balances after each stage. Arguments: RPC_URL FACILITATOR_URL
import { x402Client } from '@x402/core/client'
import { HTTPFacilitatorClient, x402ResourceServer } from '@x402/core/server'
import { BatchSettlementEvmScheme as ClientScheme } from '@x402/evm/batch-settlement/client'
import { BatchSettlementEvmScheme as ServerScheme } from '@x402/evm/batch-settlement/server'
import { generatePrivateKey, privateKeyToAccount } from 'viem/accounts'
import { addresses, anvil } from './anvil.mjs'

const [, , rpcUrl, url] = process.argv
const network = 'eip155:8453'
const chain = anvil(rpcUrl)
const [payer, receiver, authorizer] = [0, 1, 2].map(() => privateKeyToAccount(generatePrivateKey()))
await chain.mint(payer.address, 1_000_000)
const balances = async () => ({
  payer: await chain.tokensOf(payer.address),
  receiver: await chain.tokensOf(receiver.address),
  escrow: await chain.tokensOf(addresses.escrow),
})

const facilitator = new HTTPFacilitatorClient({ url })
const scheme = new ServerScheme(receiver.address, { receiverAuthorizerSigner: authorizer })
const server = new x402ResourceServer(facilitator).register(network, scheme)
await server.initialize()
const accepts = await server.buildPaymentRequirements({ scheme: 'batch-settlement', network, payTo: receiver.address, price: '$0.001' })
const client = new x402Client().register(network, new ClientScheme(payer))
for (let i = 0; i < 3; i++) {
  const paymentPayload = await client.createPaymentPayload({ x402Version: 2, resource: { url: 'http://127.0.0.1/paid' }, accepts })
  const verified = await server.verifyPayment(paymentPayload, accepts[0])
  if (!verified.isValid) throw new Error(JSON.stringify(verified))
  const settleResponse = await server.settlePayment(paymentPayload, accepts[0])
  if (!settleResponse.success) throw new Error(JSON.stringify(settleResponse))
  await client.handlePaymentResponse({ paymentPayload, requirements: accepts[0], settleResponse })
}

const deposited = await balances()
const manager = scheme.createChannelManager(facilitator, network)
await manager.claimAndSettle()
const settled = await balances()
await manager.refund()
console.log(JSON.stringify({ deposited, settled, refunded: await balances() }))
