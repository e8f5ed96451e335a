// Tests tasks between real peers that the SDK starts. Set HYPERSPACE_PROGRAM to the hyperspace executable.
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { EventEmitter, once } from 'node:events'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, test } from 'node:test'
import { setTimeout as delay } from 'node:timers/promises'
import { Hyperspace, TaskError, filesOf } from '../dist/esm/index.js'

const command = process.env.HYPERSPACE_PROGRAM
const skip = command ? false : 'HYPERSPACE_PROGRAM is not set.'
const folder = mkdtempSync(join(tmpdir(), 'hyperspace-sdk-'))
const start = (name, ...options) =>
  new Hyperspace({ data: join(folder, name), command, autostart: ['--api-port', '0', '--listen', '/ip4/127.0.0.1/tcp/0', '--local-tools', 'none', ...options] })
let caller
let worker

before(async () => {
  if (skip) return
  caller = start('caller')
  worker = start('worker', '--bootstrap', (await caller.node.info()).listen[0])
  await worker.node.info()
})

after(async () => {
  await worker?.close()
  await caller?.close()
  rmSync(folder, { recursive: true })
})

/** Polls `probe` until it returns a truthy value, and returns that value. */
async function eventually(probe, description) {
  for (const until = Date.now() + 60_000; Date.now() < until; await delay(50)) {
    const seen = await probe()
    if (seen) return seen
  }
  throw new Error(`Timed out after 60 s waiting for: ${description}.`)
}

const waitForWorker = taskType => eventually(async () => (await caller.tool.discover({ capabilities: [`task.${taskType}`] }))[0], `worker for ${taskType}`)

test('a peer joins a circle, and the data that it sends is listed', { skip }, async () => {
  await caller.circle.create({ name: 'team' })
  const { ticket } = await caller.circle.invite({ name: 'team' })
  assert.equal((await worker.circle.join({ ticket })).members, 2)
  const { peerId } = await worker.node.info()
  assert.deepEqual(await caller.trust.set({ peerId }), [{ peerId, relation: 'trusted' }])
  await worker.memory.store({ content: 'Deploy on Tuesdays.', shared: true })
  const [note] = await worker.shared.list({ kind: 'note', to: 'team' })
  assert.equal(note.summary, 'Deploy on Tuesdays.')
})

test('a lesson is recorded, recalled and rated', { skip }, async () => {
  const { id } = await caller.lessons.add({ text: 'Put -lzstd last if zstd_compress is undefined.', audience: 'private' })
  const [item] = await caller.learning.recall({ query: 'undefined reference to zstd_compress' })
  assert.equal(item.id, id)
  assert.equal((await caller.lessons.rate({ id: item.shortId, rating: 'wrong' })).disputed, true)
})

test('a worker is paid for a completed task, and a thrown error fails the task', { skip }, async () => {
  const work = async ({ task, data, sessionId }) => {
    if (!data) throw new TaskError(`'${task}' has no numbers.`)
    return { sum: data.numbers.reduce((a, b) => a + b), budget: (await worker.state.get(sessionId)).budget.max }
  }
  const serving = await worker.recursive.serve('sum', work, { price: 0.01, description: 'Adds numbers.', atOnce: 2 })
  assert.equal((await waitForWorker('sum')).price, 0.01)
  const session = await caller.state.begin({ budget: { max: 1 } })
  const done = await caller.recursive.run({ task: { numbers: [1, 2, 3] }, taskType: 'sum', sessionId: session.id, budget: 0.5 })
  assert.deepEqual([done.error, done.output, done.spent], [null, { sum: 6, budget: 0.01 }, 0.01])
  assert.deepEqual([session.budget.spent, session.trace.length], [0.01, 1])
  const failed = await caller.recursive.run({ task: 'nothing', taskType: 'sum', budget: 0.5 })
  assert.deepEqual([failed.status, failed.spent], ['failed', 0])
  assert.match(failed.error, /'nothing' has no numbers/)
  assert.match((await caller.recursive.run({ task: { numbers: [] }, taskType: 'sum', budget: 0.5 })).error, /failed with an unexpected error. TypeError: Reduce/)
  await serving.close()
})

