import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, test } from 'node:test'
import { Bridge } from '@hyperspace/bridge'
import { Hyperspace } from '@hyperspace/sdk'
import { generatePrivateKey, privateKeyToAccount } from 'viem/accounts'
import { arbitrum, base, network } from './chains.mjs'

const [untouched, movedOnce] = [[100_000_000n, 0n], [90_000_000n, 9_998_900n]]
const steps = ['approval', 'burn', 'mint']
let account, data, route
const open = options => new Bridge({ account, data, rpc: { base: base.url, arbitrum: arbitrum.url }, ...options })
const balances = () => Promise.all([base.balanceOf(account.address), arbitrum.balanceOf(route.recipient)])

beforeEach(async () => {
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
async function interrupt(quote, step, isBroadcast) {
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

test('a quote sends nothing, and its fee holds after Circle raises the rate', async () => {
  const quote = await open().quote(route)
  assert.deepEqual([quote.maxFee, quote.minReceived, await base.node.getTransactionCount(account)], ['0.0011', '9.9989', 0])
  network.fee = 100
  assert.deepEqual(await open().send(quote), await open().send(quote))
  assert.deepEqual(await balances(), movedOnce)
})

test("the default recipient is the peer's wallet", { skip: !process.env.HYPERSPACE_DATA && 'needs a running peer' }, async t => {
  const [peer, bridge] = [new Hyperspace(), open({ data: undefined })]
  t.after(() => peer.close())
  await bridge.send(await bridge.quote({ from: 'arbitrum', to: 'base', amount: '10' }))
  assert.equal(await base.balanceOf((await peer.call('wallet.get')).address), movedOnce[1])
})

for (const step of steps) {
  for (const isBroadcast of [false, true]) {
    test(`a transfer that is interrupted ${isBroadcast ? 'after' : 'before'} the ${step} moves the amount once`, async () => {
      const quote = await open().quote(route)
      await interrupt(quote, step, isBroadcast)
      if (step !== 'approval') {
        await assert.rejects(open().send(await open().quote(route)), /No USDC was sent.*resume\(\)/)
        assert.deepEqual((await open().resume()).map(transfer => transfer.status), ['delivered'])
      }
      await open().send(quote)
      assert.deepEqual([await balances(), await open().resume()], [movedOnce, []])
    })
  }
}

test('a sender that is overtaken by another with the same quote does not burn again', async () => {
  const quote = await open().quote(route)
  network.intercept = async (_, send) => {
    network.intercept = undefined
    await open().send(quote)
    return send()
  }
  await open().send(quote)
  assert.deepEqual(await balances(), movedOnce)
})

test('a burn whose nonce another transaction used fails once that transaction is final', async () => {
  await interrupt(await open().quote(route), 'burn', false)
  await base.node.waitForTransactionReceipt({ hash: await base.node.sendTransaction({ account, to: account.address }) })
  await assert.rejects(open().resume(), { code: 'INTERRUPTED' })
  await base.node.mine({ blocks: 65 })
  assert.deepEqual([(await open().resume())[0].status, await balances()], ['failed', untouched])
})

test('nothing is sent without a quote, a known fee, enough USDC or gas for the mint', async () => {
  await assert.rejects(open().send(route), /Invalid quote/)
  await assert.rejects(open().send(await open().quote({ ...route, amount: 101 })), /No USDC was sent.*Insufficient/)
  await arbitrum.node.setBalance({ address: account.address, value: 0n })
  await assert.rejects(open().send(await open().quote(route)), /ETH for gas on arbitrum/)
  network.fee = undefined
  await assert.rejects(open().quote(route), { code: 'NOT_SENT' })
  assert.equal(await base.node.getTransactionCount(account), 0)
})

test('A1 and invalid routes are rejected', async () => {
  await assert.rejects(open().quote({ ...route, to: 'A1' }), /does not support A1. Use one of: base, arbitrum/)
  await assert.rejects(open({ rpc: { base: base.url, arbitrum: base.url } }).quote(route), /Invalid rpc.arbitrum/)
  for (const change of [{ to: 'base' }, { to: 'base-sepolia' }, { amount: 0 }, { amount: '1.0000001' }, { amount: '0.000001' }, { recipient: '0x1' }]) {
    await assert.rejects(open().quote({ ...route, ...change }), { code: 'INVALID_PARAMS' })
  }
})
