// Usage: node review.mjs LINK API OWNER_TOKEN. LINK is dana's, for the task type "support". Set SCREENSHOTS to a folder to save the pages.
// Rates 20 runs by keyboard, and rewords and rejects the lesson of a correction. Prints what the peer and the browser saw.
import { join } from 'node:path'
import { call, findings, launch } from './browser.mjs'

const [link, api, ownerToken] = process.argv.slice(2)
const own = (method, params) => call(api, ownerToken, method, params)
const taskType = 'support'
const runs = 20
const markup = '<img src=x onerror=alert(1)>'

for (let order = 0; order < runs; order++) {
  const texts = [`I want to cancel an order. ${markup}`, 'Which one: the kettle or the lamp?', 'The second one.']
  const turns = texts.map((text, i) => ({ role: i % 2 ? 'assistant' : 'user', text }))
  const calls = [{ name: 'cancel_order', input: JSON.stringify({ order }), output: '{"status":"canceled"}' }]
  await own('agent.step', { taskType, task: `${texts[0]}\n${texts[2]}`, run: { calls, turns, answer: 'Your order is canceled.' } })
}

const browser = await launch()
const problems = []
try {
  const page = await browser.newPage({ ignoreHTTPSErrors: true })
  page.on('pageerror', error => problems.push(String(error)))
  const response = await page.goto(link)
  await page.getByText(markup).waitFor()
  await page.reload()
  await page.getByText('the kettle or the lamp').waitFor()
  const waitForCount = count => page.getByText(`dana rated ${count} run`).waitFor()
  const waitForKey = key => page.locator(`[aria-keyshortcuts=${key}]:enabled`).waitFor()
  const press = key => waitForKey(key).then(() => page.keyboard.press(key))

  // A word outside the editor rates nothing. Its keys arrive within one task, so no pause can end between them.
  await waitForKey('w')
  await page.evaluate(async () => {
    for (const key of 'law') {
      document.body.dispatchEvent(new KeyboardEvent('keydown', { key, bubbles: true, cancelable: true }))
      await Promise.resolve()
      if (document.querySelector('.verdicts button:enabled')) throw new Error(`The shortcuts did not pause after "${key}".`)
    }
  })

  await page.getByText(`${runs} waiting`).waitFor()
  await press('e')
  await page.keyboard.type('Always say that a refund takes five days.')
  await page.keyboard.press('Control+Enter')
  await page.getByText('Not read yet').waitFor()
  await page.getByText(`${runs - 1} waiting`).waitFor()
  for (const entry of [{ when: 'confirming a cancellation', do: 'Say that it takes five days.', for: [1] }, { lesson: 1, finding: 'none' }]) {
    const { id } = await own('learning.beginReflection', { taskType })
    await own('learning.endReflection', { id, answer: JSON.stringify({ lessons: [entry] }) })
  }

  await page.getByRole('button', { name: 'Reword' }).waitFor()
  for (const width of [390, 1280]) {
    await page.setViewportSize({ width, height: 800 })
    problems.push(...(await findings(page)))
    if (await page.evaluate(() => document.documentElement.scrollWidth > innerWidth)) problems.push(`The page overflows at ${width} pixels.`)
    if (process.env.SCREENSHOTS) await page.screenshot({ path: join(process.env.SCREENSHOTS, `review-${width}.png`), fullPage: true })
  }

  await page.getByRole('button', { name: 'Reword' }).press('Enter')
  await page.getByRole('textbox', { name: 'Lesson' }).fill('Say that refunds take five working days.')
  await page.getByRole('button', { name: 'Save', exact: true }).press('Enter')
  await page.getByRole('paragraph').filter({ hasText: 'five working days' }).waitFor()
  const lessons = (await own('playbook.show', { taskType })).instructions.split('\n- ').slice(1)

  // The last rating is a slip, which the reviewer takes back.
  for (let count = 2; count <= runs; count++) {
    await press(count < runs ? 'a' : 'w')
    await waitForCount(count)
  }
  await press('b')
  await page.getByLabel('Answer').waitFor()
  await press('a')
  await page.getByText('No run is waiting').waitFor()

  await page.getByRole('button', { name: 'Reject' }).press('Enter')
  await page.getByRole('dialog').getByRole('button', { name: 'Reject' }).press('Enter')
  await page.getByText('retired').waitFor()
  await own('token.revoke', { name: 'dana' })
  await page.getByRole('heading', { name: 'This link is not valid' }).waitFor()

  const accepted = (await own('runs.list', { taskType, verdict: 'accepted' })).length
  const policy = response.headers()['content-security-policy'].split(';')[0]
  console.log(JSON.stringify({ fragment: new URL(page.url()).hash, policy, accepted, lessons, problems }))
} finally {
  await browser.close()
}
