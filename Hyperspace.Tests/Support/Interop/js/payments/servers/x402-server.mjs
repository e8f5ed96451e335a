// An unmodified x402 server (@x402/express) that charges 1000 units for /paid. An in-process facilitator verifies payments and settles them on chain.
import { createServer } from 'node:http'
import express from 'express'
import { paymentMiddleware, x402ResourceServer } from '@x402/express'
import { createSIWxResourceServerExtension, declareSIWxExtension, InMemorySIWxStorage } from '@x402/extensions/sign-in-with-x'
import { ExactEvmScheme } from '@x402/evm/exact/server'
import { terms } from './chain.mjs'
import { facilitator, network } from './facilitator.mjs'
import { listening } from './listening.mjs'

const resources = new x402ResourceServer({
  verify: (payload, requirements) => facilitator.verify(payload, requirements),
  settle: (payload, requirements) => facilitator.settle(payload, requirements),
  getSupported: async () => facilitator.getSupported(),
}).register(network, new ExactEvmScheme())
const paymentFlow = process.argv.at(-1).startsWith('upfront') ? { paymentFlow: 'upfront' } : {}
const app = express()
const accepts = {
  scheme: 'exact', network, payTo: terms.recipient, maxTimeoutSeconds: 120, extra: paymentFlow,
  price: { amount: '1000', asset: terms.token, extra: { name: terms.name, version: terms.version } },
}
app.use(paymentMiddleware({
  'GET /paid': { accepts, description: 'forty-two' },
  'POST /reversed': { accepts },
  'GET /members': { accepts: [], extensions: declareSIWxExtension({ network }) },
}, resources.registerExtension(createSIWxResourceServerExtension({ origin: 'http://127.0.0.1', storage: new InMemorySIWxStorage() }))))
app.get('/paid', (req, res) => 'fail' in req.query ? res.status(400).send('No such report.') : res.send('42'))
app.post('/reversed', express.raw({ type: '*/*', limit: '20mb' }), (req, res) => res.type(req.get('content-type')).send(req.body.reverse()))
const server = createServer(app)
listening(server)
server.listen(0, '127.0.0.1')
