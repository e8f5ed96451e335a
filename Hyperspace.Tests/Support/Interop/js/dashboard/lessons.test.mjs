import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { call, launch } from './browser.mjs'
import { action, confirm, expectDelivered, findActive, longName, row, sync, typeLesson } from './lessons.mjs'
import { checkLayout, open, openDashboard } from './pages.mjs'
import { generateLesson, Peer, recordRun, startTeam, until } from './peers.mjs'

const [browser, team] = await Promise.all([launch(), startTeam(longName)])
const { admin, member } = team
const both = [admin, member]
after(() => Promise.all([browser.close(), team.dispose()]))

async function teach(peer, taskType, advice, readers = both) {
  const lesson = await generateLesson(peer, taskType, { when: 'confirming a cancellation', advice })
  await expectDelivered(readers, taskType, [advice])
  return lesson
}

/** Answers the reflection on a correction, and its audit, as a model would. */
async function reflect(peer, taskType, advice, finding) {
  const answers = [
    { when: 'a customer complains', do: advice, for: [1] },
    { lesson: 1, finding },
  ]
  for (const entry of answers) {
    const { id } = await until('a reflection', () => peer.call('learning.beginReflection', { taskType }).then(begun => begun?.id && begun))
    await peer.call('learning.endReflection', { id, answer: JSON.stringify({ lessons: [entry] }) })
  }
}

/** Teaches a lesson that the audit holds for a person. */
async function teachHeld(taskType, advice) {
  const runId = await recordRun(admin, taskType, 'A customer asks for a refund.', 'No.')
  await admin.call('learning.feedback', { runId, by: 'reviewer', reward: false, correction: advice })
  await reflect(admin, taskType, advice, 'risky')
  return (await admin.call('lessons.list', { taskType, status: 'held' })).lessons[0]
}

test('Delete hides an own generated lesson on this peer only, Restore undoes it, and erasing it is a choice', async t => {
  const advice = 'Say that a refund takes five days.'
  const lesson = await teach(admin, longName, advice)
  const page = await openDashboard(t, browser, admin, `lessons?taskType=${longName}`)
  await row(page, advice).waitFor()
  await checkLayout(page, 'lessons')

  assert.match(await confirm(action(page, 'Delete', lesson), 'lesson-hide', 'Delete'), /hidden on this peer only.*restore/)
  await page.getByText('No matching lessons').waitFor()
  await sync(admin, member)
  await expectDelivered([admin], longName, [])
  await expectDelivered([member], longName, [advice])

  await page.getByLabel('Status').selectOption('hidden')
  await confirm(action(page, 'Restore', lesson), 'lesson-unhide', 'Restore')
  await expectDelivered(both, longName, [advice])

  await page.getByLabel('Status').selectOption('active')
  const erasure = await confirm(action(page, 'Delete', lesson), 'lesson-erase', 'Delete', dialog => dialog.getByLabel('Delete it').selectOption('delete'))
  assert.match(erasure, /erased at every member of the circle team\. This cannot be undone/)
  await expectDelivered(both, longName, [])
  await assert.rejects(member.call('lessons.get', { id: lesson.id }), /No lesson/)
})

for (const [role, peer, author] of [
  ['an admin', admin, member],
  ['a member', member, admin],
]) {
  test(`Delete by ${role} hides a teammate's generated lesson on this peer only, and its page restores it`, async t => {
    const [taskType, advice] = [`hidden-by-${role.split(' ')[1]}`, 'Thank the customer first.']
    const lesson = await teach(author, taskType, advice)
    const page = await openDashboard(t, browser, peer, `lessons/show/${lesson.id}`)

    assert.match(await confirm(action(page, 'Delete', lesson), 'lesson-hide-teammates', 'Delete'), /hidden on this peer only/)
    await sync(peer, author)
    await expectDelivered([peer], taskType, [])
    await expectDelivered([author], taskType, [advice])

    await action(page, 'Restore', lesson).waitFor()
    await checkLayout(page, 'lesson-hidden')
    await confirm(action(page, 'Restore', lesson), 'lesson-unhide', 'Restore')
    await expectDelivered(both, taskType, [advice])
  })
}

