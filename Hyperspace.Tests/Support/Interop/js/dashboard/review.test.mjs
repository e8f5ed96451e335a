import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { launch } from './browser.mjs'
import { checkLayout, open, openDashboard } from './pages.mjs'
import { recordRun, startTeam, until } from './peers.mjs'
import { button, expectValue, expectVerdict, listRatings, nextTask, places, readTask, shareRun, task, textbox } from './reviewing.mjs'

const [browser, team] = await Promise.all([launch(), startTeam()])
after(() => Promise.all([browser.close(), team.dispose()]))
const { admin, member } = team
const correction = 'Say that a refund takes five days.\nThen apologize.'

async function shareRuns(taskType, length) {
  const ids = {}
  for (let i = 1; i <= length; i++) ids[`Question ${i}`] = await shareRun(admin, taskType, `Question ${i}`, 'Thank you.')
  return ids
}

for (const [place, openReview] of Object.entries(places)) {
  test(`${place}: a saved correction is shown again, and Accept asks before it deletes it`, async t => {
    const taskType = `back-${place}-with-a-very-long-name-that-no-phone-shows-whole`
    const ids = await shareRuns(taskType, 2)
    const page = await openReview(t, browser, admin, taskType)
    const first = await readTask(page)
    await textbox(page, 'Answer').fill(correction)
    await button(page, 'Save correction').click()
    const second = await nextTask(page, first)

    const corrected = page.getByRole('region', { name: 'Your corrections' }).getByRole('button', { name: first })
    for (const goBack of [() => button(page, 'Back').click(), () => page.goBack(), () => corrected.click()]) {
      await goBack()
      await expectValue(page, 'Answer', correction)
      await button(page, 'Next').click()
      assert.equal(await nextTask(page, first), second)
    }
    await page.keyboard.press('ArrowLeft')
    await page.getByText('You corrected this answer').waitFor()
    await page.reload()
    await expectValue(page, 'Answer', correction)
    await checkLayout(page, `review-saved-${place}`)

    await button(page, 'Accept').click()
    await page.getByRole('dialog').getByText('Then apologize').waitFor()
    await checkLayout(page, `review-delete-${place}`)
    await button(page, 'Cancel').click()
    assert.deepEqual(await listRatings(admin, taskType), [[first, 0, correction]])
    await expectVerdict([admin, member], ids[first], 'failed')

    await button(page, 'Accept').click()
    await button(page, 'Delete and accept').click()
    await nextTask(page, first)
    assert.deepEqual(await listRatings(admin, taskType), [[first, 1, null]])
    await expectVerdict([member], ids[first], 'accepted')
    await button(page, 'Undo').click()
    await expectValue(page, 'Answer', correction)

    await page.keyboard.type('Be brief.')
    await page.keyboard.press('Control+Enter')
    await nextTask(page, first)
    assert.deepEqual(await listRatings(admin, taskType), [[first, 0, `${correction}\n\nRemark: Be brief.`]])
    await expectVerdict([member], ids[first], 'failed')
  })

  test(`${place}: a draft survives other runs and a reload, until it is saved or discarded`, async t => {
    const taskType = `draft-${place}`
    await shareRuns(taskType, 2)
    const page = await openReview(t, browser, admin, taskType)
    const first = await readTask(page)
    await button(page, 'Wrong').click()
    const second = await nextTask(page, first)
    await textbox(page, 'Answer').fill('Half a thought')

    await page.getByRole('button', { name: first }).click()
    await page.getByText('You rejected this answer').waitFor()
    await checkLayout(page, `review-drafts-${place}`)
    await button(page, 'Continue').click()
    await expectValue(page, 'Answer', 'Half a thought')
    await page.reload()
    await expectValue(page, 'Answer', 'Half a thought')
    const tab = await page.context().newPage()
    await tab.goto(page.url())
    await expectValue(tab, 'Answer', 'Half a thought')
    await button(tab, 'Discard').click()
    await expectValue(page, 'Answer', 'Thank you.')
    await tab.close()

    await textbox(page, 'Answer').fill('Another thought')
    await button(page, 'Skip').click()
    await page.getByText('You skipped 1 run').waitFor()
    await checkLayout(page, `review-skipped-${place}`)
    await button(page, 'Discard draft').click()
    await button(page, 'Show skipped runs').click()
    assert.equal(await readTask(page), second)
    await expectValue(page, 'Answer', 'Thank you.')
    assert.deepEqual(await listRatings(admin, taskType), [[first, 0, null]])

    await textbox(page, 'Answer').fill(correction)
    await button(page, 'Save correction').click()
    await page.getByText('No run is waiting').waitFor()
    assert.deepEqual(await page.evaluate(() => Object.keys(localStorage).filter(key => key.includes('drafts'))), [])
  })

  test(`${place}: typed words rate nothing, and one key undoes a slip`, async t => {
    const taskType = `keys-${place}`
    const ids = await shareRuns(taskType, 2)
    const page = await openReview(t, browser, admin, taskType)
    const first = await readTask(page)
    for (const [words, delay] of [
      ['Always greet.', 0],
      ['Wrong amount', 20],
      ['A refund is due', 0],
      ['So be', 800],
      ['Edit', 0],
    ]) {
      await page.keyboard.type(words, { delay })
      await expectValue(page, 'Remark', words)
      await expectValue(page, 'Answer', 'Thank you.')
      assert.equal(await readTask(page), first)
      await button(page, 'Discard').click()
    }
    assert.deepEqual(await listRatings(admin, taskType), [])
    await expectVerdict([admin, member], ids[first], 'unrated')

    await page.keyboard.press('Control+Shift+Enter')
    await nextTask(page, first)
    await expectVerdict([admin, member], ids[first], 'failed')
    await page.keyboard.press('Control+z')
    await page.getByText('2 waiting').waitFor()
    assert.equal(await readTask(page), first)
    await expectVerdict([admin, member], ids[first], 'unrated')
  })
}

