// Tests the adapters with their real frameworks and OpenAI's Responses API. AdapterConformanceTests runs this file.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { experimental_codeModeTool as codeModeTool } from '@ai-sdk/code-mode'
import { createOpenAI } from '@ai-sdk/openai'
import { RunnableBinding } from '@langchain/core/runnables'
import { Command, MemorySaver } from '@langchain/langgraph'
import { ChatOpenAI, OpenAI } from '@langchain/openai'
import { Agent, OpenAIProvider, Runner, applyPatchTool, handoff, hostedMcpTool, shellTool, tool as agentsTool, webSearchTool } from '@openai/agents'
import { Output, generateText, stepCountIs, tool } from 'ai'
import { createAgent, dynamicSystemPromptMiddleware, modelRetryMiddleware, providerStrategy, tool as chainTool, toolStrategy } from 'langchain'
import { humanInTheLoopMiddleware, llmToolSelectorMiddleware, modelFallbackMiddleware, summarizationMiddleware, toolEmulatorMiddleware } from 'langchain'
import { initChatModel } from 'langchain/chat_models/universal'
import { z } from 'zod'

const answer = { type: 'message', id: 'msg_1', role: 'assistant', status: 'completed', content: [{ type: 'output_text', text: 'Done.', annotations: [] }] }
const failure = { type: 'mcp_call', id: 'mcp_1', status: 'failed', server_label: 'db', name: 'query', arguments: '{}', error: 'No such column.' }
const server = { serverLabel: 'db', serverUrl: 'http://127.0.0.1/', allowedTools: ['query'] }
const callOf = (name, input) => ({ type: 'function_call', id: 'fc_1', call_id: crypto.randomUUID(), name, arguments: JSON.stringify(input) })
const outputs = []
const usage = { input_tokens: 1, output_tokens: 1, total_tokens: 2 }
const requests = []
globalThis.fetch = async (_, { body }) => {
  requests.push(JSON.parse(body))
  const choices = [{ index: 0, message: { role: 'assistant', content: 'Done.' } }]
  const response = { id: `resp_${crypto.randomUUID()}`, created_at: 0, status: 'completed', model: 'm', output: outputs.shift() ?? [answer], choices, usage }
  if (response.output instanceof Response) return response.output
  return requests.at(-1).stream ? new Response(`data: ${JSON.stringify({ type: 'response.completed', response })}\n\n`) : Response.json(response)
}

const openai = createOpenAI({ apiKey: 'none' })
const runner = new Runner({ tracingDisabled: true })
const agentsModel = await new OpenAIProvider({ apiKey: 'none' }).getModel('m')
const createChat = fields => new ChatOpenAI({ model: 'm', apiKey: 'none', useResponsesApi: true, maxRetries: 0, ...fields })
const start = {
  ai: (hyperspace, { model = openai('m'), ...agent }) => generateText({ model: hyperspace.wrap(model), prompt: 'Hi.', ...agent }),
  'openai-agents': (hyperspace, { options, ...agent }) =>
    runner.run(new Agent({ name: 'triage', model: hyperspace.wrap(agentsModel, 'm'), ...agent }), 'Hi.', options),
  langchain: (hyperspace, agent) => createAgent({ model: createChat(), middleware: [hyperspace], ...agent }).invoke({ messages: ['Hi.'] }),
}

async function attach(adapter, taskType = 'triage', maxTokens, prompts) {
  const { HyperspaceMiddleware } = await import(`../../../../../sdk/typescript/dist/esm/${adapter}.js`)
  const [sent, warnings, boundaries] = [[], [], []]
  const call = async request => sent.push(request) && { instructions: 'A lesson.', exposure: { lessons: [], share: 0.1 }, warnings: [], runId: request.run?.id }
  const beginReflection = async () => ({ id: 'reflection', prompt: prompts.pop(), maxTokens: 100 })
  const client = { agent: { step: call }, learning: { feedback: call, beginReflection, endReflection: call } }
  const onWarning = warning => (warning.includes('budget covers only') ? boundaries : warnings).push(warning)
  const options = { client, taskType, maxTokens, reflect: Boolean(prompts), onWarning }
  return { sent, warnings, boundaries, hyperspace: new HyperspaceMiddleware(options) }
}

