import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { launch } from './browser.mjs'
import { checkLayout, openDashboard, phone } from './pages.mjs'
import { startTeam, until } from './peers.mjs'
import { price, runBatch, serve, untilCompleted, untilEarned } from './workers.mjs'

const [browser, team] = await Promise.all([launch(), startTeam('ada', 'wwwwwwwwwwwwwwwwwwwwwwwwwwwwwwww')])
after(() => Promise.all([browser.close(), team.dispose()]))
const { admin: ada, member: bob } = team
const atBob = { at: bob, caller: ada }
const approval = { id: 'review', approval: 'Send it?' }

const press = (scope, name) => scope.getByRole('button', { name, exact: true }).click()
const begin = async (agentId, budget = 1) => (await ada.call('state.begin', { agentId, budget })).id
const hang = () => Promise.withResolvers().promise
const untilFigure = (page, title, value) => page.locator('.figures > div', { hasText: new RegExp(`^${title}${value}`) }).waitFor()

test('denial cancels a running step, as its dialog says', async t => {
  const received = await serve(t, atBob, 'beside', hang)
  const steps = [approval, { id: 'work', taskType: 'beside' }, { id: 'send', taskType: 'beside', after: ['review'] }]
  const { taskId } = await ada.call('recursive.run', { task: 'Send the offer', plan: { steps }, budget: 1 })
  await until('the running step', () => received.length === 1)
  const page = await openDashboard(t, browser, ada, `tasks/${taskId}`)

  await press(page, 'Deny')
  await page.getByText('Its running steps are canceled').waitFor()
  await press(page.getByRole('dialog'), 'Deny')

  await page.getByText('not run', { exact: true }).waitFor()
  assert.equal((await ada.call('recursive.get', { taskId })).steps[1].status, 'canceled')
})

test('batch of denied tasks has no Resume button and needs no attention', async t => {
  const sessionId = await begin('denials')
  for (const task of ['First', 'Second']) {
    const { taskId } = await ada.call('recursive.run', { task, plan: { steps: [approval] }, sessionId })
    await ada.call('recursive.answer', { taskId, input: false })
  }
  const page = await openDashboard(t, browser, ada, `sessions/${sessionId}`)

  await page.getByText('2 tasks with a denied approval cannot be resumed').waitFor()
  assert.equal(await page.getByRole('button', { name: 'Resume batch' }).count(), 0)
  await checkLayout(page, 'batch-denied')
  await page.getByRole('link', { name: 'Tasks', exact: true }).click()
  await page.getByRole('row', { name: 'denials' }).getByText('denied', { exact: true }).waitFor()
})

test('step with too small a budget of its own explains the remedy', async t => {
  await serve(t, atBob, 'capped', () => 'done')
  const { taskId } = await ada.call('recursive.run', { task: 'Sort it', plan: { steps: [{ id: 'a', taskType: 'capped', budget: price / 2 }] }, budget: 1 })
  const page = await openDashboard(t, browser, ada, `tasks/${taskId}`)

  await page.getByText("Step 'a' failed because of a 'budget' in the plan").waitFor()
  assert.equal(await page.getByRole('button', { name: 'Resume' }).count(), 0)
  await checkLayout(page, 'task-step-limit')
})

test('task and batch that timed out resume with a longer time limit', async t => {
  let handle = hang
  await serve(t, atBob, 'slow', () => handle())
  const sessionId = await begin('deadlines')
  const run = task => ada.call('recursive.run', { task, taskType: 'slow', sessionId, timeoutMs: 1 })
  const [first] = [await run('First'), await run('Second')]
  handle = () => 'done'
  const page = await openDashboard(t, browser, ada, `tasks/${first.taskId}`)

  await press(page, 'Resume')
  await page.getByLabel('Time limit').fill('600')
  await checkLayout(page, 'task-resume-timeout')
  await press(page.getByRole('dialog'), 'Resume')
  await untilCompleted(ada, sessionId, 1)

  await page.goto(`${ada.url}#/sessions/${sessionId}`)
  await press(page, 'Resume batch')
  await page.getByLabel('Time limit').fill('600')
  await checkLayout(page, 'batch-resume-timeout')
  await press(page.getByRole('dialog'), 'Resume')
  await untilCompleted(ada, sessionId, 2)
})

