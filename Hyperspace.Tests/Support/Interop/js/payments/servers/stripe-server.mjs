// An unmodified mppx server that charges 0.50 USD with stripe/charge, using the official Stripe client.
// /v1 is a fake Stripe API, used by both buyer and seller, that enforces token limits as Stripe documents them. Its accounts are BUYER_KEY (the
// argument) and sk_test_seller.
//   /paid    charges and responds
//   /lost    charges, then drops the connection instead of sending its first response
//   /euro    charges in euros
//   /counts  returns the fake API's counters
import { createServer } from 'node:http'
import { Mppx, Request, Store } from 'mppx/server'
import { charge } from 'mppx/stripe/server'
import Stripe from 'stripe'
import { listening } from './listening.mjs'

const version = '2026-07-29.preview'
const [, , buyerKey] = process.argv
const isTest = buyerKey.includes('_test_')
const [issue, look, revoke] = isTest
  ? ['/v1/test_helpers/shared_payment/granted_tokens', '/v1/shared_payment/granted_tokens', '/v1/test_helpers/shared_payment/granted_tokens']
  : ['/v1/shared_payment/issued_tokens', '/v1/shared_payment/issued_tokens', '/v1/shared_payment/issued_tokens']
const wanted = ['payment_method', 'usage_limits[currency]', 'usage_limits[max_amount]', 'usage_limits[expires_at]', ...(isTest ? [] : ['seller_details[network_business_profile]'])]
const tokens = new Map()
const answered = new Map()
const counts = { tokens: 0, charges: 0, declined: 0, revoked: 0 }

const refused = (message, status = 400, type = 'invalid_request_error', code) => ({ status, body: { error: { type, code, message } } })
const shown = (token) => ({
  status: 200,
  body: {
    id: token.id, object: isTest ? 'shared_payment.granted_token' : 'shared_payment.issued_token', livemode: !isTest, deactivated_reason: token.reason,
    usage_details: { amount_captured: { value: token.captured, currency: token.currency } },
    usage_limits: { currency: token.currency, expires_at: token.expires, max_amount: token.max },
  },
})

function makeToken(form) {
  const unknown = [...form.keys()].find((name) => !wanted.includes(name))
  const missing = wanted.find((name) => !form.get(name))
  if (unknown || missing) return refused(unknown ? `Received unknown parameter: ${unknown}` : `Missing required param: ${missing}.`)
  const expires = Number(form.get('usage_limits[expires_at]'))
  if (!(expires > Date.now() / 1000)) return refused('expires_at must be in the future.')
  const token = {
    id: `spt_${tokens.size + 1}`, method: form.get('payment_method'), currency: form.get('usage_limits[currency]'),
    max: Number(form.get('usage_limits[max_amount]')), expires, seller: form.get('seller_details[network_business_profile]') ?? 'profile_1', captured: 0, reason: null,
  }
  tokens.set(token.id, token)
  counts.tokens++
  return shown(token)
}

function makePaymentIntent(form) {
  const token = tokens.get(form.get('shared_payment_granted_token'))
  const amount = Number(form.get('amount'))
  if (token?.seller !== 'profile_1') return refused('No such shared_payment_granted_token.')
  if (token.reason || token.expires <= Date.now() / 1000) return refused(`The shared payment token is ${token.reason ?? 'expired'}.`)
  if (form.get('currency') !== token.currency || amount !== token.max) return refused('The amount or currency is not the one of the shared payment token.')
  if (token.method === 'pm_card_visa_chargeDeclined') {
    counts.declined++
    return refused('Your card was declined.', 402, 'card_error', 'card_declined')
  }
  Object.assign(token, { captured: amount, reason: 'consumed' })
  counts.charges++
  return { status: 200, body: { id: `pi_${counts.charges}`, object: 'payment_intent', amount, currency: token.currency, status: 'succeeded' } }
}

function standIn(req, path, body) {
  const [scheme, secret] = (req.headers.authorization ?? '').split(' ')
  const key = scheme === 'Basic' ? atob(secret).slice(0, -1) : secret
  if (key !== (path === '/v1/payment_intents' ? 'sk_test_seller' : buyerKey)) return refused(`Invalid API Key provided: ${key}`, 401)
  if (req.headers['stripe-version'] !== version) return refused('This API is in preview: set Stripe-Version to a preview version.')
  if (req.method === 'GET') {
    const token = path.startsWith(`${look}/`) && tokens.get(path.slice(look.length + 1))
    return token ? shown(token) : refused('No such token.', 404)
  }
  const earlier = answered.get(req.headers['idempotency-key'])
  if (earlier) return earlier.asked === path + body ? { ...earlier.answer, replayed: true } : refused('Keys for idempotent requests can only be used with the same parameters.')
  const form = new URLSearchParams(body)
  const revoked = path.startsWith(`${revoke}/`) && path.endsWith('/revoke') && tokens.get(path.split('/').at(-2))
  if (revoked) {
    if (revoked.reason) return refused('The token is deactivated.')
    revoked.reason = 'revoked'
    counts.revoked++
    return shown(revoked)
  }
  const answer = path === issue ? makeToken(form) : path === '/v1/payment_intents' ? makePaymentIntent(form) : refused(`Unrecognized request URL (POST: ${path}).`, 404)
  if (req.headers['idempotency-key']) answered.set(req.headers['idempotency-key'], { asked: path + body, answer })
  return answer
}

let mppx
let isLost = false
const server = createServer(async (req, res) => {
  const path = new URL(req.url, 'http://localhost').pathname
  if (path.startsWith('/v1/')) {
    const { status, body, replayed } = standIn(req, path, Buffer.concat(await req.toArray()).toString())
    res.writeHead(status, { 'content-type': 'application/json', ...(replayed && { 'idempotent-replayed': 'true' }) })
    res.end(JSON.stringify(body))
  } else if (path === '/counts') {
    res.end(JSON.stringify(counts))
  } else {
    try {
      const answer = await mppx.charge({ amount: '0.50', currency: path === '/euro' ? 'eur' : 'usd', externalId: 'order-7' })(Request.fromNodeListener(req, res))
      if (answer.status !== 402 && path === '/lost' && !isLost) {
        isLost = true
        req.socket.destroy()
        return
      }
      const response = answer.status === 402 ? answer.challenge : answer.withReceipt(new Response('42'))
      res.writeHead(response.status, Object.fromEntries(response.headers))
      res.end(Buffer.from(await response.arrayBuffer()))
    } catch (e) {
      res.writeHead(500)
      res.end(String(e))
    }
  }
})
server.on('listening', () => {
  const client = new Stripe('sk_test_seller', { host: '127.0.0.1', port: server.address().port, protocol: 'http', maxNetworkRetries: 0, telemetry: false })
  mppx = Mppx.create({ methods: [charge({ client, store: Store.memory(), networkId: 'profile_1', paymentMethodTypes: ['card'], decimals: 2 })], secretKey: 'a'.repeat(64) })
})
listening(server)
server.listen(0, '127.0.0.1')