// Each agent has a hosted MCP server, and returns the ID of its response.
const agents = {
  async ai(hyperspace, prompt, previousResponseId) {
    const agent = { model: hyperspace.wrap(openai('m')), instructions: 'Route it.', tools: { db: openai.tools.mcp(server) } }
    return (await generateText({ ...agent, prompt, providerOptions: { openai: { previousResponseId } } })).response.id
  },
  async 'openai-agents'(hyperspace, prompt, previousResponseId) {
    const agent = new Agent({ name: 'triage', model: hyperspace.wrap(agentsModel, 'm'), instructions: 'Route it.', tools: [hostedMcpTool(server)] })
    return (await hyperspace.watch(() => runner.run(agent, prompt, { previousResponseId }))).lastResponseId
  },
  async langchain(hyperspace, prompt, id) {
    const model = createChat()
    const tools = [{ type: 'mcp', server_label: 'db', server_url: server.serverUrl, allowed_tools: ['query'] }]
    const chain = { name: 'chain', wrapModelCall: (request, handler) => handler({ ...request, modelSettings: { previous_response_id: id } }) }
    const { messages } = await createAgent({ model, tools, systemPrompt: 'Route it.', middleware: [chain, hyperspace] }).invoke({ messages: [prompt] })
    return messages.at(-1).response_metadata.id
  },
}

for (const [adapter, run] of Object.entries(agents)) {
  test(`${adapter} records a hosted tool's failure, and follows a stored conversation`, async () => {
    const { sent, warnings, hyperspace } = await attach(adapter)
    outputs.push([failure, answer])
    await run(hyperspace, 'More.', await run(hyperspace, 'Count.'))
    await hyperspace.flush()
    const [asked, first, , second] = sent
    assert.deepEqual(first.run.calls.map(({ name, output, ok }) => [asked.tools.includes(name), output, ok]), [[true, failure.error, false]])
    assert.deepEqual(second.run.turns.map(({ text }) => text), ['Count.', 'Done.', 'More.'])
    assert.deepEqual([second.conversation, second.systemPrompt, warnings], [first.conversation, 'Route it.', []])
  })
}

test('feedback after a handoff rates the agent of its middleware', async () => {
  const [triage, billing] = [await attach('openai-agents'), await attach('openai-agents', 'billing')]
  const handoffs = [new Agent({ name: 'billing', model: billing.hyperspace.wrap(agentsModel, 'm') })]
  outputs.push([callOf('transfer_to_billing', {})])
  const result = await runner.run(new Agent({ name: 'triage', model: triage.hyperspace.wrap(agentsModel, 'm'), handoffs }), 'Hi.')
  for (const { hyperspace, sent } of [triage, billing]) {
    await hyperspace.feedback(result, { reward: false })
    assert.equal(sent[2].runId, sent[1].run.id)
  }
})

test('code mode reveals its wrapped tools and their failures, and otherwise warns', async () => {
  for (const [isWrapped, toolDiscovery] of [[true, 'description'], [true, 'conversation'], [false, 'description'], [false, 'conversation']]) {
    const { sent, warnings, hyperspace } = await attach('ai')
    const tools = { code: codeModeTool({ toolDiscovery }), query: tool({ inputSchema: z.object({}), execute: () => assert.fail(failure.error) }) }
    const agent = { model: hyperspace.wrap(openai('m')), tools: isWrapped ? hyperspace.wrapTools(tools) : tools, stopWhen: stepCountIs(2) }
    outputs.push([callOf('code', { js: 'return await tools.query({})' })])
    await generateText({ ...agent, prompt: 'Count.', experimental_toolCallers: { query: ['code'] } })
    await hyperspace.flush()
    assert.equal(warnings.length, isWrapped ? 0 : 1)
    if (!isWrapped) continue
    assert.deepEqual([sent[0].task, sent[0].tools], ['Count.', ['code', 'query']])
    assert.deepEqual(sent[1].run.calls[0], { name: 'query', input: '{}', output: failure.error, ok: false })
  }
})

