// Gives each test a funded account and an empty data directory. Each test file has its own chains, so the files run concurrently.
import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, afterEach, beforeEach } from 'node:test'
import { Bridge } from '@hyperspace/bridge'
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

/** Sends a quote, and fails every RPC request from the broadcast of a step onwards. */
export async function interrupt(quote, step, isBroadcast) {
  let left = steps.indexOf(step) + 1
  network.intercept = async ({ method }, send) => {
    if (left > 0 && (method !== 'eth_sendRawTransaction' || --left > 0)) return send()
    if (left-- === 0 && isBroadcast) await send()
    return new Response('', { status: 401 })
  }
  await assert.rejects(open().send(quote), { code: step === 'approval' ? 'NOT_SENT' : 'INTERRUPTED' })
  network.intercept = undefined
  await Promise.all([base, arbitrum].map(chain => chain.node.mine({ blocks: 1 })))
}
