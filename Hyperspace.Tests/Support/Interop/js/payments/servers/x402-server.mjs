// An unmodified x402 server (@x402/express) that charges 1000 units for /paid. An in-process facilitator verifies payments and settles them on chain.
import { createServer } from 'node:http'
import express from 'express'
import { paymentMiddleware, x402ResourceServer } from '@x402/express'
import { x402Facilitator } from '@x402/core/facilitator'
import { toFacilitatorEvmSigner } from '@x402/evm'
import { ExactEvmScheme as FacilitatorScheme } from '@x402/evm/exact/facilitator'
import { ExactEvmScheme } from '@x402/evm/exact/server'
import { account, terms, wallet } from './chain.mjs'
import { listening } from './listening.mjs'

const network = `eip155:${terms.chainId}`
// With the last argument "impatient", the facilitator waits only a second for a block.
const patience = process.argv.at(-1) === 'impatient' ? { timeout: 1000 } : {}
const waitForTransactionReceipt = options => wallet.waitForTransactionReceipt({ ...options, ...patience })
const signer = toFacilitatorEvmSigner({ ...wallet, waitForTransactionReceipt, address: account.address })
const facilitator = new x402Facilitator().register(network, new FacilitatorScheme(signer))
const resources = new x402ResourceServer({
  verify: (payload, requirements) => facilitator.verify(payload, requirements),
  settle: (payload, requirements) => facilitator.settle(payload, requirements),
  getSupported: async () => facilitator.getSupported(),
}).register(network, new ExactEvmScheme())
const app = express()
app.use(paymentMiddleware({
  'GET /paid': {
    accepts: {
      scheme: 'exact', network, payTo: terms.recipient, maxTimeoutSeconds: 120,
      price: { amount: '1000', asset: terms.token, extra: { name: terms.name, version: terms.version } },
    },
    description: 'forty-two',
  },
}, resources))
app.get('/paid', (req, res) => res.send('42'))
const server = createServer(app)
listening(server)
server.listen(0, '127.0.0.1')