for (const [adapter, agent] of Object.entries({
  ai: { model: openai.chat('gpt-5'), maxOutputTokens: 10, providerOptions: { openai: { maxCompletionTokens: 50_000 } } },
  'openai-agents': { modelSettings: { maxTokens: 10, providerData: { max_output_tokens: 50_000 } } },
  langchain: { model: createChat({ maxTokens: 10, modelKwargs: { max_output_tokens: 50_000 } }) },
})) {
  test(`${adapter} lowers the provider's own limit to the budget`, async () => {
    await start[adapter]((await attach(adapter, 'triage', 3000)).hyperspace, agent)
    assert.ok((requests.at(-1).max_output_tokens ?? requests.at(-1).max_completion_tokens) < 3000)
  })
}

for (const [adapter, agent] of Object.entries({
  ai: { maxOutputTokens: 2000, providerOptions: { openai: { n: 3 } } },
  'openai-agents': { modelSettings: { maxTokens: 2000, providerData: { n: 3 } } },
  langchain: { model: createChat({ maxTokens: 2000, n: 3 }) },
})) {
  test(`${adapter} divides the budget among the choices`, async () => {
    await start[adapter]((await attach(adapter, 'triage', 3000)).hyperspace, agent)
    assert.ok(requests.at(-1).max_output_tokens < 1000)
  })
}

const schema = z.object({ queue: z.string() }).meta({ title: 'route' })
const say = (text, phase) => ({ ...answer, phase, content: [{ ...answer.content[0], text }] })
const builtIn = (type, fields) => ({ type, id: 'call_1', call_id: crypto.randomUUID(), status: 'completed', ...fields })
const fail = () => assert.fail(failure.error)
const approval = { type: 'mcp_approval_request', id: `mcpr_${crypto.randomUUID()}`, server_label: 'db', name: 'query', arguments: '{}' }
const approvedServer = hostedMcpTool({ ...server, requireApproval: 'always', onApproval: async () => ({ approve: true }) })
const slowTool = agentsTool({ name: 'slow', description: '', parameters: z.object({}), timeoutMs: 1, execute: () => new Promise(() => {}) })
const routing = { tools: [chainTool(() => 'Routed.', { name: 'route', schema })] }
const commentary = [[say('Checking.', 'commentary'), answer]]
const shellCall = builtIn('shell_call', { action: { commands: ['ls'] } })
const patchCall = builtIn('apply_patch_call', { operation: { type: 'delete_file', path: 'a' } })
const retrying = useResponsesApi => ({ model: createChat({ useResponsesApi, maxTokens: 10, maxRetries: 1 }), responseFormat: providerStrategy(schema) })
const route = queue => [callOf('route', { queue })]
const routeTool = { name: 'route', description: '', parameters: schema, execute: () => 'Routed.' }
const guardrail = { name: 'check', run: async () => ({ behavior: { type: 'rejectContent', message: 'Not that queue.' } }) }
const guarded = kind => hyperspace => ({ tools: [agentsTool(hyperspace.wrapTool({ ...routeTool, [kind]: [guardrail] }))] })
const patching = { apply_patch: openai.tools.applyPatch({ execute: () => ({ status: 'failed', output: 'No such file.' }) }) }
const forgiving = hyperspace => ({ middleware: [hyperspace, modelRetryMiddleware({ maxRetries: 0 })] })

