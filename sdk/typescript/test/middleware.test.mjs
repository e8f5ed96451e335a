// Tests the run tracker through the AI SDK, with a scripted model and a fake client. See also AdapterConformanceTests, which uses real peers.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { Output, generateText, jsonSchema, stepCountIs, tool } from 'ai'
import { HyperspaceMiddleware } from '../dist/esm/ai.js'
import { Outbox } from '../dist/esm/outbox.js'
import { PeerReporter } from '../dist/esm/reporter.js'
import { RunningTask, runHandler } from '../dist/esm/running-task.js'

const inputSchema = jsonSchema({ type: 'object', properties: {} })

/** Returns an agent whose model calls the tool `find` a number of times, and then answers. */
function createAgent(callCount = 0, guidance = {}, { modelId = 'scripted', serve, callId, ...options } = {}) {
  const peer = { isUp: true, steps: [], runs: [], feedback: [], polls: [], prompts: [], reflections: [], keys: [], warnings: [] }
  const client = {
    tool: { invoke: async ({ idempotencyKey }) => ({ ok: true, content: `Result ${peer.keys.push(idempotencyKey)}` }) },
    agent: {
      tools: async () => [{ id: 'peer/find', name: 'find', price: 0, inputSchema: {} }],
      async step(step) {
        if (!peer.isUp) throw new Error('The peer is down.')
        await peer.delays?.shift()
        peer[step.run ? 'runs' : 'steps'].push(step)
        const number = peer.steps.length
        const exposure = { lessons: [`lesson-${number}`], heldOut: number === 1, share: 0.1 / number }
        return { instructions: '', warnings: [], runId: step.run?.id, exposure: step.run ? null : exposure, ...guidance }
      },
    },
    learning: {
      feedback: async feedback => ({ status: 'recorded', count: peer.feedback.push(feedback) }),
      beginReflection: async ({ background }) => {
        peer.polls.push(background)
        return { id: 'reflection', prompt: peer.prompts.shift(), maxTokens: 100 }
      },
      endReflection: async result => peer.reflections.push(result),
    },
  }
  const hyperspace = new HyperspaceMiddleware({ client, taskType: 'triage', onWarning: warning => peer.warnings.push(warning), ...options })
  const model = hyperspace.wrap({
    specificationVersion: 'v4',
    provider: 'test',
    modelId,
    async doGenerate(request) {
      await serve?.(request, request.maxOutputTokens === 100)
      const response = { id: crypto.randomUUID() }
      const call = { type: 'tool-call', toolCallId: callId ?? crypto.randomUUID(), toolName: 'find', input: '{}' }
      const [part, unified] = callCount-- > 0 ? [call, 'tool-calls'] : [{ type: 'text', text: 'Done.' }, 'stop']
      return { response, content: [part], finishReason: { unified }, usage: { inputTokens: { total: 1 }, outputTokens: { total: 1 } }, warnings: [] }
    },
  })
  return { peer, hyperspace, run: options => generateText({ model, prompt: 'Find it.', stopWhen: stepCountIs(9), ...options }) }
}

test('a reward that is not a boolean or from 0 to 1 is rejected', async () => {
  const { peer, hyperspace } = createAgent()
  for (const reward of [7, -0.1, NaN, null, undefined, '1', [1]]) await assert.rejects(hyperspace.feedback('run', { reward }), /must be true, false/)
  await assert.rejects(hyperspace.feedback({}, { reward: true }), /names no run/)
  assert.deepEqual(peer.feedback, [])
})

test('a numeric user is recorded, and misspelled options are rejected', async () => {
  const { peer, hyperspace, run } = createAgent()
  await assert.rejects(run({ providerOptions: { hyperspace: { userId: '4711' } } }), /'userId' is unknown/)
  const result = await run({ providerOptions: { hyperspace: { user: 4711 } } })
  await assert.rejects(hyperspace.feedback(result, { reward: false, corection: 'Use billing.' }), /'corection' is unknown/)
  await hyperspace.flush()
  assert.deepEqual([peer.runs.map(({ user }) => user), peer.feedback], [['4711'], []])
})

