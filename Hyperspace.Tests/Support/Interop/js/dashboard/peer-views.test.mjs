// Tests the views of the menu's group "Peers": Tools, Network, Shared and Circles.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer } from 'node:http'
import { after, test } from 'node:test'
import { launch } from './browser.mjs'
import { checkLayout, openDashboard } from './pages.mjs'
import { startTeam, until } from './peers.mjs'
import { serve } from './workers.mjs'

const bobsName = 'bob-from-the-engineering-departm'
const [browser, team] = await Promise.all([launch(), startTeam('ada', bobsName)])
after(() => Promise.all([browser.close(), team.dispose()]))
const { admin: ada, member: bob } = team

const findAtBob = async name => (await bob.call('tool.list', { includeCircles: true })).find(tool => tool.name === name)

/** Opens a dialog with a button, checks its layout, and leaves it with another button. */
async function useDialog(page, opener, closer) {
  await page.getByRole('button', { name: opener }).click()
  await page.getByRole('dialog').waitFor()
  await checkLayout(page, `dialog-${opener.replaceAll(/\W+/g, '-').slice(0, 24)}`)
  await page.getByRole('dialog').getByRole('button', { name: closer, exact: true }).click()
}

async function offerTool(t, name) {
  const server = createServer((_, response) => response.end('{"total":10.50}')).listen(0, '127.0.0.1')
  t.after(() => server.close())
  await once(server, 'listening')
  const provider = { type: 'http', url: `http://127.0.0.1:${server.address().port}/` }
  await ada.call('tool.register', { name, description: `Converts ${'x'.repeat(200)}`, inputSchema: {}, provider, price: 0.02, audience: 'team' })
  return until('the tool to reach the teammate', () => findAtBob(name))
}

test('price change and removal of a tool reach the teammate', async t => {
  const name = 'convert_the_currencies_of_all_invoices_in_the_last_quarter'
  const tool = await offerTool(t, name)
  const { id: sessionId } = await bob.call('state.begin', { budget: 1 })
  await bob.call('tool.invoke', { toolId: tool.id, sessionId, params: {}, maxPrice: 0.02 })
  const page = await openDashboard(t, browser, ada, 'tools')
  await page.getByText('made 1 call').waitFor()
  await checkLayout(page, 'tools')
  await useDialog(page, 'Offer a tool', 'Done')

  await page.getByRole('button', { name: `Change price of ${name}` }).click()
  await page.getByLabel('USDC per call').fill('a lot')
  await page.keyboard.press('Enter')
  await page.getByRole('alert').waitFor()
  await checkLayout(page, 'tool-price')
  await page.getByLabel('USDC per call').fill('0.05')
  await page.keyboard.press('Enter')
  await until('the new price', async () => (await findAtBob(name)).price === 0.05)
  await assert.rejects(bob.call('tool.invoke', { toolId: tool.id, sessionId, params: {}, maxPrice: 0.02 }), /0\.05/)

  const buyer = await openDashboard(t, browser, bob, `sessions/${sessionId}`)
  await buyer.locator('.trace li:not(.failed) summary').click()
  await buyer.getByText('{"total":10.50}').waitFor()
  await checkLayout(buyer, 'session-calls')
  await buyer.getByRole('link', { name: 'Tools' }).click()
  await buyer.getByText(name).waitFor()
  await checkLayout(buyer, 'tools-of-teammates')

  await useDialog(page, `Remove tool ${name}`, 'Remove tool')
  await until('the tool to be withdrawn', async () => !(await findAtBob(name)))
})

test('price change and removal of a worker reach the teammate', async t => {
  await serve(t, { at: ada, caller: bob }, 'sort', () => 'done')
  const page = await openDashboard(t, browser, ada, 'tools')

  await page.getByRole('button', { name: 'Change price of task.sort' }).click()
  await page.getByLabel('USDC per call').fill('0.03')
  await page.keyboard.press('Enter')
  await until('the new price', async () => (await findAtBob('task.sort')).price === 0.03)
  assert.equal((await bob.call('recursive.run', { task: 'b a', taskType: 'sort', budget: 1 })).spent, 0.03)

  await useDialog(page, 'Remove tool task.sort', 'Remove tool')
  await until('the worker to be withdrawn', async () => !(await findAtBob('task.sort')))
})

test('searches of Tools and Shared survive Back, and do not stick to the menu’s links', async t => {
  const page = await openDashboard(t, browser, ada)
  for (const [view, label] of [
    ['Tools', 'Search tools'],
    ['Shared', 'Search shared data'],
  ]) {
    await page.getByRole('link', { name: view, exact: true }).click()
    await page.getByLabel(label).pressSequentially('a b&c')
    await page.keyboard.press('Enter')
    await page.getByRole('link', { name: 'Health' }).click()
    await page.getByRole('heading', { level: 1, name: 'Health' }).waitFor()
    await page.goBack()
    assert.equal(await page.getByLabel(label).inputValue(), 'a b&c')
    await page.getByRole('link', { name: view, exact: true }).click()
    await until('an empty search', async () => (await page.getByLabel(label).inputValue()) === '')
  }
  await page.getByRole('region', { name: 'Shared data' }).waitFor()
  await checkLayout(page, 'shared')
})

test('nickname stays in this browser', async t => {
  const page = await openDashboard(t, browser, ada, 'network')
  await page.getByRole('button', { name: `Rename ${bobsName}` }).waitFor()
  await checkLayout(page, 'network')
  await useDialog(page, `Rename ${bobsName}`, 'Cancel')

  await page.getByRole('button', { name: `Rename ${bobsName}` }).click()
  await page.getByLabel('Nickname').fill('Bobby')
  await page.keyboard.press('Enter')

  await page.getByRole('button', { name: 'Rename Bobby' }).waitFor()
  assert.ok((await ada.call('node.names')).some(({ name }) => name === bobsName))
})

test('buttons of a circle do what their dialogs say', async t => {
  await ada.call('circle.invite', { name: 'team' })
  const page = await openDashboard(t, browser, ada, 'circles')
  await page.getByRole('button', { name: 'Revoke ticket' }).waitFor()
  await checkLayout(page, 'circles')
  for (const opener of ['Join with a ticket', 'Invite a peer to team', `Promote ${bobsName}`, 'Trust or block a peer']) await useDialog(page, opener, 'Done')
  await useDialog(page, 'Create a circle', 'Cancel')

  await useDialog(page, 'Lesson review: off', 'Turn on')
  await until('review to be on at the teammate', async () => (await bob.call('circle.list'))[0].reviewLessons)
  await useDialog(page, 'Revoke ticket', 'Revoke')
  await until('no open ticket', async () => (await ada.call('circle.tickets', { name: 'team' })).length === 0)
  await useDialog(page, 'Leave team', 'Leave')
  await page.getByRole('alert').getByText('only admin').waitFor()
  await checkLayout(page, 'circle-leave-refused')
  await page.keyboard.press('Escape')

  await useDialog(page, `Remove ${bobsName}`, 'Remove')
  await page.getByRole('heading', { name: 'Member removed' }).waitFor()
  await checkLayout(page, 'circle-removed')
  assert.deepEqual(
    (await ada.call('circle.members', { name: 'team' })).map(member => member.peerId),
    [ada.id],
  )
})
