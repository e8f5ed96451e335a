import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { launch } from './browser.mjs'
import { checkLayout, openDashboard } from './pages.mjs'
import { startTeam, until } from './peers.mjs'
import { price, runBatch, serve, untilCompleted, untilEarned } from './workers.mjs'

const [browser, team] = await Promise.all([launch(), startTeam()])
after(() => Promise.all([browser.close(), team.dispose()]))
const { admin: ada, member: bob } = team
const atBob = { at: bob, caller: ada }
const longError = `The invoice is unreadable: ${'x'.repeat(150)}`

const press = (scope, name) => scope.getByRole('button', { name, exact: true }).click()
const getTask = taskId => ada.call('recursive.get', { taskId })
const untilStatus = (taskId, status) => until(`the status ${status}`, async () => (await getTask(taskId)).status === status)
const ask = (task, question) => ({ state: 'input-required', taskId: task.taskId, question })

function reject() {
  throw new Error(longError)
}

/** Records a page's first request for a method. Returns a function that sends it again, as a retry after a lost reply does. */
async function recordRequest(page, method) {
  const sent = Promise.withResolvers()
  page.on('websocket', socket => socket.on('framesent', ({ payload }) => JSON.parse(payload).method === method && sent.resolve(JSON.parse(payload).params)))
  await page.reload()
  return async () => ada.call(method, await sent.promise)
}

test('failed task of an ended batch runs again from its dialog, and is paid once after a double click', async t => {
  const received = await serve(t, atBob, 'single', () => 'done')
  const { sessionId, tasks } = await runBatch(ada, { agentId: 'single', taskType: 'single', rows: 3, budget: price })
  const page = await openDashboard(t, browser, ada, `tasks/${tasks[1].taskId}`)
  const dialog = page.getByRole('dialog')

  await press(page, 'Resume')
  await dialog.getByLabel('Budget for the remaining steps').fill('0.01')
  await dialog.getByText('This may cost up to 0.01 USDC more.').waitFor()
  await dialog.getByText('budget rises from 0.01 to 0.02 USDC').waitFor()
  await checkLayout(page, 'task-resume')
  await dialog.getByRole('button', { name: 'Resume' }).dblclick()

  await page.getByRole('link', { name: 'Earlier attempt' }).waitFor()
  const session = await untilCompleted(ada, sessionId, 2)
  assert.deepEqual([session.budget.max, session.budget.spent, session.tasks.failed], [0.02, 0.02, 1])
  assert.deepEqual(
    received.map(task => task.task),
    ['Row 0', 'Row 1'],
  )
  await untilEarned(bob, 'single', 0.02)
  await page.getByRole('link', { name: 'Earlier attempt' }).click()
  await page.getByRole('link', { name: 'Later attempt' }).waitFor()
  assert.equal(await page.getByRole('button', { name: 'Resume' }).count(), 0)
})

test('plan that ran out of budget needs attention, and a larger budget pays only for its remaining step', async t => {
  const received = await serve(t, atBob, 'plan', () => 'done')
  const steps = [
    { id: 'a', taskType: 'plan' },
    { id: 'b', taskType: 'plan', after: ['a'] },
  ]
  const { id: sessionId } = await ada.call('state.begin', { budget: 1, agentId: 'translator' })
  await ada.call('recursive.run', { task: 'Translate the manual', plan: { steps }, budget: price, sessionId })
  const page = await openDashboard(t, browser, ada, 'sessions')
  await page.getByRole('row', { name: /^translator .*needs attention/ }).waitFor()
  await page.getByRole('link', { name: 'Tasks', exact: true }).click()
  await page.getByRole('row', { name: /Translate the manual.*needs attention/ }).waitFor()
  await page.getByRole('link', { name: 'Overview' }).click()
  await page.getByRole('link', { name: 'Translate the manual: 1 of 2 steps failed' }).click()
  await page.getByRole('button', { name: 'Resume' }).waitFor()
  await checkLayout(page, 'task-failed')

  await press(page, 'Resume')
  await page.getByLabel('Budget for the remaining steps').fill('6')
  await page.getByText('Work beyond it fails unpaid').waitFor()
  await page.getByLabel('Budget for the remaining steps').fill('0.01')
  await press(page.getByRole('dialog'), 'Resume')

  await page.getByRole('link', { name: 'Earlier attempt' }).waitFor()
  await untilStatus(page.url().split('/').at(-1), 'completed')
  assert.equal(received.length, 2)
  await untilEarned(bob, 'plan', 0.02)
})

