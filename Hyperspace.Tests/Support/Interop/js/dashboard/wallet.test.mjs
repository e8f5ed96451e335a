import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer } from 'node:http'
import { after, test } from 'node:test'
import { launch } from './browser.mjs'
import { checkLayout, openDashboard } from './pages.mjs'
import { Peer, startTeam, until } from './peers.mjs'
import { runBatch, serve, untilCompleted, untilEarned } from './workers.mjs'

const [browser, team] = await Promise.all([launch(), startTeam('ada-from-the-accounting-departmt', 'bob-from-the-engineering-departm')])
after(() => Promise.all([browser.close(), team.dispose()]))
const { admin: ada, member: bob } = team
const taskType = 'classify-the-invoices-of-the-last-quarter-by-cost-center'

function rejectFirstRow({ task }) {
  if (task === 'Row 0') throw new Error('The row is empty.')
  return 'done'
}

/** Returns the entries of the history by their noun. A batch can span two minutes, and therefore two rows. */
async function countEntries(page) {
  const cells = page.getByRole('region', { name: 'History' }).locator('td:first-child')
  await cells.first().waitFor()
  const counts = {}
  for (const [, times, noun] of (await cells.allInnerTexts()).join(', ').matchAll(/(\d+) (\w+?)s?\b/g)) counts[noun] = (counts[noun] ?? 0) + Number(times)
  return counts
}

test('four sales and a refund have the same figures at the seller and the buyer', async t => {
  await serve(t, { at: bob, caller: ada }, taskType, rejectFirstRow)
  await runBatch(ada, { agentId: 'invoices', taskType, rows: 4, budget: 1 })
  await untilEarned(bob, taskType, 0.03)

  for (const account of ['income', `peer:${ada.id}`]) {
    assert.deepEqual(await countEntries(await openDashboard(t, browser, bob, `wallet?account=${account}`)), { sale: 4, refund: 1 })
  }
  const seller = await openDashboard(t, browser, bob, 'wallet')
  await seller.locator('.stats > div', { hasText: /Owed to you\s*0\.03/ }).waitFor()
  await seller.getByRole('region', { name: 'Daily earnings' }).getByText('0.03 USDC in total').waitFor()
  await seller
    .getByRole('region', { name: 'Top customers' })
    .getByRole('row', { name: /^ada\S+ 3 0\.03 USDC$/ })
    .waitFor()
  await checkLayout(seller, 'wallet-seller')
  await seller.getByRole('link', { name: 'Tools' }).click()
  await seller.getByText(/made 4 calls to .*\(1 failed\)/).waitFor()
  await checkLayout(seller, 'tools-seller')
  await seller.getByRole('link', { name: 'Overview' }).click()
  await seller.getByText('3 served · 1 failed').waitFor()
  await checkLayout(seller, 'overview-seller')

  const buyer = await openDashboard(t, browser, ada, 'wallet')
  assert.deepEqual(await countEntries(buyer), { payment: 4, refund: 1 })
  await buyer.locator('.stats > div', { hasText: /You owe\s*0\.03/ }).waitFor()
  await buyer
    .getByRole('region', { name: 'Spending', exact: true })
    .getByRole('row', { name: / 3 0\.03 USDC$/ })
    .waitFor()
  await checkLayout(buyer, 'wallet-buyer')

  await t.test('filters survive Back, and do not stick to the menu’s link', async () => {
    await buyer.getByLabel('Group').selectOption('session')
    await buyer.getByRole('link', { name: 'Health' }).click()
    await buyer.goBack()
    await buyer.getByRole('columnheader', { name: 'Session' }).waitFor()
    await checkLayout(buyer, 'wallet-sessions')
    await buyer.getByRole('link', { name: 'Wallet' }).click()
    await buyer.getByRole('columnheader', { name: 'Tool' }).waitFor()
  })
})

test('metered stream is one sale', async t => {
  const server = createServer((_, response) => response.writeHead(200, { 'content-type': 'text/event-stream' }).end('data: word\n\n'.repeat(40)))
  t.after(() => server.close())
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const provider = { type: 'http', url: `http://127.0.0.1:${server.address().port}/` }
  await ada.call('tool.register', { name: 'tell', description: 'Tells', inputSchema: {}, provider, price: 0.001, perTokens: 10, audience: 'team' })
  const tool = await until('the tool', async () => (await bob.call('tool.list', { includeCircles: true })).find(({ name }) => name === 'tell'))
  const { id: sessionId } = await bob.call('state.begin', { budget: 1 })

  await bob.call('tool.stream', { toolId: tool.id, sessionId, maxCost: 0.5, maxPrice: 0.001, perTokens: 10, tokensAhead: 10 })

  await until('several increments', async () => (await ada.call('ledger.statement', { account: 'income' })).lines.length > 1)
  assert.equal((await countEntries(await openDashboard(t, browser, ada, 'wallet?account=income'))).sale, 1)
})

test('budget from the dashboard does not lift the daily limit', async t => {
  const eve = await Peer.start('eve', '--daily-limit', '0.02')
  t.after(() => eve.dispose())
  await eve.run('circle', 'join', (await ada.json('circle', 'invite', 'team')).ticket)
  const received = await serve(t, { at: bob, caller: eve }, 'limited', () => 'done')
  const { sessionId } = await runBatch(eve, { taskType: 'limited', rows: 4, budget: 0.01 })
  const page = await openDashboard(t, browser, eve, `sessions/${sessionId}`)

  await page.getByRole('button', { name: 'Resume batch' }).click()
  await page.getByLabel('New total budget').fill('100')
  await page.getByText('Work beyond it fails unpaid').waitFor()
  await page.getByRole('button', { name: 'Resume', exact: true }).click()

  const session = await untilCompleted(eve, sessionId, 2)
  assert.deepEqual([session.budget.spent, session.tasks.failed, received.length], [0.02, 2, 2])
  await untilEarned(bob, 'limited', 0.02)
})