// Each row has the model's outputs, the agent's options or a function of the middleware that returns them, and the expected record.
for (const [adapter, feature, script, agent, expected] of [
  ...Object.keys(start).map(adapter => [adapter, 'commentary', commentary, {}, { answer: 'Done.' }]),
  ['ai', 'JSON in a code block', [[say('```{}```')]], { output: Output.json() }, { parsed: '```{}```', warnings: 1 }],
  ['ai', 'a patch', [[patchCall]], { tools: patching, stopWhen: stepCountIs(2) }, { failed: ['apply_patch'] }],
  ['ai', 'a wrapped patch', [[patchCall]], hyperspace => ({ tools: hyperspace.wrapTools(patching), stopWhen: stepCountIs(2) }), { failed: ['apply_patch'] }],
  ['openai-agents', "a tool's input guardrail", [route('fraud')], guarded('inputGuardrails'), { failed: ['route'] }],
  ['openai-agents', "a tool's output guardrail", [route('fraud')], guarded('outputGuardrails'), { failed: ['route'] }],
  ['openai-agents', 'a hidden guardrail', [route('fraud')], { tools: [agentsTool({ ...routeTool, inputGuardrails: [guardrail] })] }, { warnings: 1 }],
  ['openai-agents', 'a web search', [[builtIn('web_search_call', { status: 'failed' }), answer]], { tools: [webSearchTool()] }, { failed: ['web_search'] }],
  ['openai-agents', 'a refusal', [[{ ...answer, content: [{ type: 'refusal', refusal: 'No.' }] }]], {}, { crashed: true }],
  ['openai-agents', 'an unknown tool', [route('fraud')], {}, { crashed: true }],
  ['openai-agents', 'a response without an answer', [[{ type: 'reasoning', id: 'rs_1', summary: [] }]], {}, { answer: 'Done.' }],
  ['openai-agents', 'a hosted approval', [[approval], [failure, answer]], { tools: [approvedServer] }, { failed: ['query'] }],
  ['openai-agents', 'a timeout', [[callOf('slow', {})]], { tools: [slowTool] }, { failed: ['slow'] }],
  ['openai-agents', 'a shell', [[shellCall]], { tools: [shellTool({ shell: { run: fail } })] }, { failed: ['shell'] }],
  ['openai-agents', 'a patch', [[patchCall]], { tools: [applyPatchTool({ editor: { deleteFile: fail } })] }, { failed: ['apply_patch'] }],
  ['openai-agents', "the provider's instructions", [], { modelSettings: { providerData: { instructions: 'Route it.' } } }, {}],
  ['langchain', 'an error that becomes an answer', [Response.json({}, { status: 500 })], forgiving, { crashed: true }],
  ['langchain', 'a repeated answer', [route(1), route('fraud')], { responseFormat: toolStrategy(schema) }, { failed: ['route'] }],
  ['langchain', 'an answer that is not JSON', [], retrying(true), { crashed: true, warnings: 1, tokens: 2, requests: 1 }],
  ['langchain', 'a completion that is not JSON', [], retrying(false), { crashed: true, warnings: 1, tokens: 2, requests: 1 }],
  ['langchain', 'a rejected answer', [[say('{}')]], { responseFormat: providerStrategy(schema) }, { crashed: true, tokens: 2 }],
  ['langchain', 'a rejected answer tool', [route(1)], { responseFormat: toolStrategy(schema, { handleError: false }) }, { crashed: true, tokens: 2 }],
  ['langchain', 'arguments that are not JSON', [[{ ...callOf('route'), arguments: '{' }]], routing, { crashed: true, parsed: '"{"' }],
]) {
  test(`${adapter} records one true run with ${feature}`, async () => {
    const { sent, warnings, hyperspace } = await attach(adapter, 'triage', 3000)
    outputs.push(...script)
    requests.length = 0
    // The error is caught inside watch(), so that only the adapter can have recorded a crash.
    await hyperspace.watch(() => Promise.allSettled([start[adapter](hyperspace, typeof agent === 'function' ? agent(hyperspace) : agent)]))
    await hyperspace.close()
    const [{ run, usage }, ...others] = sent.filter(step => step.run)
    const failed = run.calls.filter(call => !call.ok).map(call => call.name)
    const actual = { ...run, others, failed, parsed: run.structured?.json, tokens: usage.tokens, warnings: warnings.length, requests: requests.length }
    assert.deepEqual(actual, { ...actual, others: [], failed: [], crashed: false, warnings: 0, ...expected })
    assert.match(JSON.stringify(requests.at(-1)), /A lesson/)
  })
}

