// The JavaScript agents of AdapterConformanceTests. ConformanceAgent.cs describes the argument, the tools and the output.
import { mkdtempSync, rmSync } from 'node:fs'
import { createRequire } from 'node:module'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { z } from 'zod'

const { adapter, url, apiKey, tasks, streams, server, rates, servesAt, ...options } = JSON.parse(process.argv[2])
// A framework must not reach the internet, where LangChain looks for a tokenizer.
const { fetch } = globalThis
globalThis.fetch = (target, init) => (String(target).startsWith(url) ? fetch(target, init) : Promise.resolve(new Response('', { status: 404 })))

const warnings = []
const instructions = 'You are a support agent.'
const denial = 'Use store credit.'
const error = 'Invalid reason: expected a reason code such as RC-DAMAGED or RC-LATE.'
const runOptions = { user: 'end-user-7' }
const schema = z.object({ order: z.string(), reason: z.string() })
const functions = {
  refund({ reason }) {
    if (!reason.startsWith('RC-')) throw new Error(error)
    return 'Refunded.'
  },
  total: ({ reason }) => (reason.startsWith('RC-') ? { success: true } : { success: false, error }),
  cancel: () => 'Canceled.',
  route: () => 'Routed.',
}
const mapFunctions = create => Object.entries(functions).map(([name, execute]) => create(name, execute))

async function createMiddleware(name) {
  const { HyperspaceMiddleware } = await import(`../../../../../sdk/typescript/dist/esm/${name}.js`)
  return new HyperspaceMiddleware({ ...options, price: { input: 10, output: 10 }, maxWaitMs: 30_000, onWarning: warning => warnings.push(warning) })
}

async function createAiSdkAgent(model, providerOptions) {
  const { generateText, streamText, stepCountIs, tool } = await import('ai')
  const { createMCPClient } = await import('@ai-sdk/mcp')
  const { Experimental_StdioMCPTransport: Transport } = await import('@ai-sdk/mcp/mcp-stdio')
  const hyperspace = await createMiddleware('ai')
  const mcp = await createMCPClient({ transport: new Transport({ command: process.execPath, args: [server] }) })
  const own = mapFunctions((name, execute) => [name, tool({ inputSchema: schema, needsApproval: name === 'cancel', ...(name !== 'route' && { execute }) })])
  const agent = {
    model: hyperspace.wrap(model),
    instructions: { role: 'system', content: instructions, providerOptions: { anthropic: { cacheControl: { type: 'ephemeral' } } } },
    tools: hyperspace.wrapTools({ ...Object.fromEntries(own), ...(await mcp.tools()) }),
    providerOptions: { ...providerOptions, hyperspace: runOptions },
    stopWhen: stepCountIs(10),
  }
  async function run(messages) {
    const result = await (streams ? streamText : generateText)({ ...agent, messages })
    const request = (await result.content).find(part => part.type === 'tool-approval-request')
    if (!request) return result
    const response = { type: 'tool-approval-response', approvalId: request.approvalId, approved: false, reason: denial }
    return run([...messages, ...(await result.response).messages, { role: 'tool', content: [response] }])
  }
  return { hyperspace, run: content => run([{ role: 'user', content }]) }
}

