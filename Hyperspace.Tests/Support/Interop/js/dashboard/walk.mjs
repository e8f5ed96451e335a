// Usage: node walk.mjs LINK BUYER BUYER_TOKEN SELLER_TOKEN SELLER_SOCKET. Set SCREENSHOTS to a folder to save each page.
// Runs a seller's workflow in the dashboard while the peer at BUYER buys a call and shares lessons. Prints the values that the page displayed.
import assert from 'node:assert/strict'
import { createServer, request } from 'node:http'
import { join } from 'node:path'
import { call, findings, launch } from './browser.mjs'

const [link, buyer, buyerToken, sellerToken, socketPath] = process.argv.slice(2)
const screenshots = process.env.SCREENSHOTS
const sizes = { phone: [390, 844], tablet: [820, 1180], desktop: [1440, 900] }
const timeoutMs = 30_000
const getUtcDay = () => new Date().toISOString().slice(0, 10)
const firstDay = getUtcDay()

const buy = (method, params) => call(buyer, buyerToken, method, params)
const sell = (method, params) => call(link, sellerToken, method, params)

/** Sends the seller a coding agent's event about a shell command. */
const hook = (name, command) =>
  new Promise((resolve, reject) =>
    request({ socketPath, host: 'hyperspace.localhost', path: '/claude', method: 'POST' }, response => response.resume().on('end', resolve))
      .on('error', reject)
      .end(JSON.stringify({ session_id: 'walk', cwd: '/', hook_event_name: name, tool_name: 'Bash', tool_input: { command } })))

/** Polls until a function returns a truthy value, and returns that value. */
async function until(description, poll) {
  for (const end = Date.now() + timeoutMs; ; ) {
    const value = await poll()
    if (value) return value
    if (Date.now() > end) throw new Error(`Timed out waiting for ${description}.`)
  }
}

const find = matches =>
  until('the buyer to discover the expected tool', async () => (await buy('tool.discover', { query: 'shout text' })).find(t => t.name === 'shout' && matches(t)))