test("a handler's error is logged without the caller's control characters", { skip }, async t => {
  const log = t.mock.method(console, 'error', () => {})
  const quote = ({ text }) => Promise.reject(text.startsWith('text') ? text : new Error(text))
  const offered = await worker.tool.offer(quote, { description: 'Fails with its input.' })
  for (const text of ['a\x1b[31m\x07\x9b\rb\n\tc', 'text\x1b', 'plain\n\ttext']) await assert.rejects(worker.tool.call(offered, { text }))
  await offered.close()
  const [escaped, text, plain] = log.mock.calls.map(call => call.arguments[1])
  assert.ok(escaped.startsWith('Error: a\\x1b[31m\\x07\\x9b\\x0db\n\tc\n    at '))
  assert.deepEqual([text, plain.message], ['text\\x1b', 'plain\n\ttext'])
})

test('a name that is served again gets the new handler, which can delegate to its only slot', { skip }, async () => {
  const old = await worker.recursive.serve('countdown', () => 'outdated')
  const run = async (left, budget) => (await worker.recursive.run({ task: { left }, taskType: 'countdown', budget, timeoutMs: 60_000 })).output
  const serving = await worker.recursive.serve('countdown', ({ data: { left } }) => (left ? run(left - 1, left === 1 ? 0.1 : undefined) : 'zero'))
  await old.closed
  assert.equal(await run(2), 'zero')
  await serving.close()
})

test('an offered function is called in one line, and a thrown error is refunded', { skip }, async () => {
  const add = ({ a, b }) => (a < 0 ? Promise.reject(new TaskError('Use a positive number.')) : { sum: a + b })
  const offered = await worker.tool.offer(add, { description: 'Adds two numbers.', price: 0.01 })
  const { structured, budget } = await caller.tool.call(offered, { a: 2, b: 3 }, { maxPrice: 0.01 })
  assert.deepEqual([structured, budget.remaining], [{ sum: 5 }, 0.99])
  const failed = await caller.tool.call(offered.id, { a: -1 }).catch(error => error)
  assert.deepEqual([failed.code, failed.data.cost, failed.data.content], ['TOOL_FAILED', 0, 'Use a positive number.'])
  assert.equal(failed.message, 'TOOL_FAILED: Use a positive number. 0.01 USDC was refunded.')
  assert.deepEqual((await worker.tool.call('add', { a: 1, b: 1 })).structured, { sum: 2 })
  await offered.close()
  assert.ok(!(await worker.tool.list()).some(tool => tool.id === offered.id))
})

/** Returns a handler that answers only after `finish`, and a promise of its first call. */
function hold() {
  const events = new EventEmitter()
  const run = () => {
    events.emit('start')
    return once(events, 'finish').then(() => 'old')
  }
  return { run, started: once(events, 'start'), finish: () => events.emit('finish') }
}

const services = {
  tool: {
    serve: run => worker.tool.offer(run, { name: 'version', description: 'Returns a version.', price: 0.001 }),
    use: async offer => (await caller.tool.call(offer, {}, { maxPrice: 0.001 })).content,
  },
  worker: {
    serve: run => worker.recursive.serve('version', run, { atOnce: 2 }),
    use: async () => (await waitForWorker('version')) && (await caller.recursive.run({ task: 'which', taskType: 'version', budget: 0 })).output,
  },
}

for (const [kind, { serve, use }] of Object.entries(services)) {
  test(`a closed ${kind} finishes its work, and leaves its successor serving`, { skip }, async () => {
    const { run, started, finish } = hold()
    const old = await serve(run)
    const running = use(old)
    await started
    const successor = await serve(() => 'new')
    const closing = old.close()
    assert.equal(await Promise.race([closing, use(old)]), 'new')
    finish()
    await closing
    assert.deepEqual([await running, await use(old)], ['old', 'new'])
    await successor.close()
  })
}