test('a run lists the keys of only its own calls, even if no model reads their results', async () => {
  const { peer, hyperspace, run } = createAgent(2, { sessionId: 'session' })
  const tools = await hyperspace.tools()
  await run({ tools, stopWhen: stepCountIs(1) })
  await run({ tools })
  await hyperspace.flush()
  assert.deepEqual(peer.runs.map(({ run }) => run.callKeys), [[peer.keys[1]], [peer.keys[0]]])
})

test('overlapping identical calls with a repeated ID share their keys', async () => {
  for (const callId of ['call_0', 'functions.find:0']) {
    const { peer, hyperspace, run } = createAgent(3, { sessionId: 'session' }, { callId })
    const agent = { tools: await hyperspace.tools(), stopWhen: stepCountIs(1) }
    await Promise.all([run(agent), run(agent)])
    await hyperspace.flush()
    await run(agent)
    await hyperspace.flush()
    const [first, second, later] = peer.keys
    assert.deepEqual(peer.runs.map(({ run }) => run.callKeys), [[first, second], [first, second], [later]])
  }
})

test('a numbered call ID does not resume the run of another conversation', async () => {
  const { peer, hyperspace, run } = createAgent(2, {}, { callId: 'functions.find:0' })
  await run({ prompt: 'First.', stopWhen: stepCountIs(1) })
  await run({ prompt: 'Second.' })
  await hyperspace.flush()
  assert.deepEqual(peer.runs.filter(({ run }) => run.answer === 'Done.').map(({ task }) => task), ['Second.'])
})

test('a limit covers the thinking budget that a provider derives from the reasoning option', async () => {
  const run = (modelId, reasoning) => createAgent(0, {}, { modelId, maxTokens: 10_000 }).run({ reasoning, maxOutputTokens: 100 })
  for (const modelId of ['claude-sonnet-4-5', 'claude-opus-4-20250514', 'claude-3-7-sonnet-latest']) {
    await assert.rejects(run(modelId, 'high'), /budget is spent/)
  }
  await run('claude-sonnet-4-5', 'none')
  await run('claude-opus-4-6', 'high')
})

test('feedback fails if the peer has never answered, and records its run afterward', async () => {
  const { peer, hyperspace, run } = createAgent()
  peer.isUp = false
  const result = await run()
  await assert.rejects(hyperspace.feedback(result, { reward: true }), /was not stored/)
  peer.isUp = true
  await hyperspace.feedback(result, { reward: true })
  assert.deepEqual([peer.runs.length, peer.feedback[0].runId], [1, peer.runs[0].run.id])
})

test('cached lessons last an hour and spare a control, and waiting runs are sent without a flush', async t => {
  t.mock.timers.enable({ apis: ['setTimeout', 'Date'] })
  const { peer, hyperspace, run } = createAgent()
  const ask = async (prompt, lessons) => (await hyperspace.getRun(await run({ prompt, providerOptions: { hyperspace: { lessons } } }))).lessons.join()
  await ask('Control.')
  await ask('First.')
  peer.isUp = false
  assert.deepEqual([await ask('Cached.'), await ask('Control.'), await ask('Test.', false)], ['lesson-2', 'lesson-1', ''])
  t.mock.timers.tick(3_600_000)
  assert.deepEqual([await ask('Expired.'), peer.warnings.length], ['', 1])
  await new Promise(setImmediate)
  peer.isUp = true
  t.mock.timers.tick(60_000)
  await new Promise(setImmediate)
  assert.deepEqual(peer.runs.map(({ run }) => run.exposure.share), [0.1, 0.05, 0, 0, 0, 0])
})

test('a hanging process costs neither the first run nor a later one its lessons', async () => {
  const { peer, hyperspace, run } = createAgent(0, {}, { maxWaitMs: 2 })
  for (const _ of ['first', 'later']) {
    peer.delays = [new Promise(() => {})]
    assert.deepEqual((await hyperspace.getRun(await run())).lessons, ['lesson-1'])
  }
})

