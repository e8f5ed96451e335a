import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { launch } from './browser.mjs'
import { checkLayout, open, openDashboard } from './pages.mjs'
import { generateLesson, recordRun, startTeam, until } from './peers.mjs'
import { button, expectVerdict, shareRun } from './reviewing.mjs'

const [browser, team] = await Promise.all([launch(), startTeam()])
after(() => Promise.all([browser.close(), team.dispose()]))
const { admin, member } = team

const readFigures = page => page.locator('.stats > div').evaluateAll(items => Object.fromEntries(items.map(item => [...item.children].map(e => e.textContent))))

async function rateRuns(taskType, exposure, accepted, failed) {
  for (let i = 0; i < accepted + failed; i++) {
    const { runId } = await admin.call('agent.step', { taskType, task: `Question ${crypto.randomUUID()}`, run: { calls: [], answer: 'Yes.', exposure } })
    await admin.call('learning.feedback', { runId, by: 'reviewer', reward: i < accepted })
  }
}

test('a run that two reviewers rate differently is a disagreement at every member', async t => {
  const taskType = 'refunds-with-a-very-long-name-that-no-phone-shows-whole'
  const id = await shareRun(admin, taskType, 'May I return it?', 'Yes.')
  await shareRun(admin, taskType, `Nobody rated ${'this'.repeat(30)}`, 'No.')
  const [dana, eve] = await Promise.all(['dana', 'eve'].map(async name => open(t, browser, await admin.createReviewLink(name, taskType))))
  for (const page of [dana, eve]) {
    await page.getByText('2 waiting').waitFor()
    if (await page.getByText('Nobody rated').isVisible()) await button(page, 'Skip').click()
    await page.getByText('May I return it?').waitFor()
  }
  await button(dana, 'Accept').click()
  await button(eve, 'Wrong').click()
  await expectVerdict([admin, member], id, 'disputed')

  for (const peer of [member, admin]) {
    const page = await openDashboard(t, browser, peer, `runs/${taskType}`)
    await page.getByText('Nobody rated').waitFor()
    await checkLayout(page, 'runs-disputed')
    assert.deepEqual(await readFigures(page), {})
    await page.getByLabel('Verdict').selectOption('unrated')
    await page.getByText('Nobody rated').waitFor()
    await page.getByText('May I return it?').waitFor({ state: 'detached' })
    await page.getByLabel('Verdict').selectOption('disputed')
    await page.getByText('reviewers disagree').waitFor()
    await page.getByRole('link', { name: 'May I return it?' }).click()
    const details = page.getByRole('region', { name: `Run ${id.slice(0, 8)}` })
    await details.getByText('reviewers disagree').waitFor()
    await checkLayout(page, 'runs-details')
    assert.deepEqual(
      await details
        .getByText(/^Rating by .*: \w/)
        .allTextContents()
        .then(texts => texts.toSorted()),
      peer === admin ? ['Rating by dana: accepted', 'Rating by eve: wrong'] : [],
    )
    assert.match(await peer.run('runs', 'list', taskType, '--verdict', 'disputed'), /, disputed,/)
    assert.match(await peer.run('runs', 'show', id), /verdict +disputed/)
  }
})

test('the verdict and the page survive Back, and do not stick to the menu', async t => {
  for (let i = 1; i <= 21; i++) await recordRun(admin, 'paged', `Question ${i}.`, 'Yes.')
  const page = await openDashboard(t, browser, admin, 'runs')
  await page.getByLabel('Verdict').selectOption('unrated')
  await page.getByLabel('Task type').selectOption('paged')
  await page.getByRole('region', { name: 'Runs of paged' }).getByText('Question 21.').waitFor()
  await button(page, 'Next').click()
  await page.getByText('Question 1.').waitFor()
  await page.getByRole('button', { name: 'Rate run' }).click()
  await page.getByRole('region', { name: 'Task', exact: true }).getByText('Question 1.').waitFor()

  await page.goBack()
  await page.getByRole('link', { name: 'Question 1.' }).waitFor()
  assert.equal(await page.getByLabel('Verdict').inputValue(), 'unrated')
  await button(page, 'Previous').click()
  await page.getByText('Question 21.').waitFor()
  await page.getByRole('link', { name: 'Runs', exact: true }).click()
  await until('no filter', async () => (await page.getByLabel('Verdict').inputValue()) === '')
})

test('the figures of a playbook are those of its summary', async t => {
  const taskType = 'figures'
  const lesson = await generateLesson(admin, taskType, { when: 'confirming a cancellation', advice: 'Say that a refund takes five days.' })
  await rateRuns(taskType, { lessons: [lesson.id], heldOut: false, share: 0 }, 1, 2)
  const page = await openDashboard(t, browser, admin, `runs/${taskType}`)
  await page.getByText('0 rated conversations with lessons').waitFor()
  await page.getByText('Mean reward of 4 runs').waitFor()
  assert.deepEqual(await readFigures(page), { 'Mean reward of 4 runs': '25 %', 'Active lessons': '1' })
  await checkLayout(page, 'runs-no-result')

  await rateRuns(taskType, { lessons: [lesson.id], heldOut: false, share: 0.5 }, 21, 9)
  await rateRuns(taskType, { lessons: [], heldOut: true, share: 0.5 }, 15, 15)
  await page.getByText('70 % with lessons, 50 % without').waitFor()
  assert.deepEqual(await readFigures(page), { 'Without lessons': '50 %', 'With lessons': '70 %', 'Active lessons': '1' })
  await checkLayout(page, 'runs-result')

  // Another share is a period of its own, which the summary weights.
  await rateRuns(taskType, { lessons: [lesson.id], heldOut: false, share: 0.25 }, 28, 2)
  await rateRuns(taskType, { lessons: [], heldOut: true, share: 0.25 }, 7, 3)
  const summary = await page.getByText('60 and 40 conversations').textContent()
  const { 'Effect of lessons': effect } = await readFigures(page)
  assert.ok(summary.includes(`interval: ${effect})`), `${effect} in ${summary}`)

  await page.getByRole('link', { name: 'Overview' }).click()
  await page.getByRole('region', { name: 'Learning' }).getByText(effect).waitFor()
})