test('open dialog does not undo a budget that was raised elsewhere', async t => {
  await serve(t, atBob, 'raised', () => 'done')
  const { sessionId } = await runBatch(ada, { taskType: 'raised', rows: 2, budget: price })
  const page = await openDashboard(t, browser, ada, `sessions/${sessionId}`)
  await press(page, 'Resume batch')

  await ada.call('state.resume', { sessionId, budget: 1, tasks: false })
  await press(page.getByRole('dialog'), 'Resume')

  await page.getByRole('alert').getByText('has changed to 1.00 USDC').waitFor()
  await page.getByText('It lowers the budget from 1.00 USDC').waitFor()
  await checkLayout(page, 'batch-resume-changed')
  assert.equal((await ada.call('state.get', { sessionId })).budget.max, 1)
  await page.getByLabel('New total budget').fill('1')
  await press(page.getByRole('dialog'), 'Resume')
  await untilCompleted(ada, sessionId, 2)
})

test('reused step shows its worker and cost, and a long name stays in its cell', async t => {
  await serve(t, atBob, 'reused', () => 'done')
  const steps = [
    { id: 'a', taskType: 'reused' },
    { id: 'b', taskType: 'reused', after: ['a'] },
  ]
  const failed = await ada.call('recursive.run', { task: 'Two steps', plan: { steps }, budget: price })
  const { taskId } = await ada.call('recursive.resume', { taskId: failed.taskId, budget: price })
  const page = await openDashboard(t, browser, ada, `tasks/${taskId}`, phone)

  await page.locator('.attempt', { hasText: /reused on w+ in an earlier attempt0\.01/ }).waitFor()
  await untilFigure(page, 'Spent', '0.02')
  await checkLayout(page, 'task-reused')
  await page.getByRole('link', { name: 'Two steps' }).waitFor()
  const spills = names => names.filter(name => name.getBoundingClientRect().right > name.closest('td, .attempt').getBoundingClientRect().right + 1).length
  assert.equal(await page.locator('.peer').evaluateAll(spills), 0)
  await page.goto(`${ada.url}#/tasks`)
  await page.locator('.worker .peer').first().waitFor()
  await checkLayout(page, 'tasks-long-name')
  await untilEarned(bob, 'reused', 0.02)
})

test('payments of asking tasks count as spent in their batch', async t => {
  await serve(t, atBob, 'asking', ({ taskId }) => ({ state: 'input-required', taskId, question: 'Which account?' }))
  const sessionId = await begin('questions')
  for (const task of ['First', 'Second']) await ada.call('recursive.run', { task, taskType: 'asking', sessionId })
  const page = await openDashboard(t, browser, ada, `sessions/${sessionId}`)

  await untilFigure(page, 'Spent', '0.02')
  for (const view of ['Sessions', 'Tasks']) {
    await page.getByRole('link', { name: view, exact: true }).click()
    await page
      .getByRole('region', { name: view, exact: true })
      .getByRole('row', { name: /^questions .* 0\.02/ })
      .waitFor()
  }
  await ada.call('state.cancel', { sessionId })
})

test('budget in another currency is named as the cause', async t => {
  await serve(t, atBob, 'dollars', () => 'done')

  const { error } = await ada.call('recursive.run', { task: 'Sort it', taskType: 'dollars', budget: { max: 1, currency: 'EURC' } })

  assert.match(error, /is 0\.01 USDC, but the budget is in EURC/)
})

test('failed batches stay whole and reachable behind a page of newer sessions', async t => {
  await serve(t, atBob, 'buried', () => 'done')
  const batches = 12
  for (let batch = 0; batch < batches; batch++) await runBatch(ada, { agentId: `buried-${batch}`, taskType: 'buried', rows: 2, budget: price })
  for (let other = 0; other < 105; other++) await ada.call('state.end', { sessionId: await begin('other') })
  const page = await openDashboard(t, browser, ada)

  await page.getByRole('region', { name: 'Needs attention' }).getByText('buried-11: 1 of 2 tasks failed').waitFor()
  await page.getByRole('link', { name: 'Tasks', exact: true }).click()
  await page.getByRole('link', { name: 'buried-0' }).waitFor()
  assert.equal(await page.getByRole('link', { name: /^buried-/ }).count(), batches)
  await page.getByRole('link', { name: 'Sessions', exact: true }).click()
  await press(page, 'Older sessions')
  await page.getByRole('link', { name: 'buried-0' }).click()
  await page.goBack()
  await page.getByRole('link', { name: 'buried-0' }).waitFor()
  await checkLayout(page, 'sessions-older')
})
