// Buys chat completions with unmodified clients. Reads one JSON job from stdin and prints one result per step.
//   {url, rpc, privateKey, escrow, channelId, steps: [{wire: "x402" | "mppx" | "mppx-sse", body} | {wire: "forget"}]}
// "x402" and "mppx" use the openai client with a paying fetch. "forget" restarts the mppx client. A channel is closed at the end.
import { json } from 'node:stream/consumers'
import { UptoEvmScheme } from '@x402/evm/upto/client'
import { wrapFetchWithPaymentFromConfig } from '@x402/fetch'
import { sessionLegacyManager } from 'mppx-0.11/client'
import { createWalletClient, http } from 'viem'
import { privateKeyToAccount } from 'viem/accounts'
import OpenAI from '../agent-clients/node_modules/openai/index.mjs'

const job = await json(process.stdin)
const account = privateKeyToAccount(job.privateKey)
let requests = 0
const send = (input, init) => (requests++, fetch(input, init))
const createSession = () =>
  sessionLegacyManager({ account, client: createWalletClient({ account, transport: http(job.rpc) }), escrowContract: job.escrow, maxDeposit: '1', fetch: send })
let session = createSession()
const headers = job.channelId ? { 'Payment-Session': job.channelId } : {}
const url = `${job.url}/chat/completions`
const fetches = {
  x402: wrapFetchWithPaymentFromConfig(send, { schemes: [{ network: 'eip155:8453', client: new UptoEvmScheme(account) }] }),
  mppx: (input, init) => session.fetch(input, init),
}

async function* readChunks({ wire, body }) {
  if (wire === 'mppx-sse') {
    for await (const data of await session.sse(url, { method: 'POST', headers, body: JSON.stringify(body) })) {
      if (data === '[DONE]') return
      const chunk = JSON.parse(data)
      if (chunk.error) throw new Error(chunk.error.message)
      yield chunk
    }
  } else {
    const openai = new OpenAI({ baseURL: job.url, apiKey: 'unused', defaultHeaders: headers, fetch: fetches[wire], maxRetries: 0 })
    const response = await openai.chat.completions.create(body)
    yield* body.stream ? response : [response]
  }
}

const results = []
for (const step of job.steps) {
  if (step.wire === 'forget') {
    session = createSession()
    continue
  }
  const result = { text: '' }
  requests = 0
  try {
    for await (const { choices: [choice], usage } of readChunks(step)) {
      result.text += (choice?.delta ?? choice?.message)?.content ?? ''
      result.usage ??= usage
    }
  } catch (error) {
    result.error = error.message
  }
  results.push({ ...result, requests })
}

if (job.channelId) {
  // mppx reads no receipt from a stream that another client consumed. A POST without a body fetches it.
  if (job.steps.at(-1).wire === 'mppx') await session.fetch(url, { method: 'POST' })
  await session.close()
}
console.log(JSON.stringify(results))