test('a hanging process warns once, and a later outage warns again', async t => {
  t.mock.timers.enable({ apis: ['Date'] })
  let warnings = 0
  const step = async ({ task }) => {
    if (task === '+') return { warnings: [] }
    t.mock.timers.tick(task === '-' ? 10_000 : 0)
    throw new Error('No answer.')
  }
  const peer = new PeerReporter({ meter: { update() {} }, maxWaitMs: 800, getClient: () => ({ agent: { step } }), log: () => warnings++ })
  // A request succeeds (+), times out (-) or is refused (x).
  const send = async requests => {
    for (const task of requests) await peer.step({ task })
    return warnings
  }
  assert.deepEqual([await send('-++'.repeat(40)), await send('----+'), await send('xx+')], [1, 2, 3])
  t.mock.timers.tick(60_000)
  assert.equal(await send('-'), 4)
})

test('a run is sent again if the peer could not store it', async () => {
  const guidance = { retry: true }
  const { peer, hyperspace, run } = createAgent(0, guidance)
  assert.equal((await hyperspace.feedback(await run(), { reward: true })).status, 'queued')
  guidance.retry = false
  await hyperspace.flush()
  assert.equal(peer.feedback.length, 1)
})

test('a full outbox drops the oldest unrated run, with a warning', async () => {
  const warnings = []
  const outbox = new Outbox(warning => warnings.push(warning))
  let sent
  for (const id of ['rated', 'old', 'new']) await outbox.add(id, { length: 15_000_000, isRating: id === 'rated', trySend: async () => Boolean(sent?.push(id)) })
  sent = []
  await outbox.flush()
  assert.deepEqual([sent, warnings.length], [['rated', 'new'], 1])
})

test('polls are in the background until a flush, which follows all feedback', async t => {
  t.mock.timers.enable({ apis: ['setInterval'] })
  const { peer, hyperspace, run } = createAgent()
  const result = await run()
  await hyperspace.flush()
  t.mock.timers.tick(20_000)
  await new Promise(setImmediate)
  void hyperspace.feedback(result, { reward: 0.6, correction: { queue: 'billing' } })
  await hyperspace.close()
  assert.deepEqual([peer.polls, peer.feedback[0].correction], [[true, false, true, true, false], { queue: 'billing' }])
})

test('a run has its system prompt without lessons or cut words, both sides and a mark for each image', async () => {
  const { peer, hyperspace, run } = createAgent(0, { instructions: 'A lesson.' })
  const content = [{ type: 'text', text: 'This.' }, { type: 'file', mediaType: 'image/png', data: new Uint8Array(1) }]
  const prompt = [{ role: 'user', content: 'Hi.' }, { role: 'assistant', content: 'Which?' }, { role: 'user', content }]
  await run({ instructions: `Start ${'sk-secret1 '.repeat(30_000)}end`, prompt })
  await hyperspace.flush()
  const [{ systemPrompt, task, run: { turns } }] = peer.runs
  assert.match(systemPrompt.replaceAll('sk-secret1 ', ''), /^Start\s+\[truncated: \d+ more characters]\s+end$/)
  assert.deepEqual([task, turns.map(({ text }) => text)], ['Hi.\nThis.\n[image]', ['Hi.', 'Which?', 'This.\n[image]']])
  assert.equal(peer.steps[0].systemPrompt, systemPrompt)
})

test('a conversation keeps its ID without its first messages, and tickets in the system prompt differ', async () => {
  const { peer, hyperspace, run } = createAgent()
  const { response } = await run({ instructions: 'Ticket 1' })
  await run({ prompt: 'More.', providerOptions: { openai: { previousResponseId: response.id } } })
  await run({ prompt: [{ role: 'user', content: 'More.' }, { role: 'assistant', content: 'Done.' }, { role: 'user', content: 'Again.' }] })
  await run({ instructions: 'Ticket 2' })
  for (const prompt of ['A', 'B']) await run({ prompt, providerOptions: { openai: { conversation: 'conv_1' } } })
  for (const prompt of ['A', 'B']) await run({ prompt, headers: { 'x-thread-id': 'thread' } })
  const example = [{ role: 'user', content: 'A fee.' }, { role: 'assistant', content: 'billing' }]
  for (const content of ['A', 'B']) await run({ prompt: [...example, { role: 'user', content }] })
  await hyperspace.flush()
  const ids = peer.runs.map(({ conversation }) => conversation)
  assert.deepEqual(ids.map(id => ids.indexOf(id)), [0, 0, 0, 3, 4, 4, 6, 6, 8, 9])
  assert.deepEqual(peer.runs.slice(0, 5).map(({ opening }) => opening), [true, false, false, true, undefined])
  assert.deepEqual(peer.runs[1].run.turns.map(({ text }) => text), ['Find it.', 'Done.', 'More.'])
})