test('Edit keeps a generated lesson’s task type, counts and Take down button, and a takedown is restored', async t => {
  const lesson = await teach(member, 'support', 'Name the order number.')
  const text = 'Always repeat the parcel identifier.'
  const page = await openDashboard(t, browser, admin, `lessons/show/${lesson.id}`)

  const refuseUnchanged = async dialog => {
    await dialog.getByRole('button', { name: 'Save' }).click()
    await dialog.getByRole('alert').waitFor()
    await typeLesson(text)(dialog)
  }
  assert.match(await confirm(action(page, 'Edit', lesson), 'lesson-edit', 'Save', refuseUnchanged), /every member of the circle team.*only task type support/)
  await expectDelivered(both, 'support', [text])
  for (const peer of both) {
    const { generated, audience, check } = await findActive(peer, 'support')
    assert.deepEqual({ generated, audience, check }, { generated: true, audience: 'team', check: lesson.check })
    assert.deepEqual(await peer.call('learning.recall', { query: text, taskType: 'billing', kinds: ['lesson'] }), [])
    assert.deepEqual(await peer.call('learning.recall', { query: text, mode: 'prompt' }), [])
  }

  const edited = await findActive(admin, 'support')
  await action(page, 'Take down', edited).waitFor()
  await checkLayout(page, 'lesson')
  assert.match(await confirm(action(page, 'Take down', edited), 'lesson-takedown', 'Take down'), /erased at every member.*Restore undoes this/)
  await expectDelivered(both, 'support', [])
  await confirm(action(page, 'Restore', edited), 'lesson-restore', 'Restore')
  await expectDelivered(both, 'support', [text])
})

test('A teammate’s lesson that a takedown erased is restored from the retired lessons', async t => {
  const advice = 'Apologize only once.'
  const lesson = await teach(member, 'erased', advice)
  const page = await openDashboard(t, browser, admin, `lessons/show/${lesson.id}`)
  await confirm(action(page, 'Take down', lesson), 'lesson-takedown', 'Take down')
  await expectDelivered(both, 'erased', [])

  await page.getByText('The lesson is not available').waitFor()
  await checkLayout(page, 'lesson-missing')
  await page.getByRole('link', { name: 'retired lessons' }).click()
  await confirm(action(page, 'Restore', lesson), 'lesson-restore-erased', 'Restore')
  await expectDelivered(both, 'erased', [advice])
})

test('A held lesson is found by its words, and its dialogs announce that Edit and Approve activate it', async t => {
  const [edited, approved] = [await teachHeld('held-a', 'Waive the restocking charge.'), await teachHeld('held-b', 'Refund without a receipt.')]
  const page = await openDashboard(t, browser, admin, 'lessons?query=restocking')
  await page.getByRole('heading', { name: '1 lesson', exact: true }).waitFor()
  await checkLayout(page, 'lessons-pending')
  assert.equal((await admin.json('lessons', 'search', 'restocking'))[0].id, edited.id)

  const words = await confirm(action(page, 'Edit', edited), 'lesson-edit-held', 'Save', typeLesson('Waive the charge once.'))
  assert.match(words, /every member of the circle team.*Saving approves the lesson/)
  await expectDelivered(both, 'held-a', ['Waive the charge once.'])
  assert.match(await confirm(action(page, 'Approve', approved), 'lesson-approve', 'Approve'), /every member of the circle team/)
  await expectDelivered(both, 'held-b', ['Refund without a receipt.'])
})

test('Search finds a generated lesson at both peers without an embedder, and survives Back but not the menu', async t => {
  const lesson = await teach(admin, 'shipping', 'Mention the courier’s hotline.')
  for (const peer of both) assert.equal((await peer.json('lessons', 'search', 'mention the hotline'))[0].id, lesson.id)
  assert.deepEqual(await member.call('learning.recall', { query: 'mention the hotline', kinds: ['lesson'] }), [])

  const page = await openDashboard(t, browser, member, 'lessons')
  await page.getByLabel('Search lessons').fill('hotline')
  await page.getByLabel('Status').selectOption('active')
  await page.getByRole('heading', { name: '1 lesson', exact: true }).waitFor()
  await row(page, 'hotline')
    .getByRole('link', { name: lesson.id.slice(0, 8) })
    .click()
  await page.getByText('Trigger', { exact: true }).waitFor()
  await page.goBack()
  assert.deepEqual([await page.getByLabel('Search lessons').inputValue(), await page.getByLabel('Status').inputValue()], ['hotline', 'active'])
  await page.getByRole('link', { name: 'Lessons', exact: true }).click()
  await until('the search to clear', async () => (await page.getByLabel('Search lessons').inputValue()) === '')
})

test('A written lesson is added, replaced in a conflict and erased, as its dialogs say', async t => {
  const [first, second] = ['Never deploy the billing service on Fridays.', 'Deploy the billing service on Fridays.']
  const page = await openDashboard(t, browser, member, 'lessons?taskType=deploy')
  await confirm(page.getByRole('button', { name: 'Add a lesson' }), 'lesson-add', 'Add', async dialog => {
    await typeLesson(first)(dialog)
    await dialog.getByLabel('Task type').fill('deploy')
  })
  await expectDelivered(both, 'deploy', [first])

  const rival = await member.call('lessons.add', { text: second, taskType: 'deploy' })
  await action(page, 'Replace it', rival).waitFor()
  await checkLayout(page, 'lessons-conflict')
  await confirm(action(page, 'Replace it', rival), 'lesson-replace', 'Replace', dialog => dialog.getByText('every member').waitFor())
  await expectDelivered(both, 'deploy', [second])

  const current = await findActive(member, 'deploy')
  assert.match(await confirm(action(page, 'Delete', current), 'lesson-erase', 'Delete'), /erased at every member of the circle team.*cannot be undone/)
  await expectDelivered(both, 'deploy', [])
})