test('a correction of a teammate’s run is shown again, and reaches its peer', async t => {
  const id = await shareRun(admin, 'theirs', 'Question 1', 'Thank you.')
  await expectVerdict([member], id, 'unrated')
  const page = await openDashboard(t, browser, member, 'runs/theirs')
  await page.getByRole('button', { name: 'Rate run' }).click()
  await textbox(page, 'Answer').fill(correction)
  await button(page, 'Save correction').click()
  await page.getByText('No run is waiting').waitFor()
  await page.goBack()
  await expectValue(page, 'Answer', correction)
  await until('the correction', async () => (await listRatings(admin, 'theirs')).some(rating => rating[2] === correction))
})

test('a correction is stored as typed, and a credential in it stays on this peer', async t => {
  const ids = await shareRuns('typed', 2)
  const page = await places.link(t, browser, admin, 'typed')
  const texts = ['reset your password: click "Forgot password"', 'Set DB_PASSWORD=hunter2hunter2 first.']
  for (const [rated, text] of texts.entries()) {
    await textbox(page, 'Answer').fill(text)
    await button(page, 'Save correction').click()
    await page.getByText(`${2 - rated} waiting`).waitFor({ state: 'detached' })
    await page.getByRole('region', { name: 'Your corrections' }).getByText(text).waitFor()
    assert.equal(await page.getByText('looks like a credential').count(), rated)
  }
  await page.goBack()
  await expectValue(page, 'Answer', texts[1])
  assert.deepEqual(new Set((await listRatings(admin, 'typed')).map(rating => rating[2])), new Set(texts))
  for (const id of Object.values(ids)) await expectVerdict([member], id, 'failed')
  assert.doesNotMatch(await member.run('runs', 'export'), /hunter2/)
})

test('a discarded draft returns with Undo, and an accepted run can be amended in a new tab', async t => {
  const ids = await shareRuns('amend', 1)
  const page = await places.link(t, browser, admin, 'amend')
  await textbox(page, 'Remark').fill('A long thought')
  await button(page, 'Discard').click()
  await page.keyboard.press('Control+z')
  await expectValue(page, 'Remark', 'A long thought')
  await textbox(page, 'Remark').fill('OK')
  await page.keyboard.press('Control+Enter')
  await expectVerdict([admin, member], ids['Question 1'], 'accepted')

  const tab = await page.context().newPage()
  await tab.goto(page.url())
  await tab.getByRole('region', { name: 'You accepted' }).getByRole('button', { name: 'Question 1' }).click()
  await tab.getByText('You accepted this answer').waitFor()
  await checkLayout(tab, 'review-accepted')
  await button(tab, 'Wrong').click()
  await expectVerdict([admin, member], ids['Question 1'], 'failed')
})