test('batch with nine failed tasks of ten needs attention everywhere, and resumes as a whole with a larger budget', async t => {
  const received = await serve(t, atBob, 'whole', () => 'done')
  const agentId = `invoices-${'of-a-very-long-quarter'.repeat(6)}`
  const { sessionId } = await runBatch(ada, { agentId, taskType: 'whole', rows: 10, budget: price })
  const page = await openDashboard(t, browser, ada)
  const dialog = page.getByRole('dialog')

  await page.getByRole('region', { name: 'Work' }).getByRole('listitem').filter({ hasText: agentId }).getByText('needs attention').waitFor()
  await page.getByRole('region', { name: 'Needs attention' }).getByText('9 of 10 tasks failed').waitFor()
  await checkLayout(page, 'overview-attention')
  for (const view of ['Tasks', 'Sessions']) {
    await page.getByRole('link', { name: view, exact: true }).click()
    await page.getByRole('region', { name: view }).getByRole('row', { name: agentId }).getByText('needs attention').waitFor()
    await checkLayout(page, `${view}-attention`)
  }
  await page.getByRole('link', { name: agentId }).click()
  await page.getByRole('link', { name: 'Row 9' }).waitFor()
  await checkLayout(page, 'batch')

  await press(page, 'Resume batch')
  await dialog.getByLabel('New total budget').fill('0.005')
  await press(dialog, 'Resume')
  await dialog.getByRole('alert').getByText('already spent').waitFor()
  await checkLayout(page, 'batch-resume')
  await dialog.getByLabel('New total budget').fill('0.10')
  await dialog.getByText('This may cost up to 0.09 USDC more.').waitFor()
  await dialog.getByRole('button', { name: 'Resume' }).dblclick()

  assert.equal((await untilCompleted(ada, sessionId, 10)).budget.spent, 0.1)
  assert.equal(received.length, 10)
  await untilEarned(bob, 'whole', 0.1)
  await page.getByRole('link', { name: 'Tasks', exact: true }).click()
  await page.getByRole('row', { name: agentId }).getByText('completed').waitFor()
})

test('batch whose tasks had too small budgets of their own resumes with a budget for each', async t => {
  await serve(t, atBob, 'own', () => 'done')
  const { sessionId } = await runBatch(ada, { taskType: 'own', rows: 2, budget: 1, taskBudget: price / 2 })
  const page = await openDashboard(t, browser, ada, `sessions/${sessionId}`)

  await press(page, 'Resume batch')
  await page.getByLabel('Budget for each task').fill('0.01')
  await press(page.getByRole('dialog'), 'Resume')

  await untilCompleted(ada, sessionId, 2)
  await untilEarned(bob, 'own', 0.02)
})

test('repeated resume request of a task or a batch does not run a failing task again', async t => {
  const received = await serve(t, atBob, 'broken', reject)
  const { sessionId, tasks } = await runBatch(ada, { taskType: 'broken', rows: 2, budget: 1 })
  const cases = [
    [`tasks/${tasks[0].taskId}`, 'Resume', 'recursive.resume', 3],
    [`sessions/${sessionId}`, 'Resume batch', 'state.resume', 5],
  ]
  for (const [route, button, method, deliveries] of cases) {
    const page = await openDashboard(t, browser, ada, route)
    const repeat = await recordRequest(page, method)
    await press(page, button)
    await page.getByText('The daily limit applies').waitFor()
    await checkLayout(page, `error-${method}`)
    await press(page.getByRole('dialog'), 'Resume')
    await until('the new attempts', () => received.length === deliveries)
    await untilCompleted(ada, sessionId, 0)

    await repeat()

    assert.equal((await ada.call('recursive.list', { sessionId, includeReplaced: true })).length, deliveries)
  }
  await untilEarned(bob, 'broken', 0)
})

test('asking task and batch are canceled from the page, and can be resumed', async t => {
  const received = await serve(t, atBob, 'asks', task => ask(task, 'Which account?'))
  const { id: sessionId } = await ada.call('state.begin', { budget: 1 })
  const run = row => ada.call('recursive.run', { task: `Row ${row}`, taskType: 'asks', sessionId })
  const [first, second] = [await run(0), await run(1)]
  const page = await openDashboard(t, browser, ada)
  await page.getByRole('link', { name: '2 tasks waiting for your answer' }).click()
  await page.getByRole('button', { name: 'Asking', pressed: true }).waitFor()
  await page.getByRole('link', { name: 'Row 0' }).click()

  await press(page, 'Cancel task')
  await checkLayout(page, 'task-cancel')
  await press(page.getByRole('dialog'), 'Cancel task')
  await page.getByRole('button', { name: 'Resume' }).waitFor()
  assert.deepEqual([(await getTask(first.taskId)).status, (await getTask(second.taskId)).status], ['canceled', 'input-required'])

  await page.getByRole('link', { name: 'Show the batch' }).click()
  await press(page, 'Cancel batch')
  await checkLayout(page, 'batch-cancel')
  await press(page.getByRole('dialog'), 'Cancel batch')
  await untilStatus(second.taskId, 'canceled')

  await page.getByText('2 canceled').waitFor()
  await press(page, 'Resume batch')
  await press(page.getByRole('dialog'), 'Resume')
  await page.getByText('2 asking').waitFor()
  assert.equal(received.length, 2)
  await untilEarned(bob, 'asks', 0.02)
  await ada.call('state.cancel', { sessionId })
})