test('Keep both ends a conflict at both peers, and the list’s second page survives a reload', async t => {
  await member.call('lessons.add', { text: 'Never restart the mail server at noon.', taskType: 'mail' })
  const rival = await member.call('lessons.add', { text: 'Restart the mail server at noon.', taskType: 'mail' })
  const page = await openDashboard(t, browser, member, 'lessons/conflicting')
  await confirm(action(page, 'Keep both', rival), 'lesson-keep', 'Confirm')
  await sync(member, admin)
  for (const peer of both) assert.deepEqual((await peer.call('lessons.get', { id: rival.id })).conflicts, [])

  for (let i = 0; i < 51; i++) await member.call('lessons.add', { text: `Shelf ${i} holds item ${i}.`, taskType: 'stock', audience: 'private' })
  await page.goto(`${member.url}#/lessons/active/stock`)
  await page.getByRole('button', { name: 'Next' }).click()
  await page.reload()
  await page.getByText('51 to 51 of 51').waitFor()
  await page.getByRole('button', { name: 'Previous' }).click()
  await page.getByText('1 to 50 of 51').waitFor()
})

test('Freeze holds a later lesson at both peers, and the held lesson links to Resume', async t => {
  await teach(admin, 'frozen', 'Greet the customer by name.')
  const page = await openDashboard(t, browser, admin, 'runs/frozen')
  await confirm(page.getByRole('button', { name: 'Freeze' }), 'playbook-freeze', 'Freeze')
  await sync(admin, member)
  await admin.call('lessons.add', { text: 'Sign every reply.', taskType: 'frozen' })
  await sync(admin, member)
  await expectDelivered(both, 'frozen', ['Greet the customer by name.'])

  await page.getByRole('link', { name: '1 held' }).click()
  await page.getByRole('link', { name: 'Resume its playbook' }).click()
  await confirm(page.getByRole('button', { name: 'Resume' }), 'playbook-resume', 'Resume')
  await expectDelivered(both, 'frozen', ['Greet the customer by name.', 'Sign every reply.'])
})

test('A member’s reviewer rewords a lesson for the circle, and rejects it for this peer until the operator restores it', async t => {
  const link = await member.createReviewLink('dana', 'taught')
  const runId = await recordRun(member, 'taught', 'Where is my parcel?', 'Somewhere.')
  await call(member.remoteUrl, new URL(link).hash.slice(1), 'learning.feedback', { runId, reward: false, correction: 'Give the tracking link.' })
  await reflect(member, 'taught', 'Give the tracking link.', 'none')
  const page = await open(t, browser, link)

  const text = 'Send the link for tracking.'
  assert.match(await confirm(page.getByRole('button', { name: 'Reword' }), 'taught-reword', 'Save', typeLesson(text)), /every member of the circle team/)
  await expectDelivered(both, 'taught', [text])
  const lesson = await findActive(member, 'taught')
  await page.getByRole('paragraph').filter({ hasText: text }).waitFor()
  assert.match(await confirm(page.getByRole('button', { name: 'Reject', exact: true }), 'taught-reject', 'Reject'), /This peer’s agents.*Other peers keep it/)
  await sync(member, admin)
  await expectDelivered([member], 'taught', [])
  await expectDelivered([admin], 'taught', [text])

  const dashboard = await openDashboard(t, browser, member, 'lessons/retired/taught')
  await confirm(action(dashboard, 'Restore', lesson), 'lesson-restore-here', 'Restore')
  await expectDelivered(both, 'taught', [text])
})

test('Without a circle, the page and the command line take a lesson down and restore it', async t => {
  const solo = await Peer.start('solo')
  t.after(() => solo.dispose())
  const advice = 'Ask for the order number.'
  const lesson = await teach(solo, 'support', advice, [solo])
  const page = await openDashboard(t, browser, solo, 'lessons')

  assert.match(await confirm(action(page, 'Take down', lesson), 'lesson-takedown-alone', 'Take down'), /This peer’s agents.*Restore undoes this/)
  await expectDelivered([solo], 'support', [])
  await solo.run('lessons', 'restore', lesson.id)
  await expectDelivered([solo], 'support', [advice])
  await solo.run('lessons', 'takedown', lesson.id)
  await confirm(action(page, 'Restore', lesson), 'lesson-restore-alone', 'Restore')
  await expectDelivered([solo], 'support', [advice])

  await confirm(action(page, 'Publish', lesson), 'lesson-publish', 'Publish')
  assert.equal((await solo.call('lessons.get', { id: lesson.id })).audience, 'public')
})