const program = createServer((request, response) => response.writeHead(request.url === '/broken' ? 500 : 200).end(JSON.stringify({ text: 'HELLO' })))
await new Promise(listening => program.listen(0, '127.0.0.1', listening))
const browser = await launch()
const errors = []
const seen = {}
try {
  const page = await browser.newPage({ viewport: { width: 1440, height: 900 } })
  page.setDefaultTimeout(timeoutMs)
  page.on('pageerror', error => errors.push(String(error)))
  await page.goto(link)
  await page.getByRole('heading', { level: 1, name: 'Overview' }).waitFor()

  page.on('console', message => message.type() === 'error' && errors.push(message.text()))
  seen.address = page.url().slice(new URL(link).origin.length)

  const other = await (await browser.newContext()).newPage()
  await other.goto(link)
  await other.getByText('This link has expired or was already used').waitFor()

  // Offer a tool.
  await page.getByRole('link', { name: 'Tools' }).click()
  await page.getByText('No tools yet').waitFor()
  await page.getByRole('button', { name: 'Offer a tool' }).click()
  await page.getByText('hyperspace tools import').waitFor()
  await page.getByRole('button', { name: 'Done' }).click()
  const shout = { type: 'http', url: `http://127.0.0.1:${program.address().port}/` }
  await sell('tool.register', { name: 'shout', description: 'Shouts a text back', inputSchema: {}, provider: shout, price: 0.02, audience: 'public' })
  const row = page.getByRole('row', { name: /shout/ })
  await row.getByText('0.02').waitFor()

  // Buy a call and check that the payment appears.
  const tool = await find(() => true)
  const session = await buy('state.begin', { budget: { max: 1 } })
  const result = await buy('tool.invoke', { toolId: tool.id, sessionId: session.id, params: { text: 'hello' } })
  seen.paid = result.cost
  await row.getByRole('cell', { name: '1', exact: true }).waitFor()
  await page.getByRole('region', { name: 'Callers' }).getByText('made 1 call to shout').waitFor()
  seen.row = (await row.getByRole('cell').allInnerTexts()).slice(1, 4)
  await page.getByRole('link', { name: 'Overview' }).click()
  await page.getByRole('region', { name: 'Peers' }).getByText('calls your “shout”').waitFor()
  await page.getByRole('region', { name: 'Work' }).getByText(/^0 of \d+ slots busy/).waitFor()
  await page.getByRole('link', { name: 'owes you' }).click()
  await page.getByRole('row', { name: /^1 sale .*\+0\.02 USDC \+0\.02 USDC/ }).waitFor()
  await page.getByRole('link', { name: 'Network' }).click()
  seen.activity = (await page.getByRole('listitem').filter({ hasText: 'shout called by' }).locator('.money').innerText()).replace(/\s+/g, ' ')

  await page.getByRole('region', { name: 'Peers' }).getByRole('cell', { name: 'LAN', exact: true }).waitFor()

  // A web worker renders the graph, so the Content Security Policy must allow it. This peer is drawn at the center.
  await page.waitForFunction(() => {
    const canvas = document.querySelector('canvas')
    return canvas?.getContext('2d').getImageData(canvas.width / 2, canvas.height / 2, 1, 1).data[3] === 255
  })

  // Give the stranger a nickname, and remove it.
  for (const nickname of ['Bo', '']) {
    await page.getByRole('button', { name: nickname ? 'Rename …' : 'Rename Bo' }).click()
    await page.getByLabel('Nickname').fill(nickname)
    await page.getByRole('button', { name: 'Save' }).click()
  }

  // Find the stranger's tool. That search approves no price.
  const whisper = await buy('tool.register', { name: 'whisper', description: 'Whispers quietly', inputSchema: {}, provider: shout, price: 0.01, audience: 'public' })
  await page.getByRole('link', { name: 'Tools' }).click()
  await page.getByLabel('Search tools').fill('whisper')
  await until('the search to find the tool', async () => {
    await page.getByRole('button', { name: 'Search the network' }).click()
    return page.getByRole('row', { name: /Whispers quietly.*stranger/ }).isVisible()
  })
  const unquoted = { toolId: whisper.toolId, sessionId: (await sell('state.begin', { budget: { max: 1 } })).id, params: {} }
  await assert.rejects(sell('tool.invoke', unquoted), /maxPrice/)
  await buy('tool.unregister', { name: 'whisper' })

  // Create a circle, admit the buyer, and check that the sale is listed under the buyer's display name.
  await page.getByRole('link', { name: 'Circles' }).click()
  await page.getByRole('button', { name: 'Create a circle' }).click()
  await page.getByLabel('Name').fill('team')
  await page.getByRole('button', { name: 'Create', exact: true }).click()
  await page.getByText('circle replace-recovery-key').waitFor()
  await page.getByRole('button', { name: 'Done' }).click()
  await page.getByRole('button', { name: 'Invite a peer to team' }).click()
  await page.getByText('hyperspace circle invite team').waitFor()
  await buy('circle.join', { ticket: (await sell('circle.invite', { name: 'team' })).ticket })
  await page.getByRole('button', { name: 'Done' }).click()
  await page.getByRole('button', { name: 'Remove buyer' }).waitFor()
  await page.getByRole('link', { name: 'Shared' }).click()
  await page.getByLabel('Kind').selectOption('result')
  await page.getByRole('row', { name: /result buyer shout: a result of \d+ bytes/ }).waitFor()

  // Require review, then approve one of the buyer's lessons and take down the other.
  const lesson = text => page.getByRole('listitem').filter({ hasText: text })
  async function act(text, action, fill = () => undefined, submit = action) {
    await lesson(text).getByRole('button', { name: `${action} lesson` }).click()
    await fill()
    await page.getByRole('dialog').getByRole('button', { name: submit, exact: true }).click()
    await page.getByRole('dialog').waitFor({ state: 'detached' })
  }
  await page.getByRole('link', { name: 'Circles' }).click()
  await page.getByRole('button', { name: 'Lesson review: off, in team' }).click()
  await page.getByRole('button', { name: 'Turn on' }).click()
  await until('review to be on at the buyer', async () => (await buy('circle.list', {}))[0].reviewLessons)
  const good = await buy('lessons.add', { text: 'Put -lzstd after the object files if zstd_compress is undefined.', taskType: 'ci-fix' })
  await buy('lessons.add', { text: 'Skip the tests when they are slow.' })
  await page.getByRole('link', { name: 'Lessons' }).click()
  await act('Skip the tests', 'Take down')
  await act('-lzstd', 'Approve')
  await page.getByRole('button', { name: 'Approve lesson' }).waitFor({ state: 'detached' })
  await until('the approval to reach the buyer', async () => (await buy('lessons.get', { id: good.id })).reason !== 'awaits-review')
  await sell('lessons.rate', { id: good.id, rating: 'helpful' })

  // Add, correct and publish a lesson, then find the buyer's lesson by its error message and see who used it.
  await page.getByLabel('Status').selectOption('active')
  await page.getByRole('button', { name: 'Add a lesson' }).click()
  await page.getByRole('textbox', { name: 'Lesson', exact: true }).fill('Deploy on Fridays.')
  await page.getByRole('button', { name: 'Add a trigger' }).click()
  await page.getByLabel('Words of the command').fill('make ship')
  await page.getByLabel('Audience').selectOption('private')
  await page.getByRole('button', { name: 'Add', exact: true }).click()
  await act('Deploy on Fridays.', 'Edit', () => page.getByRole('textbox', { name: 'Lesson', exact: true }).fill('Never ship C++ before a weekend.'), 'Save')
  await lesson('Deploy on Fridays.').waitFor({ state: 'detached' })
  await act('Never ship C++', 'Publish')
  await until('the lesson to reach the buyer', async () => (await buy('lessons.list', {})).lessons.some(l => l.text === 'Never ship C++ before a weekend.' && l.before?.[0].command === 'make ship'))
  await page.getByLabel('Search lessons').fill('undefined reference to zstd_compress')
  await page.getByRole('heading', { name: '1 lesson', exact: true }).waitFor()
  seen.usedBy = (await lesson('-lzstd').locator('small', { hasText: 'Used by' }).innerText()).replace(/\s+/g, ' ')

  // Contradict a lesson, and keep both.
  await sell('lessons.add', { text: 'Ship C++ before a weekend.' })
  await page.getByLabel('Search lessons').fill('')
  await page.getByLabel('Evidence').selectOption('conflicting')
  await act('May contradict: Never ship', 'Keep both', undefined, 'Confirm')
  await page.getByText('No matching lessons').waitFor()

  // Approve a task in which the seller pays for one step and the next step fails.
  const steps = [{ id: 'review', approval: 'Pay for the draft?', input: { $from: 'input' } }]
  for (const [name, price] of [['draft', 0.03], ['broken', 0]]) {
    const provider = { type: 'http', url: `http://127.0.0.1:${program.address().port}/${name}` }
    await buy('tool.register', { name, description: `The ${name} step`, inputSchema: {}, provider, price, audience: 'public' })
    const pending = await until(`${name} to await review`, async () => (await sell('lessons.pending', {})).records.find(r => r.text.includes(`The ${name} step`)))
    await sell('lessons.review', { ids: [pending.id], decision: 'approve' })
    const { id } = await until(`the tool ${name}`, async () => (await sell('tool.discover', { query: `${name} step` })).find(t => t.name === name))
    steps.push({ id: name, tool: id, input: { $from: steps.at(-1).id }, tries: 1 })
  }
  const upload = { method: 'PUT', headers: { authorization: `Bearer ${sellerToken}` }, body: '%PDF' }
  const file = await (await fetch(new URL('files?name=../ticket.pdf', link), upload)).json()
  await sell('recursive.run', { task: { file, text: 'Answer ticket 4711' }, plan: { steps }, budget: 1 })
  await page.getByRole('link', { name: 'Overview' }).click()
  await page.getByRole('link', { name: '1 task waiting for your answer' }).click()
  const [download] = await Promise.all([page.waitForEvent('download'), page.getByRole('button', { name: 'Download ticket.pdf' }).first().click()])
  assert.deepEqual([download.suggestedFilename(), `${await (await download.createReadStream()).toArray()}`], ['ticket.pdf', '%PDF'])
  await page.getByRole('button', { name: 'Approve' }).click()
  await page.getByRole('dialog').getByRole('button', { name: 'Approve' }).click()
  await page.getByRole('row', { name: /Answer ticket 4711 TOOL_FAILED: .* draft on buyer .*1 failed attempt .* 0\.03/ }).waitFor()
  await page.locator('.attempt', { hasText: 'broken on buyer' }).locator('.error').waitFor()
  await page.getByRole('button', { name: 'Failed', exact: true }).click()
  await page.getByRole('button', { name: 'Resume' }).click()
  await page.getByText('This may cost up to 0.97 USDC more.').waitFor()
  await page.getByRole('dialog').getByRole('button', { name: 'Resume' }).click()
  await page.getByRole('link', { name: 'Earlier attempt' }).waitFor()
  const tickets = page.getByRole('row', { name: /Answer ticket 4711/ })
  await tickets.locator(`a[href="${new URL(page.url()).hash}"]`).waitFor()
  assert.equal(await tickets.count(), 1, 'The resumed task replaces its failed attempt.')
  await page.getByRole('link', { name: 'Overview' }).click()
  const figure = hasText => page.locator('.stats > div', { hasText })
  await figure(/You owe\s*0\.01/).waitFor()
  // A day's figures begin again at midnight UTC, which can fall between a payment and this page.
  for (const [title, amount] of [['Earned today', '0\\.02'], ['Spent today', '0\\.03']]) {
    await until(title, () => figure(new RegExp(`${title}\\s*${getUtcDay() === firstDay ? amount : '\\d'}`)).isVisible())
  }
  assert.equal(await figure(/Owed to you|Actions stopped/).count(), 0)

  // Cancel a session whose task waits for an approval.
  const batch = await sell('state.begin', { budget: 1, agentId: 'nightly-batch' })
  const { taskId } = await sell('recursive.run', { task: 'Page 1', plan: { steps: [steps[0]] }, sessionId: batch.id })
  await page.getByRole('link', { name: 'Sessions' }).click()
  await page.getByRole('link', { name: 'nightly-batch' }).click()
  await page.getByText('0 of 1 task · 1 asking').waitFor()
  await page.getByText('Unfinished: 1 task').waitFor()
  await page.getByRole('button', { name: 'Cancel session' }).click()
  await page.getByRole('dialog').getByRole('button', { name: 'Cancel session' }).click()
  await page.getByText('Unfinished: 1 task').waitFor({ state: 'detached' })
  await until('the task to be canceled', async () => (await sell('recursive.get', { taskId })).status === 'canceled')

  // Delete one of two notes.
  await sell('memory.store', { content: 'Staging is reset on Sundays.', audience: 'team' })
  await sell('memory.store', { content: 'The door code is 4711.' })
  await page.getByRole('link', { name: 'Memory' }).click()
  await page.getByRole('listitem').filter({ hasText: 'Staging' }).getByText('circle team').waitFor()
  await page.getByRole('button', { name: 'Delete note: The door code' }).click()
  await page.getByRole('button', { name: 'Delete', exact: true }).click()
  await page.getByRole('button', { name: 'Delete note: The door code' }).waitFor({ state: 'detached' })
  seen.notes = (await sell('memory.list', {})).map(note => note.content)

  // Add a working chain and a chain whose node is down. Then earn over two funded channels, close the first, and make a deposit.
  await page.getByRole('link', { name: 'Wallet' }).click()
  await page.getByText('No chain is configured').waitFor()
  for (const side of [buy, sell]) await side('wallet.reloadChains', {})
  async function replaceChannel(payer, payee) {
    const { channelId, peerId } = (await payer('micropayments.channel.list', {})).find(c => c.side === 'payer' && c.phase === 'open')
    await payer('micropayments.channel.close', { channelId })
    await until('the close to be final', async () => (await payee('micropayments.channel.get', { channelId })).phase === 'closed')

    // Otherwise the payer would wait 15 seconds before it asks the payee again.
    await until('the payer to see the close', async () => (await payer('micropayments.channel.close', { channelId })).phase === 'closed')
    return (await payer('micropayments.channel.open', { payee: peerId, budget: 0.4, chain: 31337 })).channelId
  }
  for (const amount of [0.2, 0.01]) await buy('micropayments.channel.pay', { channelId: await replaceChannel(buy, sell), amount })
  await replaceChannel(sell, buy)
  await page.getByRole('button', { name: 'Refresh' }).click()
  const funds = page.getByRole('region', { name: 'Funds on local' }).locator('.money', { hasText: 'USDC' })
  await funds.getByText('0.40').waitFor()
  seen.funds = await funds.allInnerTexts()
  await page.getByRole('region', { name: 'Needs attention' }).getByText('base-sepolia').first().waitFor()
  await page.getByRole('region', { name: 'Funds on base-sepolia' }).getByText('Unknown').first().waitFor()

  seen.problems = []
  async function inspect(view) {
    await page.waitForFunction(() => !document.querySelector('.waiting'))
    seen.problems.push(...(await findings(page)))
    for (const [size, [width, height]] of Object.entries(sizes)) {
      await page.setViewportSize({ width, height })
      if (screenshots) await page.screenshot({ path: join(screenshots, `${view.toLowerCase()}-${size}.png`) })
      const isCut = () => [...document.querySelectorAll('.scroll')].some(table => table.scrollWidth > table.clientWidth)
      if (size === 'phone' && (await page.evaluate(isCut))) seen.problems.push(`${view}: a table is wider than a phone.`)
      const wraps = () => [...document.querySelectorAll('time')].some(time => time.getClientRects().length > 1)
      if (await page.evaluate(wraps)) seen.problems.push(`${view}: a date wraps on a ${size}.`)
    }
  }

  // Open a lesson that stopped an action, and a run.
  const rule = await sell('lessons.add', { text: 'Pass `--atomic`, so that a failed upgrade rolls back.', before: [{ command: 'helm upgrade', unless: ['--atomic'] }] })
  await hook('PreToolUse', 'helm upgrade shop .')
  for (const name of ['PreToolUse', 'PostToolUse']) await hook(name, 'helm upgrade shop . --atomic')
  await page.getByRole('link', { name: 'Lessons', exact: true }).click()
  await page.locator(`a[href="#/lessons/show/${rule.id}"]`).first().click()
  await page.getByText('Trigger', { exact: true }).waitFor()
  await page.getByText('action changed 1×').waitFor()
  await inspect('Lesson')
  const attempts = [{ name: 'shell', input: 'make', ok: false, error: 'zstd.h: No such file' }, { name: 'shell', input: 'make deps all', durationMs: 5200 }]
  await sell('selfImproving.recordTrajectory', { taskType: 'ci-fix', input: 'Fix the release build', steps: attempts, reward: 1, audience: 'private' })
  await page.getByRole('link', { name: 'Runs', exact: true }).click()
  await page.getByLabel('Task type').selectOption('ci-fix')
  await page.getByRole('link', { name: 'Fix the release build' }).first().click()
  await page.getByText('zstd.h: No such file').waitFor()
  await inspect('Run')

  // Correct a run that had lessons, accept a held-out run, and see both in the comparison. An end user's markup stays text.
  const messages = ['I was charged <b>twice</b>.', 'When do you open?']
  for (const [i, task] of messages.entries()) {
    await sell('agent.step', { taskType: 'triage', task, run: { calls: [], answer: 'general', exposure: { lessons: i === 1 ? [] : [rule.id], heldOut: i === 1, share: 0.1 } } })
  }
  await page.getByLabel('Task type').selectOption('')
  await page.getByRole('link', { name: '#triage' }).first().click()
  await page.getByRole('region', { name: 'Runs of triage' }).waitFor()
  await page.getByLabel('Verdict', { exact: true }).selectOption('unrated')
  await lesson(messages[0]).getByRole('button', { name: 'Rate run' }).click()
  await page.getByLabel('Answer').fill('Use payment-operations.')
  await inspect('Rating')
  await page.getByRole('button', { name: 'Save correction' }).click()
  await page.getByText(messages[1]).waitFor()
  await page.getByRole('button', { name: 'Accept' }).click()
  await page.getByText('No run is waiting').waitFor()
  await page.evaluate(() => history.go(-3))
  await page.getByLabel('Verdict', { exact: true }).selectOption('failed')
  await lesson(messages[0]).getByText('Use payment-operations.').waitFor()
  seen.feedback = (await sell('runs.list', { taskType: 'triage' })).flatMap(run => run.feedback.map(f => `${f.by} ${f.reward} ${f.correction ?? ''}`.trim())).sort()
  await page.getByRole('img', { name: /: 0 % with lessons \(0 of 1\).*: 100 % without lessons \(1 of 1\)/ }).waitFor()
  await page.getByRole('button', { name: 'Freeze' }).click()
  await page.getByRole('dialog').getByRole('button', { name: 'Freeze' }).click()
  await page.getByRole('button', { name: 'Resume' }).waitFor()
  await page.getByRole('link', { name: 'Overview' }).click()
  const attention = page.getByRole('region', { name: 'Needs attention' })
  await attention.getByRole('link', { name: 'The playbook of triage' }).waitFor()
  await attention.getByText('base-sepolia').first().waitFor()
  assert.equal(await attention.getByText('frozen').count(), 1)
  await page.getByRole('region', { name: 'Learning' }).getByRole('img', { name: /with lessons/ }).waitFor()

  // Search the teammate's tools.
  await page.getByRole('link', { name: 'Tools', exact: true }).click()
  await page.getByLabel('Search tools').fill('draft')
  await page.keyboard.press('Enter')
  await page.getByText('The broken step').waitFor({ state: 'detached' })
  await page.getByText('The draft step').waitFor()

  for (const view of ['Overview', 'Network', 'Tools', 'Wallet', 'Sessions', 'Tasks', 'Lessons', 'Runs', 'Skills', 'Memory', 'Circles', 'Shared', 'Health']) {
    await page.getByRole('navigation').getByRole('link', { name: view }).click()
    await page.getByRole('heading', { level: 1, name: view }).waitFor()
    await inspect(view)
  }

  // Delete a lesson.
  await page.setViewportSize({ width: 1440, height: 900 })
  await page.getByRole('link', { name: 'Lessons' }).click()
  await act('-lzstd', 'Delete')
  await lesson('-lzstd').waitFor({ state: 'detached' })

  // Change the tool's price, then remove the tool.
  await page.getByRole('link', { name: 'Tools' }).click()
  await page.getByRole('button', { name: 'Change price of shout' }).click()
  await page.getByLabel('USDC per call').fill('0.05')
  await page.getByRole('button', { name: 'Change price', exact: true }).click()
  await row.getByText('0.05').waitFor()
  seen.price = (await find(t => t.price === 0.05)).price
  await page.getByRole('button', { name: 'Remove tool shout' }).click()
  await page.getByRole('button', { name: 'Remove tool', exact: true }).click()
  await page.getByText('No tools yet').waitFor()

  // Remove the buyer from the circle, block it, and leave.
  await page.getByRole('link', { name: 'Circles' }).click()
  await page.getByRole('button', { name: 'Remove buyer' }).click()
  await page.getByRole('button', { name: 'Remove', exact: true }).click()
  await page.getByText('Removed buyer.').waitFor()
  await page.getByRole('button', { name: 'Done', exact: true }).click()
  await page.getByRole('button', { name: 'Remove buyer' }).waitFor({ state: 'detached' })
  await sell('trust.set', { peerId: (await buy('node.info', {})).peerId, relation: 'blocked' })
  await page.getByRole('cell', { name: 'blocked' }).waitFor()
  await page.getByRole('button', { name: 'Leave team' }).click()
  await page.getByRole('button', { name: 'Leave', exact: true }).click()
  await page.getByText('No circles yet').waitFor()
  seen.problems.push(...errors)

  // Revoke the session. The page must not send its token to a listener with a wrong proof.
  await page.route('**/proof?*', route => route.fulfill({ status: 204, headers: { 'Hyperspace-Proof': '0'.repeat(64) } }))
  page.on('websocket', () => seen.problems.push('The page connected to an impostor.'))
  await sell('token.revoke', { name: (await sell('token.list', {})).find(token => token.scope === 'dashboard').name })
  await page.getByRole('heading', { name: 'Sign in to the dashboard' }).waitFor()
} finally {
  await browser.close()
  program.close()
}

console.log(JSON.stringify(seen))