test('task that waits for a worker is canceled from the page', async t => {
  const { taskId } = await ada.call('recursive.run', { task: 'Nobody serves this', taskType: 'absent', budget: 1, wait: false, timeoutMs: 600_000 })
  const page = await openDashboard(t, browser, ada, `tasks/${taskId}`)

  await press(page, 'Cancel task')
  await press(page.getByRole('dialog'), 'Cancel task')

  await untilStatus(taskId, 'canceled')
  assert.equal((await getTask(taskId)).spent, 0)
})

test('task without a session that ran out of budget runs again with a budget', async t => {
  await serve(t, atBob, 'alone', () => 'done')
  const { taskId } = await ada.call('recursive.run', { task: 'Sort it', taskType: 'alone', budget: price / 2 })
  const page = await openDashboard(t, browser, ada, `tasks/${taskId}`)

  await press(page, 'Resume')
  await page.getByLabel('Budget for the remaining steps').fill('0.01')
  await page.keyboard.press('Enter')

  await page.getByRole('heading', { name: 'Output' }).waitFor()
  await untilEarned(bob, 'alone', 0.01)
})

test('denied task explains why it has no Resume button', async t => {
  const { taskId } = await ada.call('recursive.run', { task: 'Send the offer', plan: { steps: [{ id: 'review', approval: 'Send it?' }] } })
  const page = await openDashboard(t, browser, ada, `tasks/${taskId}`)

  await press(page, 'Deny')
  await checkLayout(page, 'task-deny')
  await press(page.getByRole('dialog'), 'Deny')

  await page.getByText('Start a new task.').waitFor()
  assert.equal(await page.getByRole('button', { name: 'Resume' }).count(), 0)
})

test('next question opens empty, and a draft for an answered question is not sent', async t => {
  const questions = ['Which city?', 'Which street?', 'Which floor?']
  const received = await serve(t, atBob, 'address', task => (task.answers.length < questions.length ? ask(task, questions[task.answers.length]) : 'done'))
  const { taskId } = await ada.call('recursive.run', { task: 'Deliver it', taskType: 'address', budget: 1 })
  const page = await openDashboard(t, browser, ada, `tasks/${taskId}`)
  const repeat = await recordRequest(page, 'recursive.answer')
  async function type(question, answer) {
    await page.locator('.question', { hasText: question }).getByRole('button', { name: 'Answer' }).click()
    assert.equal(await page.getByLabel(question).inputValue(), '')
    await page.getByLabel(question).fill(answer)
  }

  await type('Which city?', 'Oslo')
  await checkLayout(page, 'task-answer')
  await press(page, 'Send')
  await type('Which street?', 'A draft')
  await repeat()
  await ada.call('recursive.answer', { taskId, input: 'Storgata' })
  await type('Which floor?', 'Third')
  await press(page, 'Send')

  await untilStatus(taskId, 'completed')
  assert.deepEqual(
    received.at(-1).answers.map(({ answer }) => answer),
    ['Oslo', 'Storgata', 'Third'],
  )
  await untilEarned(bob, 'address', 0.04)
})

test('amounts and large numbers in a request and a result are shown as they were sent', async t => {
  await serve(t, atBob, 'numbers', () => ({ total: JSON.rawJSON('1299.90'), iban: JSON.rawJSON('98765432109876543210') }))
  const task = { order: JSON.rawJSON('12345678901234567891'), amount: JSON.rawJSON('10.50') }
  const { taskId } = await ada.call('recursive.run', { task, taskType: 'numbers', budget: 1 })
  const page = await openDashboard(t, browser, ada, `tasks/${taskId}`)

  await page.getByRole('link', { name: '{"order":12345678901234567891,"amount":10.50}' }).waitFor()
  await page.getByRole('heading', { name: 'Output' }).waitFor()
  assert.deepEqual(await page.locator('pre').allInnerTexts(), [
    '{"order":12345678901234567891,"amount":10.50}',
    '{"total":1299.90,"iban":98765432109876543210}',
  ])
})

test('status filter survives Back, and does not stick to the menu’s link', async t => {
  await serve(t, atBob, 'filter', reject)
  await ada.call('recursive.run', { task: 'Find me', taskType: 'filter', budget: 1 })
  const page = await openDashboard(t, browser, ada, 'tasks')

  await press(page, 'Failed')
  await page.getByRole('link', { name: 'Find me' }).click()
  await page.goBack()
  await page.getByRole('button', { name: 'Failed', pressed: true }).waitFor()
  await page.getByRole('link', { name: 'Tasks', exact: true }).click()

  await page.getByRole('button', { name: 'All', pressed: true }).waitFor()
})