test('langchain warns if a later middleware drops the lessons', async () => {
  const replacing = { name: 'replacing', wrapModelCall: (request, handler) => handler({ ...request, systemPrompt: 'Replaced.' }) }
  for (const [later, expected] of [[replacing, /lacks the lessons/], [dynamicSystemPromptMiddleware(() => 'Added.'), /^$/]]) {
    const { warnings, hyperspace } = await attach('langchain')
    await createAgent({ model: createChat(), middleware: [hyperspace, later] }).invoke({ messages: ['Hi.'] }, { callbacks: [{}] })
    assert.match(warnings.join(), expected)
  }
})

test('langchain limits an earlier fallback, and rejects a later wrapped fallback or repetition', async () => {
  const fallback = modelFallbackMiddleware(createChat())
  const repeating = { name: 'repeating', wrapModelCall: (request, handler) => handler(request).then(() => handler(request)) }
  const { hyperspace } = await attach('langchain', 'triage', 3000)
  requests.length = 0
  outputs.push(Response.json({}, { status: 500 }), [answer], Response.json({}, { status: 500 }))
  await start.langchain(hyperspace, { middleware: [fallback, hyperspace] })
  const wrapped = modelFallbackMiddleware(hyperspace.wrap(createChat()))
  for (const later of [wrapped, repeating]) await assert.rejects(start.langchain(hyperspace, { middleware: [hyperspace, later] }), /BUDGET_EXCEEDED/)
  assert.deepEqual(requests.map(request => request.max_output_tokens < 3000), [true, true, true, true])
})

test("langchain counts a later fallback's answer once, and records no crash", async () => {
  for (const isWrapped of [true, false]) {
    const { sent, hyperspace } = await attach('langchain', 'triage', 9000)
    const model = createChat({ maxTokens: 100 })
    outputs.push(Response.json({}, { status: 500 }))
    await start.langchain(hyperspace, { middleware: [hyperspace, modelFallbackMiddleware(isWrapped ? hyperspace.wrap(model) : model)] })
    await hyperspace.close()
    assert.deepEqual([sent.at(-1).usage.tokens, sent.at(-1).run.crashed], [usage.total_tokens, false])
  }
})

const summarizing = model => summarizationMiddleware({ model, trigger: { messages: 2 }, keep: { messages: 1 } })
const selecting = model => llmToolSelectorMiddleware({ model })
const guarding = model => ({ name: 'guarding', beforeAgent: async () => void (await model.invoke('Is it safe?')) })
const drafting = model => ({ name: 'drafting', wrapModelCall: (request, handler) => model.invoke('Draft it.').then(() => handler(request)) })

for (const create of [summarizing, selecting, guarding, drafting]) {
  test(`langchain counts the wrapped model of a ${create.name} middleware once, or rejects it and keeps the conversation`, async () => {
    for (const order of ['slice', 'toReversed']) {
      const { sent, warnings, hyperspace } = await attach('langchain', 'triage', 9000)
      const thread = { configurable: { thread_id: 'thread' } }
      const build = model =>
        createAgent({ ...routing, model: createChat({ maxTokens: 100 }), middleware: [create(model), hyperspace][order](), checkpointer: new MemorySaver() })
      const input = { messages: ['One.', 'Two.', 'Three.'] }
      const unaffordable = build(hyperspace.wrap(createChat({ maxTokens: 10_000 })))
      requests.length = 0
      await assert.rejects(unaffordable.invoke(input, thread), /BUDGET_EXCEEDED/)
      assert.deepEqual([requests, (await unaffordable.graph.getState(thread)).values.messages.map(({ text }) => text)], [[], input.messages])
      outputs.push([say('{"tools":["route"]}')])
      await build(hyperspace.wrap(createChat())).invoke(input, thread)
      await hyperspace.flush()
      assert.deepEqual([requests.length, sent.at(-1).usage.tokens, warnings], [2, 2 * usage.total_tokens, []])
    }
  })
}