test('a refused correction stays in the editor, with the reason', async t => {
  await shareRuns('long', 1)
  const page = await places.link(t, browser, admin, 'long')
  await textbox(page, 'Answer').fill('word '.repeat(4000))
  await button(page, 'Save correction').click()
  await page.getByRole('alert').getByText('the maximum is').waitFor()
  await checkLayout(page, 'review-refused')
  await textbox(page, 'Answer').fill('word '.repeat(200_001))
  await page.getByText('A reload would lose your latest changes').waitFor()
  assert.deepEqual(await listRatings(admin, 'long'), [])
})

test('bookmarks of two links work after a browser restart, each with its own work', async t => {
  await shareRuns('shared', 1)
  const links = [await admin.createReviewLink('finn', 'shared'), await admin.createReviewLink('gus', 'shared')]
  const page = await open(t, browser, links[0])
  await textbox(page, 'Answer').fill('A draft of finn')
  const bookmarks = [page.url()]
  await page.goto(links[1])
  await page.getByText('gus', { exact: true }).waitFor()
  await expectValue(page, 'Answer', 'Thank you.')
  bookmarks.push(page.url())
  assert.doesNotMatch(bookmarks.join(), /sk-hs/)

  const restarted = await open(t, browser, bookmarks[0])
  await restarted.getByRole('heading', { name: 'Open your review link' }).waitFor()
  await checkLayout(restarted, 'review-unknown-link')
  await restarted.context().setStorageState(await page.context().storageState())
  await restarted.reload()
  await expectValue(restarted, 'Answer', 'A draft of finn')
  const other = await restarted.context().newPage()
  await other.goto(bookmarks[1])
  await button(other, 'Accept').click()
  await other.getByText('gus rated 1 run').waitFor()
  await button(restarted, 'Save correction').click()
  await restarted.getByText('finn rated 1 run').waitFor()

  const [{ feedback }] = await admin.call('runs.list', { taskType: 'shared' })
  assert.deepEqual(
    feedback.filter(item => item.link).map(item => [item.link, item.correction]),
    [
      ['finn', 'A draft of finn'],
      ['gus', null],
    ],
  )
})

