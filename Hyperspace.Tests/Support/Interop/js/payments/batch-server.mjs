// Checks another implementation against the unmodified batch-settlement package. Reads one JSON job from stdin and prints one line of JSON.
//   vectors: [{privateKey, network, config, amount}]; the package computes each channel ID and signs each voucher
//   payloads: x402 payloads that the unmodified server verifies and settles in order. The server then claims, settles and refunds.
import { json } from 'node:stream/consumers'
import { HTTPFacilitatorClient, x402ResourceServer } from '@x402/core/server'
import { computeChannelId, signVoucher } from '@x402/evm/batch-settlement/client'
import { BatchSettlementEvmScheme } from '@x402/evm/batch-settlement/server'
import { privateKeyToAccount } from 'viem/accounts'

const job = await json(process.stdin)
const sign = ({ privateKey, network, config, amount }) => signVoucher(privateKeyToAccount(privateKey), computeChannelId(config, network), amount, network)
const vouchers = await Promise.all(job.vectors.map(sign))

const network = 'eip155:8453'
const facilitator = new HTTPFacilitatorClient({ url: job.facilitator })
const receiverAuthorizerSigner = privateKeyToAccount(job.authorizerKey)
const scheme = new BatchSettlementEvmScheme(job.receiver, { receiverAuthorizerSigner, withdrawDelay: job.withdrawDelay })
const server = new x402ResourceServer(facilitator).register(network, scheme)
await server.initialize()
const [accepted] = await server.buildPaymentRequirements({ scheme: 'batch-settlement', network, payTo: job.receiver, price: job.price })
const results = []
for (const payload of job.payloads) {
  const payment = { x402Version: 2, accepted, payload }
  const verified = await server.verifyPayment(payment, accepted)
  const settled = verified.isValid ? await server.settlePayment(payment, accepted) : { errorReason: verified.invalidReason }
  results.push(settled.errorReason ?? settled.extra.channelState.chargedCumulativeAmount)
}

const manager = scheme.createChannelManager(facilitator, network)
await manager.claimAndSettle()
await manager.refund()
console.log(JSON.stringify({ vouchers, results }))
