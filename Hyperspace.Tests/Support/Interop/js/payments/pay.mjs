// Pays for a URL with an unmodified client. Reads one JSON request from stdin and prints one line of JSON.
//   {wire: "mppx" | "mppx-0.11" | "x402", url, body, privateKey, chainId, token, name, version, headers?, inPage?, clockAheadMs?}
import { wrapFetchWithPayment, x402Client } from '@x402/fetch'
import { ExactEvmScheme } from '@x402/evm/exact/client'
import { privateKeyToAccount } from 'viem/accounts'

const chunks = []
for await (const chunk of process.stdin) chunks.push(chunk)
const job = JSON.parse(Buffer.concat(chunks))
const account = privateKeyToAccount(job.privateKey)
const send = job.inPage ? (await import('./page.mjs')).fetchFromPage : fetch
const now = Date.now
Date.now = () => now() + (job.clockAheadMs ?? 0)

const mppx = ({ evm, Mppx }) => {
  return Mppx.create({
    methods: [evm.charge({ account, authorization: { name: job.name, version: job.version }, networks: [job.chainId], currencies: [job.token] })],
    polyfill: false,
    fetch: send,
  }).fetch
}
const clients = {
  mppx: () => import('mppx/client').then(mppx),
  'mppx-0.11': () => import('mppx-0.11/client').then(mppx),
  x402: () => wrapFetchWithPayment(send, x402Client.fromConfig({
    schemes: [{ network: `eip155:${job.chainId}`, client: new ExactEvmScheme(account) }],
    spendControls: { allowedAssets: true },
  })),
}
const pay = await clients[job.wire]()
const response = await pay(job.url, { method: 'POST', headers: { 'content-type': 'application/json', ...job.headers }, body: job.body })
console.log(JSON.stringify({
  status: response.status,
  body: await response.text(),
  receipt: response.headers.get('payment-receipt'),
  response: response.headers.get('payment-response'),
  payer: account.address.toLowerCase(),
}))