test("langchain counts a tool emulator's model in a stream that resumes after an approval", async () => {
  const { sent, hyperspace } = await attach('langchain', 'triage', 3000)
  const model = createChat({ maxTokens: 100 })
  const middleware = [humanInTheLoopMiddleware({ interruptOn: { route: true } }), toolEmulatorMiddleware({ model: hyperspace.wrap(model) }), hyperspace]
  const agent = createAgent({ ...routing, model, middleware, checkpointer: new MemorySaver() })
  const thread = { configurable: { thread_id: 'thread' } }
  outputs.push(route('fraud'))
  await agent.invoke({ messages: ['Hi.'] }, thread)
  await Array.fromAsync(await agent.stream(new Command({ resume: { decisions: [{ type: 'approve' }] } }), { ...thread, streamMode: 'messages' }))
  await hyperspace.flush()
  assert.equal(sent.at(-1).usage.tokens, 3 * usage.total_tokens)
})

test('langchain limits a wrapped model outside a run, and leaves other agents alone', async () => {
  const { hyperspace } = await attach('langchain', 'triage', 3000)
  await assert.rejects(hyperspace.wrap(createChat()).invoke('Summarize.'), /BUDGET_EXCEEDED/)
  await createAgent({ model: createChat(), middleware: [guarding(createChat())] }).invoke({ messages: ['Hi.'] })
})

test('langchain resumes the run of another instance, and stores no trace of either budget', async () => {
  let guarded = 0
  const checkpointer = new MemorySaver()
  const thread = { configurable: { thread_id: 'thread' } }
  const guard = { name: 'guard', afterAgent: () => void guarded++ }
  const build = async () => createAgent({ model: createChat(), checkpointer, middleware: [guard, (await attach('langchain', 'triage', 9000)).hyperspace] })
  const [first, second] = [await build(), await build()]
  await assert.rejects(first.invoke({ messages: ['Hi.'] }, { ...thread, recursionLimit: 1 }), /Recursion/)
  const result = await second.invoke(null, thread)
  assert.equal(guarded, 1)
  assert.doesNotMatch(JSON.stringify([Object.keys(result), await checkpointer.get(thread)]), /budget/i)
})

test('langchain counts no model that is not wrapped, and warns of that once', async () => {
  const { sent, boundaries, hyperspace } = await attach('langchain', 'triage', 9000)
  for (let run = 0; run < 2; run++) await start.langchain(hyperspace, { middleware: [guarding(createChat()), hyperspace] })
  await hyperspace.flush()
  assert.deepEqual([sent.at(-1).usage.tokens, boundaries.length], [2 * usage.total_tokens, 1])
})

test("langchain keeps a reflection out of the agent's stream, and counts a wrapped agent model once", async () => {
  const { sent, hyperspace } = await attach('langchain', 'triage', 9000, ['Reflect.'])
  const middleware = [{ name: 'flushing', afterAgent: () => hyperspace.flush() }, hyperspace]
  const agent = createAgent({ model: hyperspace.wrap(createChat()), middleware })
  requests.length = 0
  const events = await Array.fromAsync(agent.streamEvents({ messages: ['Hi.'] }, { version: 'v2' }))
  const streamed = events.filter(({ event }) => event === 'on_chat_model_start')
  assert.deepEqual([requests.length, streamed.length, sent.at(-1).usage.tokens], [2, 1, 2 * usage.total_tokens])
})

