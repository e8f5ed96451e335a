import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { promisify } from 'node:util'
import { launch } from './browser.mjs'
import { checkLayout, openDashboard } from './pages.mjs'
import { startTeam } from './peers.mjs'
import { serve, untilEarned } from './workers.mjs'

const [browser, team] = await Promise.all([launch(), startTeam()])
after(() => Promise.all([browser.close(), team.dispose()]))
const { admin: ada, member: bob } = team

/** Returns the arguments that a shell passes to `hyperspace` in a command line. */
async function readArguments(commandLine) {
  const { stdout } = await promisify(execFile)('sh', ['-c', `hyperspace() { printf '%s\\n' "$@"; }; ${commandLine}`])
  return stdout.trimEnd().split('\n')
}

test('table that ran out of budget shows the command that finishes it', async t => {
  const received = await serve(t, { at: bob, caller: ada }, 'rows', () => 'done')
  await writeFile(join(ada.home, "ada's week.csv"), 'text\none\ntwo\nthree\n')
  await assert.rejects(ada.run('batch', "ada's week.csv", '--type', 'rows', '--budget=0.01', '--at-once', '1'), /budget/)
  const page = await openDashboard(t, browser, ada)
  await page.getByRole('region', { name: 'Needs attention' }).getByRole('link', { name: "ada's week.csv" }).click()

  await page.getByRole('button', { name: 'Resume in a terminal' }).click()
  await page.getByLabel('New total budget').fill('0.03')
  await page.getByText('This may cost up to 0.02 USDC more.').waitFor()
  await checkLayout(page, 'table-resume')
  await ada.run(...(await readArguments(await page.locator('.command').innerText())))

  await page.getByRole('button', { name: 'Done' }).click()
  await page.getByText('3 of 3 tasks').waitFor()
  assert.equal((await readFile(join(ada.home, "ada's week.results.csv"), 'utf8')).match(/done/g).length, 3)
  assert.equal(received.length, 3)
  await untilEarned(bob, 'rows', 0.03)
})