test("a task that outlasts its worker's closing goes to the successor", { skip }, async () => {
  const { run, started } = hold()
  const old = await services.worker.serve(run)
  const running = services.worker.use()
  await started
  const successor = await services.worker.serve(() => 'new')
  await old.close({ timeoutMs: 1 })
  assert.equal(await running, 'new')
  await successor.close()
})

test('an aborted call stops the function and is refunded', { skip }, async () => {
  const abort = new AbortController()
  let stopped
  const hang = (_, { signal }) => {
    stopped = once(signal, 'abort')
    abort.abort()
    return stopped
  }
  const offered = await worker.tool.offer(hang, { description: 'Never returns.', price: 0.01 })
  const options = { maxPrice: 0.01, idempotencyKey: 'sdk-auto-1' }
  const refunds = async peer => Math.round((await peer.micropayments.channel.list()).reduce((sum, channel) => sum + channel.callRefunds, 0) * 1e6)
  const expected = [(await refunds(caller)) + 10_000, (await refunds(worker)) + 10_000]
  await assert.rejects(caller.tool.call(offered, {}, { ...options, signal: abort.signal }), { name: 'AbortError' })
  // After a mere disconnect, this retry would resume the call.
  await assert.rejects(caller.tool.call(offered, {}, options), /was stopped|was canceled/)
  await stopped
  await eventually(async () => (await refunds(caller)) === expected[0] && (await refunds(worker)) === expected[1], 'refund on both peers')
  await offered.close()
})

test('files and questions pass through tools and tasks', { skip }, async () => {
  const pdf = text => new File([text], 'a b.pdf', { type: 'application/pdf' })
  const describe = result => filesOf(result).map(({ name, mimeType, data }) => [name, mimeType, data.toString()])
  const offered = await worker.tool.offer(({ text }) => pdf(text), { name: 'render', description: 'Renders a text.' })
  assert.deepEqual(describe(await caller.tool.call(offered, { text: '%PDF' })), [['a b.pdf', 'application/pdf', '%PDF']])
  await offered.close()

  const serving = await worker.recursive.serve('book', ({ answers: [city], ask }) => (city ? ['Booked.', pdf(city.answer)] : ask('Which city?')))
  await waitForWorker('book')
  const asked = await caller.recursive.run({ task: 'a trip', taskType: 'book', budget: { max: 0 } })
  assert.deepEqual([asked.status, asked.questions[0].text], ['input-required', 'Which city?'])
  assert.deepEqual(describe(await caller.recursive.answer({ taskId: asked.taskId, input: 'Oslo' })), [['a b.pdf', 'application/pdf', 'Oslo']])
  await serving.close()
})

test('a file of 5 MB passes from a path through two steps, and parsed text names no file', { skip }, async () => {
  const [path, copy, text] = [join(folder, 'in.txt'), join(folder, 'out.txt'), 'abcde'.repeat(1_000_000)]
  writeFileSync(path, text)
  const servers = [
    await worker.recursive.serve('upper', async ({ files: [file] }) => ({ page: new File([(await file.text()).toUpperCase()], file.name) })),
    await worker.recursive.serve('pass', ({ task, data }) => data ?? JSON.parse(task)),
  ]
  const plan = { steps: [{ id: 'a', taskType: 'upper' }, { id: 'b', taskType: 'pass', input: { $from: 'a.page' } }] }
  const { output, files } = await caller.recursive.run({ task: 'Shout.', files: [await caller.files.upload(path)], plan })
  await output.save(copy)
  assert.deepEqual([files[0].name, files[0].mimeType, readFileSync(copy, 'utf8') === text.toUpperCase()], ['in.txt', 'text/plain', true])

  const secret = await worker.files.upload(Buffer.from('secret'))
  const once = { steps: [{ id: 'a', taskType: 'pass', tries: 1 }] }
  assert.match((await caller.recursive.run({ task: JSON.stringify(secret), plan: once })).error, /plain object/)
  await assert.rejects(caller.files.open(secret).text(), /NOT_FOUND/)
  await Promise.all(servers.map(server => server.close()))
})