const adapters = {
  async 'ai-sdk'() {
    const { createOpenAI } = await import('@ai-sdk/openai')
    return createAiSdkAgent(createOpenAI({ baseURL: url, apiKey }).chat('support'), { openai: { store: false, user: 'provider-user' } })
  },

  async 'ai-sdk-anthropic'() {
    const { createAnthropic } = await import('@ai-sdk/anthropic')
    const anthropic = { thinking: { type: 'enabled', budgetTokens: 1024 }, metadata: { userId: 'provider-user' } }
    return createAiSdkAgent(createAnthropic({ baseURL: new URL('v1', url).href, apiKey })('claude-sonnet-4-5'), { anthropic })
  },

  async 'langchain-js'() {
    const { SystemMessage, createAgent, humanInTheLoopMiddleware, tool } = await import('langchain')
    const { Command, MemorySaver } = await import('@langchain/langgraph')
    const { MultiServerMCPClient } = await import('@langchain/mcp-adapters')
    const { ChatOpenAI } = await import('@langchain/openai')
    const hyperspace = await createMiddleware('langchain')
    const mcp = new MultiServerMCPClient({ database: { transport: 'stdio', command: process.execPath, args: [server] } })
    const fields = { model: 'support', apiKey, configuration: { baseURL: url }, user: 'provider-user', modelKwargs: { store: false } }
    const tools = mapFunctions((name, execute) => tool(execute, { name, description: name, schema, returnDirect: name === 'route' }))
    const agent = createAgent({
      model: new ChatOpenAI(fields),
      systemPrompt: new SystemMessage({ content: [{ type: 'text', text: instructions, cache_control: { type: 'ephemeral' } }] }),
      tools: [...tools, ...(await mcp.getTools())],
      middleware: [hyperspace, humanInTheLoopMiddleware({ interruptOn: { cancel: true } })],
      checkpointer: new MemorySaver(),
    })
    async function invoke(input, config) {
      if (!streams) return agent.invoke(input, config)
      const chunks = await Array.fromAsync(await agent.stream(input, { ...config, streamMode: ['messages', 'values'] }))
      return chunks.findLast(([mode]) => mode === 'values')[1]
    }
    async function run(content) {
      const config = { configurable: { thread_id: content, hyperspace: runOptions } }
      const result = await invoke({ messages: [{ role: 'user', content }] }, config)
      return result.__interrupt__ ? invoke(new Command({ resume: { decisions: [{ type: 'reject', message: denial }] } }), config) : result
    }
    return { hyperspace, run }
  },

  async 'openai-agents-js'() {
    const { Agent, MCPServerStdio, OpenAIProvider, Runner, tool } = await import('@openai/agents')
    const hyperspace = await createMiddleware('openai-agents')
    const mcp = hyperspace.wrapServer(new MCPServerStdio({ command: process.execPath, args: [server], clientSessionTimeoutSeconds: 60 }))
    await mcp.connect()
    const tools = mapFunctions((name, execute) => ({ name, description: name, parameters: schema, execute, needsApproval: name === 'cancel' }))
    const agent = new Agent({
      name: 'support',
      instructions,
      model: 'support',
      modelSettings: { store: false },
      tools: tools.map(options => tool(hyperspace.wrapTool(options))),
      mcpServers: [mcp],
      toolUseBehavior: { stopAtToolNames: ['route'] },
    })
    const modelProvider = hyperspace.wrapProvider(new OpenAIProvider({ baseURL: url, apiKey, useResponses: false }))
    const runner = new Runner({ modelProvider, tracingDisabled: true, modelSettings: { providerData: { user: 'provider-user', hyperspace: runOptions } } })
    async function run(input) {
      const result = await hyperspace.watch(() => runner.run(agent, input, { stream: streams }))
      await result.completed
      if (result.interruptions.length === 0) return result
      result.state.reject(result.interruptions[0], { message: denial })
      return run(result.state)
    }
    return { hyperspace, run }
  },

  async 'claude-agent'() {
    const sdk = await import('@anthropic-ai/claude-agent-sdk')
    const hyperspace = await createMiddleware('claude-agent')
    const query = hyperspace.wrap(sdk.query)
    const home = mkdtempSync(join(tmpdir(), 'hyperspace-claude-'))
    process.on('exit', () => rmSync(home, { recursive: true, force: true, maxRetries: 10 }))
    const toResult = value => ({ content: [{ type: 'text', text: JSON.stringify(value) }] })
    const tools = mapFunctions((name, execute) => sdk.tool(name, name, schema.shape, async input => toResult(execute(input))))
    async function run(prompt) {
      const options = {
        // A newer model receives a hook's context as a system message.
        model: servesAt ? 'claude-opus-5' : 'claude-sonnet-4-5',
        systemPrompt: instructions,
        cwd: home,
        env: { HOME: home, PATH: process.env.PATH, ANTHROPIC_BASE_URL: url, ANTHROPIC_API_KEY: 'none', CLAUDE_CODE_DISABLE_NONESSENTIAL_TRAFFIC: '1' },
        tools: [],
        mcpServers: { shop: sdk.createSdkMcpServer({ name: 'shop', tools }), database: { command: process.execPath, args: [server], alwaysLoad: true } },
        canUseTool: async (name, updatedInput) => (name.endsWith('cancel') ? { behavior: 'deny', message: denial } : { behavior: 'allow', updatedInput }),
        hooks: { PostToolUse: [{ matcher: 'mcp__shop__route', hooks: [async () => ({ continue: false })] }] },
      }
      for await (const message of query({ prompt, options, hyperspace: runOptions })) if (message.type === 'result') return message
    }
    return { hyperspace, run }
  },
}

const { hyperspace, run } = await adapters[adapter]()

async function serve() {
  // The middleware is an ES module, so this worker has another copy of the SDK.
  const { Hyperspace } = createRequire(import.meta.url)('../../../../../sdk/typescript/dist/cjs/index.js')
  const client = new Hyperspace({ data: servesAt })
  const stopped = Promise.withResolvers()
  async function handle({ task, lessons }) {
    if (task === 'stop') stopped.resolve()
    else if (task === 'flush') await hyperspace.flush()
    else await run(task.endsWith('paste') ? [task, ...lessons].join('\n') : task)
    return 'Done.'
  }
  await client.tool.offer(handle, { name: 'ask', description: 'Asks the agent.', audience: 'public' })
  await client.recursive.serve(options.taskType, handle, { audience: 'public', atOnce: 8 })
  await stopped.promise
  await client.close()
}

const runs = []
let code
try {
  for (const task of tasks) {
    const result = await run(task)
    runs.push(await hyperspace.getRun(result))
    if (task === 'hello') await hyperspace.feedback(result, { by: 'reviewer', reward: false, correction: 'Greet by name.' })
  }
  if (rates) await hyperspace.feedback(rates, { reward: 0.75 })
  if (servesAt) await serve()
} catch (error) {
  code = error.code ?? error.cause?.code ?? error.stack
}
await hyperspace.flush()
// As in a serverless function, nothing runs after the flush.
process.stdout.write(JSON.stringify({ runs, code, warnings }), () => process.exit())
