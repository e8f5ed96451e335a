import assert from 'node:assert/strict'
import { test } from 'node:test'
import { arbitrum, base, finality, network } from './chains.mjs'
import { account, balances, interrupt, limit, movedOnce, open, resume, route, untouched } from './setup.mjs'

test('a burn that is older than the state of the node is minted', async () => {
  await interrupt(await open().quote(route), 'burn', true)
  await base.node.mine({ blocks: 2 * finality })
  assert.deepEqual([await resume(), await balances()], [['delivered'], movedOnce])
})

test('a final burn whose receipt the node has pruned is minted', async () => {
  await limit({ stateBlocks: 0 })
  await interrupt(await open().quote(route), 'burn', true)
  await base.node.mine({ blocks: finality })
  network.intercept = async ({ id, method }, send, url) =>
    method === 'eth_getTransactionReceipt' && url.href === base.url ? Response.json({ jsonrpc: '2.0', id, result: null }) : send()
  assert.deepEqual([await resume(), await balances()], [['delivered'], movedOnce])
})

test('a transfer waits out a rate limit on each broadcast', async () => {
  const quote = await open().quote(route)
  for (const chain of [base, arbitrum]) chain.proxy.refuse({ method: 'eth_sendRawTransaction', times: 2 })
  await open().send(quote)
  assert.deepEqual(await balances(), movedOnce)
})

test('a burn whose nonce another transaction used fails once that transaction is final', async () => {
  await interrupt(await open().quote(route), 'burn', false)
  await base.node.waitForTransactionReceipt({ hash: await base.node.sendTransaction({ account, to: account.address }) })
  await assert.rejects(open().resume(), { code: 'INTERRUPTED', message: /not final yet/ })
  await base.node.mine({ blocks: finality })
  assert.deepEqual([await resume(), await balances()], [['failed'], untouched])
})

test('a burn whose nonce another transaction used fails although the node has pruned the block that showed it', async () => {
  await interrupt(await open().quote(route), 'burn', false)
  await base.node.waitForTransactionReceipt({ hash: await base.node.sendTransaction({ account, to: account.address }) })
  await assert.rejects(open().resume(), { code: 'INTERRUPTED', message: /not final yet/ })
  const pruned = await base.node.getBlockNumber({ cacheTime: 0 })
  await base.node.mine({ blocks: finality })
  network.intercept = async ({ id, method, params }, send, url) =>
    method === 'eth_getBlockByNumber' && url.href === base.url && Number(params[0]) <= pruned ? Response.json({ jsonrpc: '2.0', id, result: null }) : send()
  await assert.rejects(open().resume(), { code: 'INTERRUPTED', message: /not final yet/ })
  await base.node.mine({ blocks: finality })
  assert.deepEqual([await resume(), await balances()], [['failed'], untouched])
})

test('a burn is sent again after a reorganization removes the transaction that used its nonce', async () => {
  await interrupt(await open().quote(route), 'burn', false)
  const id = await base.node.snapshot()
  await base.node.waitForTransactionReceipt({ hash: await base.node.sendTransaction({ account, to: account.address }) })
  await assert.rejects(open().resume(), { code: 'INTERRUPTED' })

  // anvil leaves a gap in its chain if it mines during a revert.
  const previous = await base.proxy.limits({ blockMs: 0 })
  await base.node.revert({ id })
  await base.proxy.limits(previous)
  await base.node.mine({ blocks: 2 * finality })
  assert.deepEqual([await resume(), await balances()], [['delivered'], movedOnce])
})