test('a large result is delivered, and a result beyond the limit fails the task', { skip }, async () => {
  const serving = await worker.recursive.serve('repeat', ({ data }) => 'ø'.repeat(data))
  await waitForWorker('repeat')
  assert.equal((await caller.recursive.run({ task: 1_000_000, taskType: 'repeat', budget: 0 })).output.length, 1_000_000)
  assert.match((await caller.recursive.run({ task: 3_000_000, taskType: 'repeat', budget: 0 })).error, /^TOO_LARGE/)
  await serving.close()
})

test("the documentation's worker sample serves tasks until it is interrupted", { skip }, async () => {
  const page = readFileSync(new URL('../../../docs/guides/sdk.md', import.meta.url), 'utf8')
  const sample = page.split('```js\n').map(text => text.split('```')[0]).find(text => text.includes('recursive.serve'))
  const file = join(folder, 'sample.mjs')
  writeFileSync(file, sample.replace('@hyperspace/sdk', new URL('../dist/esm/index.js', import.meta.url).href))
  const program = spawn(process.execPath, [file], { env: { ...process.env, HYPERSPACE_DATA: join(folder, 'worker') }, stdio: 'inherit' })
  const exited = once(program, 'exit')
  try {
    await waitForWorker('count-words')
    const { output, spent } = await caller.recursive.run({ task: 'How many words are these?', taskType: 'count-words', budget: 1 })
    assert.deepEqual([output, spent], [5, 0.001])
  } finally {
    program.kill('SIGINT')
  }
  assert.deepEqual(await exited, [0, null])
})

test('a caller receives progress and can cancel a task, and the output is optional', { skip }, async () => {
  const aborted = []
  const serving = await worker.recursive.serve('wait', async ({ task, signal, progress }) => {
    if (task === 'no') return
    await progress('Waiting.')
    await once(signal, 'abort')
    aborted.push(task)
  })
  await waitForWorker('wait')
  assert.equal((await caller.recursive.run({ task: 'no', taskType: 'wait', budget: 0 })).status, 'completed')
  const { taskId } = await caller.recursive.run({ task: 'long', taskType: 'wait', budget: 0, wait: false })
  await eventually(async () => (await caller.recursive.get({ taskId })).steps[0].progress === 'Waiting.', 'progress')
  await caller.recursive.cancel({ taskId })
  await eventually(() => aborted[0] === 'long', 'cancellation')
  await worker.close()
  await serving.closed
})

test('a stopping peer finishes its call, and offers and workers resume after the restart', { skip: skip || process.env.HYPERSPACE_SKIP_RESTARTS }, async () => {
  const serving = await worker.recursive.serve('shout', ({ task }) => task.toUpperCase())
  await waitForWorker('shout')
  const shout = async () => (await caller.recursive.run({ task: 'hello', taskType: 'shout', budget: 0, share: false })).output
  assert.equal(await shout(), 'HELLO')
  const { run, started, finish } = hold()
  const running = services.tool.use(await services.tool.serve(run))
  const echo = await worker.tool.offer(() => 'echo', { name: 'echo', description: 'Returns a word.' })
  await started
  await worker.node.stop()
  finish()
  assert.equal(await running, 'old')
  await eventually(async () => (await shout()) === 'HELLO', 'result after the restart')
  await eventually(async () => (await caller.tool.call(echo).catch(error => error)).content === 'echo', 'call after the restart')
  await serving.close()
})
