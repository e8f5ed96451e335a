// Tests the run tracker through the AI SDK, with a scripted model and a fake client. See also AdapterConformanceTests, which uses real peers.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { generateText, jsonSchema, stepCountIs, tool } from 'ai'
import { HyperspaceMiddleware } from '../dist/esm/ai.js'

const inputSchema = jsonSchema({ type: 'object', properties: {} })

/** Returns an agent whose model calls the tool `find` a number of times, and then answers. */
function createAgent(callCount = 0, guidance = {}, { modelId = 'scripted', ...options } = {}) {
  const peer = { isUp: true, steps: [], runs: [], feedback: [], polls: 0, warnings: [] }
  const client = {
    agent: {
      async step(step) {
        if (!peer.isUp) throw new Error('The peer is down.')
        peer[step.run ? 'runs' : 'steps'].push(step)
        const number = peer.steps.length
        const exposure = { lessons: [`lesson-${number}`], heldOut: number === 1, share: 0.1 / number }
        return { instructions: '', warnings: [], runId: step.run?.id, exposure, ...guidance }
      },
    },
    learning: {
      feedback: async feedback => ({ status: 'recorded', count: peer.feedback.push(feedback) }),
      beginReflection: async () => ({ count: peer.polls++ }),
    },
  }
  const hyperspace = new HyperspaceMiddleware({ client, taskType: 'triage', onWarning: warning => peer.warnings.push(warning), ...options })
  const model = hyperspace.wrap({
    specificationVersion: 'v4',
    provider: 'test',
    modelId,
    async doGenerate() {
      const call = { type: 'tool-call', toolCallId: crypto.randomUUID(), toolName: 'find', input: '{}' }
      const [part, unified] = callCount-- > 0 ? [call, 'tool-calls'] : [{ type: 'text', text: 'Done.' }, 'stop']
      return { content: [part], finishReason: { unified }, usage: { inputTokens: { total: 1 }, outputTokens: { total: 1 } }, warnings: [] }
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

test('a limit covers the thinking budget that a provider derives from the reasoning option', async () => {
  const run = (modelId, reasoning) => createAgent(0, {}, { modelId, maxTokens: 10_000 }).run({ reasoning, maxOutputTokens: 100 })
  for (const modelId of ['claude-sonnet-4-5', 'claude-opus-4-20250514', 'claude-3-7-sonnet-latest']) {
    await assert.rejects(run(modelId, 'high'), /budget is spent/)
  }
  await run('claude-sonnet-4-5', 'none')
  await run('claude-opus-4-6', 'high')
})

test('feedback fails during an outage, and records its run afterward', async () => {
  const { peer, hyperspace, run } = createAgent()
  peer.isUp = false
  const result = await run()
  await assert.rejects(hyperspace.feedback(result, { reward: true }), /was not stored/)
  peer.isUp = true
  await hyperspace.feedback(result, { reward: true })
  assert.deepEqual([peer.runs.length, peer.feedback[0].runId], [1, peer.runs[0].run.id])
})

test('feedback and flush each poll for reflections', async () => {
  const { peer, hyperspace, run } = createAgent()
  const result = await run()
  await hyperspace.flush()
  const { polls } = peer
  await hyperspace.flush()
  assert.equal(peer.polls, polls + 1)
  await hyperspace.feedback(result, { reward: 1 })
  assert.equal(peer.polls, polls + 2)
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
  assert.deepEqual(await hyperspace.getRun(result), { runId: peer.runs[0].run.id, lessons: ['lesson-1', 'lesson-2'], heldOut: true })
})

test('flush leaves a run alone while its wrapped tool is running, and otherwise warns', async () => {
  for (const isWrapped of [true, false]) {
    const { peer, hyperspace, run } = createAgent(1)
    const tools = { find: tool({ inputSchema, execute: () => hyperspace.flush() }) }
    await run({ tools: isWrapped ? hyperspace.wrapTools(tools) : tools })
    await hyperspace.flush()
    assert.deepEqual([peer.runs.length, peer.warnings.length, peer.runs.at(-1).run.calls.length], isWrapped ? [1, 0, 1] : [2, 1, 1])
  }
})

test('an MCP tool that is not wrapped causes one warning with the remedy', async () => {
  const { peer, run } = createAgent(2)
  await run({ tools: { find: tool({ inputSchema, execute: () => ({}), toModelOutput: () => ({ type: 'content', value: [{ type: 'text', text: 'No.' }] }) }) } })
  assert.deepEqual(peer.warnings.map(warning => warning.includes('wrapTools')), [true])
})

test('the middleware uses no Node.js module', () => {
  for (const name of ['ai', 'calls', 'claude-agent', 'langchain', 'meter', 'middleware', 'openai-agents', 'runs']) {
    assert.doesNotMatch(readFileSync(new URL(`../dist/esm/${name}.js`, import.meta.url), 'utf8'), /'node:|(?<!\.)\b(process|Buffer)\.\w/)
  }
})

test('a session that the peer rejects is named as the cause', async () => {
  const { hyperspace, run } = createAgent(0, { allowed: false, warnings: ['The session was not found.'], maxCost: 0, maxTokens: 0 })
  await assert.rejects(run(), { code: 'BUDGET_EXCEEDED', message: /The session was not found/ })
  await hyperspace.close()
})