test('langchain limits a configurable or bound model, and keeps its settings', async () => {
  const { hyperspace } = await attach('langchain', 'triage', 9000)
  const configurable = await initChatModel('m', { modelProvider: 'openai', configurableFields: ['model'], apiKey: 'none', useResponsesApi: true })
  const bound = new RunnableBinding({ bound: createChat(), config: {}, kwargs: { truncation: 'auto' } })
  requests.length = 0
  for (const model of [configurable, bound]) {
    await createAgent({ model, middleware: [hyperspace] }).invoke({ messages: ['Hi.'] }, { configurable: { model: 'small' } })
  }
  assert.deepEqual(requests.map(sent => [sent.model, sent.max_output_tokens, sent.truncation]), [['small', 4096, undefined], ['m', 4096, 'auto']])
})

const deltas = `data: ${JSON.stringify({ type: 'response.output_text.delta', delta: 'word'.repeat(100) })}\n\n`.repeat(9)
const brokenStream = () => new Response(`${deltas}data: {"error":{"message":"Broken."}}\n\n`)

for (const [kind, abandon] of Object.entries({
  closed: stream => stream.return(),
  dropped: stream => stream.next(),
  broken: stream => assert.rejects(Array.fromAsync(stream), /Broken/),
  aborted(stream, controller) {
    controller.abort()
    return assert.rejects(Array.fromAsync(stream))
  },
})) {
  test(`langchain counts the whole limit of a stream that is ${kind}, and releases it`, async ({ mock }) => {
    mock.timers.enable({ apis: ['setTimeout'] })
    const { sent, warnings, hyperspace } = await attach('langchain', 'triage', 9000)
    const controller = new AbortController()
    outputs.push(brokenStream())
    await abandon(await hyperspace.wrap(createChat({ maxTokens: 5000 })).stream('Hi.', { signal: controller.signal }), controller)
    if (kind !== 'broken') mock.timers.tick(100_000)
    await start.langchain(hyperspace)
    await hyperspace.flush()
    assert.equal(Math.floor(sent.at(-1).usage.tokens / 100), 50)
    assert.match(warnings.join(), /whole output limit/)
  })
}

test('langchain counts an abandoned stream when it closes, but no rejected request', async () => {
  const { hyperspace } = await attach('langchain', 'triage', 9000)
  const model = hyperspace.wrap(createChat({ maxTokens: 5000 }))
  outputs.push(Response.json({}, { status: 400 }), new Response(deltas))
  await assert.rejects(model.stream('Hi.'), /400/)
  for await (const _ of await model.stream('Hi.')) break
  await hyperspace.close()
  await assert.rejects(model.invoke('Hi.'), /cannot cover/)
})

test("langchain estimates the agent's own unfinished stream", async () => {
  for (const read of [
    async agent => Array.fromAsync(await agent.stream({ messages: ['Hi.'] }, { streamMode: 'messages' })),
    async agent => (await agent.streamEvents({ messages: ['Hi.'] }, { version: 'v3' })).output,
  ]) {
    const { sent, hyperspace } = await attach('langchain', 'triage', 9000)
    outputs.push(brokenStream())
    await assert.rejects(read(createAgent({ model: createChat(), middleware: [hyperspace] })), /Broken/)
    await hyperspace.close()
    assert.equal(Math.floor(sent.at(-1).usage.tokens / 100), 9)
  }
})

test('langchain reserves the repetition of a broken stream again', async () => {
  const { hyperspace } = await attach('langchain', 'triage', 3000)
  const repeating = { name: 'repeating', wrapModelCall: (request, handler) => handler(request).catch(() => handler(request)) }
  outputs.push(brokenStream())
  await assert.rejects(start.langchain(hyperspace, { model: createChat({ streaming: true }), middleware: [hyperspace, repeating] }), /BUDGET_EXCEEDED/)
})

test('langchain warns of a text completion model', async () => {
  const { warnings, hyperspace } = await attach('langchain', 'triage', 9000)
  await start.langchain(hyperspace, { middleware: [guarding(hyperspace.wrap(new OpenAI({ model: 'm', apiKey: 'none' }))), hyperspace] })
  assert.match(warnings.join(), /Use a chat model/)
})