test('a reviewer rates by keyboard and decides on a lesson, until the link is revoked', async t => {
  const taskType = 'support'
  const runs = 20
  const markup = '<img src=x onerror=alert(1)>'
  for (let order = 0; order < runs; order++) {
    const texts = [`I want to cancel an order. ${markup}`, 'Which one: the kettle or the lamp?', 'The second one.']
    const turns = texts.map((text, i) => ({ role: i % 2 ? 'assistant' : 'user', text }))
    const calls = [{ name: 'cancel_order', input: JSON.stringify({ order }), output: '{"status":"canceled"}' }]
    await admin.call('agent.step', { taskType, task: `${texts[0]}\n${texts[2]}`, run: { calls, turns, answer: 'Your order is canceled.' } })
  }
  const page = await open(t, browser, await admin.createReviewLink('dana', taskType))
  await page.getByText(markup).waitFor()
  const response = await page.reload()
  assert.match(response.headers()['content-security-policy'], /^default-src 'none';/)
  assert.match(new URL(page.url()).hash, /^#\/[\da-f]{1,8}$/)
  await task(page).getByText('the kettle or the lamp').waitFor()
  await page.getByText(`${runs} waiting`).waitFor()
  await page.keyboard.press('Enter')
  await page.keyboard.type('Always say that a refund takes five days.')
  await page.keyboard.press('Control+Enter')
  await page.getByText('Not read yet').waitFor()
  await page.getByText(`${runs - 1} waiting`).waitFor()

  for (const entry of [
    { when: 'confirming a cancellation', do: 'Say that it takes five days.', for: [1] },
    { lesson: 1, finding: 'none' },
  ]) {
    const { id } = await until('a reflection', () => admin.call('learning.beginReflection', { taskType }).then(begun => begun?.id && begun))
    await admin.call('learning.endReflection', { id, answer: JSON.stringify({ lessons: [entry] }) })
  }
  await button(page, 'Reword').waitFor()
  await checkLayout(page, 'review-conversation')
  await button(page, 'Reword').press('Enter')
  await textbox(page, 'Lesson').fill('Say that refunds take five working days.')
  await button(page, 'Save').press('Enter')
  await page.getByRole('paragraph').filter({ hasText: 'five working days' }).waitFor()
  const { instructions } = await admin.call('playbook.show', { taskType })
  assert.deepEqual(instructions.split('\n- ').slice(1), ['Say that refunds take five working days.'])

  // The last rating is a slip, which the reviewer amends.
  for (let left = runs - 1; left > 0; left--) {
    await page.getByText(`${left} waiting`, { exact: true }).waitFor()
    await page.keyboard.press(left > 1 ? 'Control+Enter' : 'Control+Shift+Enter')
  }
  await page.getByText('No run is waiting').waitFor()
  await page.getByText(`dana rated ${runs} runs`).waitFor()
  await page.keyboard.press('ArrowLeft')
  await page.getByText('You rejected this answer').waitFor()
  await page.keyboard.press('Control+Enter')
  await page.getByText('No run is waiting').waitFor()
  assert.equal((await admin.call('runs.list', { taskType, verdict: 'accepted' })).length, runs - 1)
  assert.deepEqual(await member.call('runs.list', { taskType }), [])

  await button(page, 'Reject').press('Enter')
  await page.getByRole('dialog').getByRole('button', { name: 'Reject' }).press('Enter')
  await page.getByText('retired').waitFor()
  await admin.call('token.revoke', { name: 'dana' })
  await page.getByRole('heading', { name: 'This link is not valid' }).waitFor()
})

test('the task type of the queue survives Back, and does not stick to the menu', async t => {
  await recordRun(admin, 'filtered', 'Question of one type', 'Thank you.')
  const page = await openDashboard(t, browser, admin, 'review')
  await page.getByLabel('Task type').selectOption('filtered')
  await task(page).getByText('Question of one type').waitFor()
  await page.keyboard.type('A draft')
  await page.getByRole('link', { name: 'Health' }).click()
  await page.getByRole('heading', { level: 1, name: 'Health' }).waitFor()
  await page.goBack()
  await expectValue(page, 'Remark', 'A draft')
  assert.equal(await page.getByLabel('Task type').inputValue(), 'filtered')
  await page.getByRole('link', { name: 'Review', exact: true }).click()
  await until('no filter', async () => (await page.getByLabel('Task type').inputValue()) === '')
})

test('Review recovers after a restart of the peer, with its drafts', async t => {
  const ids = await shareRuns('restart', 1)
  const [linked, dashboard] = await Promise.all([places.link(t, browser, admin, 'restart'), places.dashboard(t, browser, admin, 'restart')])
  await textbox(linked, 'Answer').fill('A draft on the link')
  await textbox(dashboard, 'Answer').fill('A draft in the dashboard')

  // This tab receives the page, and then no reply until the peer has restarted.
  const late = await linked.context().newPage()
  await late.route('**/rpc', route => route.abort())
  await late.goto(linked.url())
  await admin.stop()
  await late.unrouteAll()
  await button(linked, 'Save correction').click()
  await linked.getByText('Your rating may not be saved').waitFor()
  for (const page of [linked, dashboard, late]) await page.getByText('Reconnecting automatically').waitFor()
  await checkLayout(linked, 'review-unreachable')
  await admin.start()

  await expectValue(late, 'Answer', 'A draft on the link')
  for (const page of [linked, late]) await page.getByText('Reconnecting automatically').waitFor({ state: 'detached' })
  await button(linked, 'Save correction').click()
  await linked.getByText('No run is waiting').waitFor()
  assert.equal(await linked.getByRole('alert').count(), 0)

  await dashboard.getByText('the peer restarted').waitFor()
  await checkLayout(dashboard, 'review-signed-out')
  await (await dashboard.context().newPage()).goto(await admin.createLink())
  await expectValue(dashboard, 'Answer', 'A draft in the dashboard')
  await button(dashboard, 'Save correction').click()
  await dashboard.getByText('No run is waiting').waitFor()
  assert.deepEqual(
    (await listRatings(admin, 'restart')).map(rating => rating[2]),
    ['A draft in the dashboard', 'A draft on the link'],
  )
  await expectVerdict([member], ids['Question 1'], 'failed')
})
