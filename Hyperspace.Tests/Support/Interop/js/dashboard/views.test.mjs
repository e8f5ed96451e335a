import { after, test } from 'node:test'
import { launch } from './browser.mjs'
import { checkLayout, openDashboard } from './pages.mjs'
import { generateLesson, startTeam } from './peers.mjs'

const [browser, team] = await Promise.all([launch(), startTeam()])
after(() => Promise.all([browser.close(), team.dispose()]))

test('every view of the menu fits a desktop and a phone', async t => {
  await generateLesson(team.admin, 'support', { when: 'confirming a cancellation', advice: 'Say that a refund takes five days.' })
  const page = await openDashboard(t, browser, team.admin)
  for (const link of await page.getByRole('navigation').getByRole('link').all()) {
    const name = await link.textContent()
    await link.click()
    await page.getByRole('heading', { level: 1, name }).waitFor({ state: 'attached' })
    await page.getByLabel('Loading').first().waitFor({ state: 'detached' })
    await t.test(name, () => checkLayout(page, name))
  }
})
