import assert from 'node:assert/strict'
import { test } from 'node:test'
import { arbitrum, base, network } from './chains.mjs'
import { balances, interrupt, limit, movedOnce, open, route, steps } from './setup.mjs'

test('a server that is ten blocks behind does not give the burn the nonce of the approval', async () => {
  const quote = await open().quote(route)
  await limit({ lag: 10 })
  network.intercept = async ({ method }, send) => {
    await base.proxy.limits({ servers: method === 'eth_getTransactionReceipt' ? 3 : 1 })
    return send()
  }
  await open().send(quote)
  assert.deepEqual(await balances(), movedOnce)
})

for (const step of steps) {
  test(`a transfer that continues after the ${step} on a server that has not seen it moves the amount once`, async () => {
    const quote = await open().quote(route)
    await interrupt(quote, step, true)
    await limit({ lag: 10, servers: 1 })
    await open().send(quote)
    assert.deepEqual(await balances(), movedOnce)
  })
}

test('an approval and a mint whose nonces a lagging server reported are signed again', async () => {
  const quote = await open().quote(route)
  const refusal = { method: 'eth_sendRawTransaction', status: 200, code: -32000, message: 'nonce too low', times: 2 }
  for (const chain of [base, arbitrum]) chain.proxy.refuse(refusal)
  await open().send(quote)
  assert.deepEqual(await balances(), movedOnce)
})