test('a call that chooses its lessons, or continues an unknown response, skips the holdout', async () => {
  const { peer, run } = createAgent()
  await run({ providerOptions: { hyperspace: { lessons: false } } })
  await run({ providerOptions: { openai: { previousResponseId: 'unknown' } } })
  assert.deepEqual([peer.steps.map(({ lessons }) => lessons), peer.warnings.length], [[false, true], 1])
})

test('a failed call is a crash unless it is repeated, and a parsed answer has its schema', async () => {
  let failures = 2
  const { peer, hyperspace, run } = createAgent(0, {}, { serve: () => assert.ok(failures-- <= 0) })
  await assert.rejects(run({ prompt: 'Lost.' }))
  await assert.rejects(run())
  await assert.rejects(run({ output: Output.choice({ options: ['billing'] }) }), /No object generated/)
  await hyperspace.flush()
  assert.deepEqual(peer.runs.map(({ task, run }) => [task, run.crashed, run.structured?.json]), [['Find it.', false, 'Done.'], ['Lost.', true, undefined]])
})

test('a reflection copies only known options, reports its error, and goes on', async () => {
  const sent = []
  const serve = (request, isReflection) => assert.ok(!isReflection || sent.push(request) > 1, 'Too long.')
  const { peer, hyperspace, run } = createAgent(0, {}, { serve })
  peer.prompts.push('Large.', 'Small.')
  await run({ providerOptions: { anthropic: { thread: { type: 'create' } }, google: { continuationToken: 'x', novel: 1, store: false } } })
  await hyperspace.flush()
  assert.deepEqual(sent[0].providerOptions, { anthropic: {}, google: { store: false } })
  assert.deepEqual(peer.reflections.map(({ error, inputTokens }) => error ?? inputTokens), ['Too long.', 1])
})

test('a call that fails beside a reflection in a shared context is repeated after it', async () => {
  let endReflection
  const serve = async (_, isReflection) => {
    if (isReflection) return new Promise(resolve => (endReflection = resolve)).then(() => (endReflection = undefined))
    await new Promise(setImmediate)
    if (!endReflection) return undefined
    setImmediate(endReflection)
    throw new Error('Context size has been exceeded.')
  }
  const { peer, run } = createAgent(0, {}, { serve })
  peer.prompts.push('Reflect.', 'Reflect again.')
  await run()
  while (!endReflection) await new Promise(setImmediate)
  assert.equal((await run()).text, 'Done.')
})

test('a run keeps the calls and the task that the framework prunes', async () => {
  const { peer, hyperspace, run } = createAgent(3)
  const prepareStep = ({ messages, stepNumber }) => (stepNumber > 0 ? { messages: [{ role: 'user', content: 'A summary.' }, ...messages.slice(-2)] } : {})
  await run({ tools: { find: tool({ inputSchema, execute: () => 'Found.' }) }, prepareStep })
  await hyperspace.flush()
  assert.deepEqual(peer.runs.map(({ task, run }) => [task, run.calls.length]), [['Find it.', 3]])
})

test('a run whose tools change has all of its lessons, and its first holdout', async () => {
  const { peer, hyperspace, run } = createAgent(1)
  const find = tool({ inputSchema, execute: () => 'Found.' })
  const result = await run({ tools: { find, more: find }, prepareStep: ({ stepNumber }) => ({ activeTools: stepNumber > 0 ? ['find', 'more'] : ['find'] }) })
  await hyperspace.flush()
  assert.deepEqual(peer.runs[0].run.exposure, { lessons: ['lesson-1', 'lesson-2'], heldOut: true, share: 0.1 })
  assert.deepEqual(await hyperspace.getRun(result), { runId: peer.runs[0].run.id, lessons: ['lesson-1', 'lesson-2'], heldOut: true, taskType: 'triage' })
})

