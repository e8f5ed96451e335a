// Calls a URL for SECONDS seconds with CONCURRENCY concurrent calls, using an unmodified mppx client that pays every charge.
// Usage: node charge-client.mjs URL SECONDS CONCURRENCY KEY TOKEN CHAIN_ID NAME VERSION METHOD BODY
// Prints {perSecond, p50Ms, p99Ms, paid, calls}. `calls` includes the warm-up calls.
import { privateKeyToAccount } from 'viem/accounts'
import { Mppx } from 'mppx/client'
import { charge } from 'mppx/evm/client'

const [, , url, seconds, concurrency, key, token, chainId, name, version, method, body] = process.argv
const account = privateKeyToAccount(key)
const mppx = Mppx.create({
  methods: [charge({ account, currencies: [token], networks: [Number(chainId)], decimals: 6, authorization: { name, version } })],
  polyfill: false,
})
let paid = 0
const init = method === 'POST' ? { method, headers: { 'content-type': 'application/json' }, body } : {}
async function call() {
  const start = performance.now()
  const response = await mppx.fetch(url, init)
  const text = await response.text()
  if (!response.ok) throw new Error(`${response.status} ${text}`)
  if (response.headers.get('payment-receipt')) paid++
  return performance.now() - start
}
async function calls(milliseconds) {
  const end = performance.now() + milliseconds
  const times = []
  await Promise.all(Array.from({ length: Number(concurrency) }, async () => {
    while (performance.now() < end) times.push(await call())
  }))
  return times
}
// Warm up the JIT on both sides.
const before = await calls(4000)
paid = 0
const begin = performance.now()
const times = await calls(Number(seconds) * 1000)
const elapsed = (performance.now() - begin) / 1000
times.sort((a, b) => a - b)
console.log(JSON.stringify({ perSecond: times.length / elapsed, p50Ms: times[times.length >> 1], p99Ms: times[Math.floor(times.length * 0.99)], paid, calls: before.length + times.length }))
