import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Hyperspace } from '@hyperspace/sdk'
import { arbitrum, base, network } from './chains.mjs'
import { account, balances, interrupt, movedOnce, open, route, steps } from './setup.mjs'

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