test('flush leaves a run alone while its wrapped tool is running, and otherwise records it again under its ID', async () => {
  for (const isWrapped of [true, false]) {
    const { peer, hyperspace, run } = createAgent(1)
    const tools = { find: tool({ inputSchema, execute: () => hyperspace.flush() }) }
    await run({ tools: isWrapped ? hyperspace.wrapTools(tools) : tools })
    await hyperspace.flush()
    const ids = new Set(peer.runs.map(({ run }) => run.id))
    assert.deepEqual([peer.runs.length, ids.size, peer.runs.at(-1).run.calls.length], isWrapped ? [1, 1, 1] : [2, 1, 1])
  }
})

test('an MCP tool that is not wrapped causes one warning with the remedy', async () => {
  const { peer, run } = createAgent(2)
  await run({ tools: { find: tool({ inputSchema, execute: () => ({}), toModelOutput: () => ({ type: 'content', value: [{ type: 'text', text: 'No.' }] }) }) } })
  assert.deepEqual(peer.warnings.map(warning => warning.includes('wrapTools')), [true])
})

test("a task lists its last 16 runs unless reflection is off, and a run after its handler is not the task's", async () => {
  const { peer, hyperspace, run } = createAgent()
  const task = new RunningTask(undefined, { taskType: 'mail', lessons: ['Be brief.'], caller: { relation: 'member' } })
  let release, late
  await runHandler(task, async () => {
    for (let count = 0; count < 17; count++) await run()
    await createAgent(0, {}, { reflect: false }).run()
    late = new Promise(resolve => (release = resolve)).then(() => run())
  })
  release()
  await late
  await hyperspace.flush()
  assert.deepEqual(task.runs, peer.runs.slice(1, 17).map(({ run }) => ({ id: run.id, taskType: 'triage' })))
  assert.deepEqual(peer.steps.slice(-2).map(step => step.assignment), [task.assigned, undefined])
  assert.deepEqual(peer.runs.slice(-2).map(step => step.assignment), [{ taskType: 'mail', caller: { relation: 'member' } }, undefined])
})

test("a task does not retry another task's failed run of the same text", async () => {
  const failures = [new Error('Overloaded.')]
  const { peer, run } = createAgent(0, {}, { serve: () => failures.length > 0 && Promise.reject(failures.pop()) })
  const tasks = ['First.', 'Second.'].map(lesson => new RunningTask(undefined, { taskType: 'triage', lessons: [lesson] }))
  await assert.rejects(runHandler(tasks[0], run))
  await runHandler(tasks[1], run)
  assert.deepEqual(peer.steps.map(step => step.assignment.lessons), [['First.'], ['Second.']])
  assert.notEqual(tasks[0].runs[0].id, tasks[1].runs[0].id)
})

test('the middleware uses no Node.js module', () => {
  for (const name of 'ai calls claude-agent conversations langchain meter middleware openai-agents outbox reflection reporter running-task runs'.split(' ')) {
    assert.doesNotMatch(readFileSync(new URL(`../dist/esm/${name}.js`, import.meta.url), 'utf8'), /'node:|(?<!\.)\b(process|Buffer)\.\w/)
  }
})

test('a session that the peer rejects is named as the cause', async () => {
  const { hyperspace, run } = createAgent(0, { allowed: false, warnings: ['The session was not found.'], maxCost: 0, maxTokens: 0 })
  await assert.rejects(run(), { code: 'BUDGET_EXCEEDED', message: /The session was not found/ })
  await hyperspace.close()
})

test('a broken stream is one crash, even if its model is wrapped twice, and a canceled stream is none', async () => {
  const { peer, hyperspace } = createAgent()
  const open = async (text, source) => {
    const model = hyperspace.wrap(hyperspace.wrap({ specificationVersion: 'v4', doStream: async () => ({ stream: new ReadableStream(source) }) }))
    return (await model.doStream({ prompt: [{ role: 'user', content: [{ type: 'text', text }] }] })).stream.getReader()
  }
  await (await open('Canceled.', {})).cancel()
  await assert.rejects((await open('Broken.', { pull: () => assert.fail('Reset.') })).read())
  await new Promise(setImmediate)
  await hyperspace.flush()
  assert.deepEqual(peer.runs.map(({ task, run }) => [task, run.crashed]), [['Broken.', true]])
})
