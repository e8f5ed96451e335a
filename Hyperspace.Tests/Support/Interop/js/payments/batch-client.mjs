// Runs steps with the unmodified batch-settlement client and its default settings. Reads one JSON job from stdin and prints one result per step.
//   {url, rpc, privateKey, steps: [{call: BODY} | {refund: {amount?}} | {forget: true}]}
import { json } from 'node:stream/consumers'
import { toClientEvmSigner } from '@x402/evm'
import { BatchSettlementEvmScheme } from '@x402/evm/batch-settlement/client'
import { decodePaymentResponseHeader, wrapFetchWithPaymentFromConfig } from '@x402/fetch'
import { createPublicClient, http } from 'viem'
import { privateKeyToAccount } from 'viem/accounts'

const job = await json(process.stdin)
const signer = toClientEvmSigner(privateKeyToAccount(job.privateKey), createPublicClient({ transport: http(job.rpc) }))
let client = new BatchSettlementEvmScheme(signer)
const results = []
for (const step of job.steps) {
  const payloads = []
  const send = request => {
    const header = request.headers.get('payment-signature')
    if (header) payloads.push(JSON.parse(atob(header)).payload.type)
    return fetch(request)
  }
  if (step.forget) {
    client = new BatchSettlementEvmScheme(signer)
  } else if (step.refund) {
    results.push({ status: 200, payloads: ['refund'], receipt: await client.refund(job.url, step.refund) })
  } else {
    const pay = wrapFetchWithPaymentFromConfig(send, { schemes: [{ network: 'eip155:8453', client }] })
    const response = await pay(job.url, { method: 'POST', body: step.call })
    const receipt = response.headers.get('payment-response')
    if (!receipt) throw new Error(`Step ${results.length} returned ${response.status}: ${await response.text()}`)
    results.push({ status: response.status, payloads, receipt: decodePaymentResponseHeader(receipt) })
  }
}
console.log(JSON.stringify(results))
