// Gives each test a funded account and an empty data directory. Each test file has its own chains, so the files run concurrently.
import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, afterEach, beforeEach } from 'node:test'
import { Bridge } from '@hyperspace/bridge'
import { isAddressEqual, parseTransaction } from 'viem'
import { generatePrivateKey, privateKeyToAccount } from 'viem/accounts'
import { defaultLimits } from '../../../Hyperspace.Tests/Support/Interop/js/anvil/proxy.mjs'
import { arbitrum, base, network } from './chains.mjs'

export const [untouched, movedOnce] = [
  [100_000_000n, 0n],
  [90_000_000n, 9_998_900n],
]
export const steps = ['approval', 'burn', 'mint']
export let account, route
let data
export const open = options => new Bridge({ account, data, rpc: { base: base.url, arbitrum: arbitrum.url }, ...options })
export const balances = () => Promise.all([base.balanceOf(account.address), arbitrum.balanceOf(route.recipient)])
export const limit = changes => Promise.all([base, arbitrum].map(chain => chain.proxy.limits(changes)))
export const resume = async () => (await open().resume()).map(transfer => transfer.status)

after(() => Promise.all([base, arbitrum].map(chain => chain.proxy.close())))

beforeEach(async () => {
  await limit(defaultLimits)
  Object.assign(network, { fee: 1, intercept: undefined })
  account = privateKeyToAccount(generatePrivateKey())
  data = mkdtempSync(join(tmpdir(), 'hyperspace-bridge-'))
  route = { from: 'base', to: 'arbitrum', amount: 10, recipient: generatePrivateKey().slice(0, 42) }
  await Promise.all([base, arbitrum].map(chain => chain.fund(account.address, untouched[0])))
})

afterEach(() => {
  rmSync(data, { recursive: true })
  assert.deepEqual(network.blocked, [])
})

/** Returns the step of a signed transaction. A count of the broadcasts would not do, because a rate limit repeats one. */
function stepOf(transaction) {
  const { chainId, to } = parseTransaction(transaction)
  if (chainId !== base.chainId) return 'mint'
  return isAddressEqual(to, base.usdcAddress) ? 'approval' : 'burn'
}

/** Sends a quote, and fails every RPC request from the broadcast of a step onwards. */
export async function interrupt(quote, step, isBroadcast) {
  let isDown = false
  network.intercept = async ({ method, params }, send) => {
    if (!isDown && (method !== 'eth_sendRawTransaction' || stepOf(params[0]) !== step)) return send()
    const response = !isDown && isBroadcast ? await send() : undefined
    if (response?.status === 429) return response
    isDown = true
    return new Response('', { status: 401 })
  }
  await assert.rejects(open().send(quote), { code: step === 'approval' ? 'NOT_SENT' : 'INTERRUPTED' })
  network.intercept = undefined
  await Promise.all([base, arbitrum].map(chain => chain.node.mine({ blocks: 1 })))
}