test('langchain admits or rejects the prompts of one call together', async () => {
  const { sent, hyperspace } = await attach('langchain', 'triage', 5000)
  const generate = (...prompts) => {
    const beforeAgent = async () => void (await hyperspace.wrap(createChat({ maxTokens: 2000 })).generate(prompts))
    return start.langchain(hyperspace, { middleware: [{ name: 'generating', beforeAgent }, hyperspace] })
  }
  await assert.rejects(generate(['a'], ['b'], ['c']), /6000 output tokens/)
  await generate(['a'], ['b'])
  await hyperspace.flush()
  assert.equal(sent.at(-1).usage.tokens, 3 * usage.total_tokens)
})

const limited = stream => () => ({ tools: [agentsTool(routeTool)], options: { maxTurns: 1, stream } })
const blocked = () => ({ outputGuardrails: [{ name: 'check', execute: async () => ({ tripwireTriggered: true }) }] })
const inputFilter = () => ({ inputHistory: 'A summary.', preHandoffItems: [], newItems: [] })
const filtering = hyperspace => ({ handoffs: [handoff(new Agent({ name: 'billing', model: hyperspace.wrap(agentsModel, 'm') }), { inputFilter })] })
const inserting = hyperspace => ({
  tools: hyperspace.wrapTools({ route: tool({ inputSchema: schema, execute: fail }) }),
  stopWhen: stepCountIs(2),
  prepareStep: ({ stepNumber, messages }) => (stepNumber > 0 ? { messages: [...messages, { role: 'user', content: 'Hurry.' }] } : {}),
})

// Each row ends with whether its runs have crashed, with and without watch().
for (const [adapter, feature, output, createOptions, watched, unwatched] of [
  ['openai-agents', 'the turn limit', route('fraud'), limited(false), [true], [false]],
  ['openai-agents', "a stream's turn limit", route('fraud'), limited(true), [true], [false]],
  ['openai-agents', 'an output guardrail', [answer], blocked, [true], [false]],
  ['openai-agents', 'a filtered handoff', [callOf('transfer_to_billing', {})], filtering, [false], [false, false]],
  ['ai', 'an inserted user message', route('fraud'), inserting, [false], [false, false]],
]) {
  async function run(isWatched) {
    const { sent, warnings, hyperspace } = await attach(adapter)
    outputs.push(output)
    const callAgent = () => start[adapter](hyperspace, createOptions(hyperspace))
    await Promise.allSettled([(isWatched ? hyperspace.watch(callAgent) : callAgent()).then(result => result.completed)])
    await hyperspace.close()
    const records = sent.flatMap(step => step.run ?? [])
    // The peer ignores a further record with the same answer.
    assert.equal(new Set(records.map(run => run.answer)).size, records.length)
    const crashes = new Map(records.map(run => [run.id, run.crashed]))
    return [[...crashes.values()], warnings.map(warning => warning.includes('hyperspace.watch'))]
  }
  test(`${adapter} follows ${feature} in watch()`, async () => assert.deepEqual(await run(true), [watched, []]))
  if (unwatched) test(`${adapter} warns of ${feature} outside watch()`, async () => assert.deepEqual(await run(false), [unwatched, [true]]))
}

test('openai-agents follows a filtered handoff beside a wrapped tool, and otherwise warns', async () => {
  for (const isWrapped of [true, false]) {
    const { sent, warnings, hyperspace } = await attach('openai-agents')
    const tools = [agentsTool(isWrapped ? hyperspace.wrapTool(routeTool) : routeTool)]
    outputs.push([...route('fraud'), { ...callOf('transfer_to_billing', {}), id: 'fc_2' }])
    await hyperspace.watch(() => start['openai-agents'](hyperspace, { ...filtering(hyperspace), tools }))
    await hyperspace.close()
    assert.deepEqual([sent.flatMap(step => step.run?.calls.length ?? []), warnings.length], isWrapped ? [[1], 0] : [[0, 0], 1])
  }
})
