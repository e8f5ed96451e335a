import assert from 'node:assert/strict'
import { existsSync } from 'node:fs'
import { mkdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { launch } from './browser.mjs'
import { confirm, longName, row } from './lessons.mjs'
import { checkLayout, openDashboard } from './pages.mjs'
import { startTeam, until } from './peers.mjs'

const [browser, team] = await Promise.all([launch(), startTeam('ada', longName)])
const { admin, member } = team
after(() => Promise.all([browser.close(), team.dispose()]))

const listShared = async peer => (await peer.call('skills.list')).skills.filter(skill => skill.audience === 'team' && skill.status === 'current')
const expectShared = (peer, count) => until(`${count} shared skills`, async () => (await listShared(peer)).length === count)

test('A skill is shared, shown, installed, followed, taken down and removed, as its dialogs say', async t => {
  const folder = join(member.home, '.claude/skills', longName)
  await mkdir(folder, { recursive: true })
  await writeFile(join(folder, 'SKILL.md'), `---\nname: ${longName}\ndescription: Explains how to release.\n---\nTag the commit.\n`)
  const [own, page] = [await openDashboard(t, browser, member, 'skills'), await openDashboard(t, browser, admin, 'skills')]
  const button = (on, label) => on.getByRole('button', { name: `${label}: ${longName}`, exact: true })

  await confirm(button(own, 'Share with team'), 'skill-share', 'Share with team')
  await expectShared(admin, 1)
  await confirm(page.getByRole('button', { name: `Show ${longName}` }), 'skill-show', 'Close', dialog => dialog.getByText('Tag the commit.').waitFor())
  await checkLayout(page, 'skills')

  const installed = join(admin.home, '.agents/skills', longName, 'SKILL.md')
  await confirm(button(page, 'Approve'), 'skill-approve', 'Approve')
  await until('the approval', async () => (await listShared(member))[0].approved)
  await confirm(page.getByRole('button', { name: 'Follow team' }), 'skill-follow', 'Follow')
  await until('the installation', () => existsSync(installed))
  await confirm(page.getByRole('button', { name: 'Unfollow team' }), 'skill-unfollow', 'Unfollow')
  assert.deepEqual([(await admin.call('skills.list')).following, existsSync(installed)], [[], true])
  await confirm(button(page, 'Uninstall'), 'skill-uninstall', 'Uninstall')
  assert.ok(!existsSync(installed))
  await confirm(button(page, 'Install'), 'skill-install', 'Install')
  assert.ok(existsSync(installed))

  const words = await confirm(button(page, 'Take down'), 'skill-takedown', 'Take down')
  await expectShared(admin, 0)
  await expectShared(member, 0)
  await admin.run('lessons', 'restore', /restore (\w+)/.exec(words)[1])
  await expectShared(admin, 1)

  await confirm(button(own, 'Remove'), 'skill-remove', 'Remove')
  await expectShared(admin, 0)
  assert.ok(existsSync(join(folder, 'SKILL.md')))
  await own.getByLabel('Filter skills').fill('nothing like it')
  await own.getByText('No matching skills').waitFor()
})

test('Memory pages through the notes, selects one’s own, and erases a note at the teammate', async t => {
  await member.call('memory.store', { content: `The staging host is ${longName}.`, audience: 'team' })
  await until('the note', async () => (await admin.call('memory.list')).length === 1)
  for (let i = 0; i < 30; i++) await admin.call('memory.store', { content: `Room ${i} is free.`, audience: 'private' })
  const page = await openDashboard(t, browser, admin, 'memory')
  await page.getByRole('button', { name: 'Older' }).click()
  await row(page, 'staging host').waitFor()
  await checkLayout(page, 'memory')

  const own = await openDashboard(t, browser, member, 'memory')
  await admin.call('memory.store', { content: 'The staging database is shared.', audience: 'team' })
  await until('the note', async () => (await member.call('memory.list')).length === 2)
  await own.getByLabel('Search scope').selectOption('mine')
  await row(own, 'staging host').waitFor()
  assert.equal(await row(own, 'staging').count(), 1)

  await own.getByLabel('Search notes').fill('staging host')
  await own.getByRole('button', { name: 'Search', exact: true }).click()
  await own.reload()
  await own.getByRole('heading', { name: 'Results for “staging host”' }).waitFor()
  await confirm(own.getByRole('button', { name: 'Delete note' }), 'note-delete', 'Delete')
  await until('the erasure', async () => (await admin.call('memory.list')).every(note => !note.content.includes('staging host')))
})
