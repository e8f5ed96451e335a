import { type LanguageModelMiddleware, type ProviderMetadata, type ToolSet, asSchema, dynamicTool, jsonSchema, wrapLanguageModel } from 'ai'
import { type RequestedCall, type ToolCall, parseInput, readApproval, readHostedTools } from './calls.js'
import { describeContent, remember } from './conversations.js'
import type { ToolOutput } from './tool-output.js'
import { Middleware, copyOptions, lowerLimits, readChoices, readLimit } from './middleware.js'
import { type MiddlewareOptions, type ModelCall, type Reply, type RunInfo, RunTracker, type Turn, readRunOptions } from './runs.js'

export type { MiddlewareOptions, RunFeedback, RunInfo, RunOptions } from './middleware.js'

type Model = ReturnType<typeof wrapLanguageModel>
type Request = Parameters<Model['doGenerate']>[0]
type Prompt = Request['prompt']
type Response = Awaited<ReturnType<Model['doGenerate']>>
type StreamResponse = Awaited<ReturnType<Model['doStream']>>
type StreamPart = StreamResponse['stream'] extends ReadableStream<infer Part> ? Part : never

/** The result of `generateText` or `streamText`. */
export interface AgentResult {
  readonly providerMetadata: ProviderMetadata | undefined | PromiseLike<ProviderMetadata | undefined>
  readonly steps?: readonly AgentResult[] | PromiseLike<readonly AgentResult[]>
}

/** The definition of a tool that calls other tools, as in code mode. */
interface ToolCaller {
  bind?(tools: ToolSet): ToolSet[string]
  prepareModelMessage?(tools: ToolSet): string | undefined
}

const maxBufferedParts = 100_000
const maxCallers = 100

/**
 * AI SDK middleware that records an agent's runs, adds its lessons to its instructions, and enforces a budget. A call passes its `RunOptions` in
 * `providerOptions.hyperspace`, and finds its `RunInfo` in `providerMetadata.hyperspace`. The only error that it adds to a model call is BUDGET_EXCEEDED.
 */
export class HyperspaceMiddleware extends Middleware<AgentResult> implements LanguageModelMiddleware {
  // AI SDK 7 replaces the parts 'image-data' and 'file-data' of a tool's output with 'file'.
  #hasFileParts = false
  // The tools behind each tool that runs code, which a request does not list.
  readonly #nestedTools = new Map<string, Turn['tools']>()
  // Code mode can describe those tools in messages, which are not the user's.
  readonly #catalogs = new Map<string | undefined, string>()
  readonly #models = new WeakSet<object>()

  constructor(options: MiddlewareOptions = {}) {
    super(new RunTracker(options))
  }

  /** Returns the model with this middleware. */
  wrap(model: Parameters<typeof wrapLanguageModel>[0]['model']): Model {
    if (typeof model === 'string') throw new TypeError(`Expected a model, but got its ID. Pass gateway('${model}').`)
    // A second layer would count every call twice.
    const wrapped = this.#models.has(model) ? (model as Model) : wrapLanguageModel({ model, middleware: this })
    this.#models.add(wrapped)
    return wrapped
  }

  /** Returns the same tools, whose true results the middleware observes. A model does not receive the failures of MCP tools, or the results that end a run. */
  wrapTools<Tools extends ToolSet>(tools: Tools): Tools {
    return Object.fromEntries(Object.entries(tools).map(([name, tool]) => [name, this.#wrapTool(name, tool)])) as Tools
  }

  /**
   * Returns the circle's tools. Paid tools are included only with a budget.
   * @param include The IDs (PEER/NAME) of further tools, such as a stranger's.
   */
  async tools(...include: string[]): Promise<ToolSet> {
    const tools: ToolSet = {}
    for (const tool of await this.runs.listTools(include)) {
      tools[tool.name] = dynamicTool({
        description: tool.description,
        inputSchema: jsonSchema(tool.inputSchema as object),
        execute: async (input, { toolCallId, abortSignal }) => {
          const output = await this.runs.callTool(tool, { id: toolCallId, name: tool.name, input }, abortSignal)
          return output.files.length > 0 ? output : output.text
        },
        toModelOutput: ({ output }) => toModelOutput(output as string | ToolOutput, this.#hasFileParts),
      })
    }
    return tools
  }

  // The AI SDK calls both hooks without `this`.
  readonly wrapGenerate = async ({ model, params }: { model: Model; params: Request }): Promise<Response> => {
    const { call, response } = await this.#send(model, params, request => model.doGenerate(request))
    call.finish(Output.of(response))
    return withRun(response, call.info)
  }

  readonly wrapStream = async ({ model, params }: { model: Model; params: Request }): Promise<StreamResponse> => {
    const { call, response } = await this.#send(model, params, request => model.doStream(request))
    const output = new Output()
    const failIfUnfinished = (hasError: boolean) => (output.usage ? undefined : call.fail(output.text, hasError || output.hasError))
    // The buffer lets a run finish, with its real usage, if the reader leaves without canceling the stream.
    const { readable, writable } = new TransformStream<StreamPart, StreamPart>(
      {
        transform(part, controller) {
          const isLast = part.type === 'finish' && !output.usage
          output.add(part)
          if (isLast && output.hasError && !output.text && output.requested.length === 0) call.fail()
          else if (isLast) call.finish(output)
          controller.enqueue(isLast ? withRun(part, call.info) : part)
        },
      },
      undefined,
      { highWaterMark: maxBufferedParts },
    )
    // The pipe passes an error on to the reader. It also fails if the reader cancels, but that closes the provider's stream without an error.
    const piped = response.stream.pipeTo(writable).catch(() => response.stream.getReader().closed)
    piped.then(() => failIfUnfinished(false), () => failIfUnfinished(true))
    return { ...response, stream: readable }
  }

  protected async readRuns(result: AgentResult): Promise<unknown[]> {
    return Promise.all([...((await result?.steps) ?? []), result].map(async step => (await step?.providerMetadata)?.hyperspace))
  }

  #wrapTool(name: string, tool: ToolSet[string]): ToolSet[string] {
    if (!tool.execute) return tool
    const execute: typeof tool.execute = (input, options) =>
      this.runs.log.observe({ id: options.toolCallId, name, input }, () => tool.execute!(input, options), output => isFailedPatch(tool, output))
    // This property is not enumerable.
    const caller = (tool as { experimental_toolCaller?: ToolCaller }).experimental_toolCaller
    const bind = (tools: ToolSet) => {
      const nested = Object.entries(tools).map(([name, { inputSchema }]) => ({ name, schema: asSchema(inputSchema).jsonSchema }))
      remember(this.#nestedTools, name, nested, maxCallers)
      remember(this.#catalogs, caller!.prepareModelMessage?.(tools), name, maxCallers)
      return this.#wrapTool(name, caller!.bind!(tools))
    }
    return { ...tool, execute, ...(caller && { experimental_toolCaller: { ...caller, bind } }) } as ToolSet[string]
  }

  #readTurn(model: Model, request: Request): Turn {
    const prompt = request.prompt.filter(({ role, content }) => role !== 'user' || !this.#catalogs.has(describeContent(content)))
    const turn = readTurn(model, { ...request, prompt })
    if (request.tools?.some(tool => 'description' in tool && /code.mode/i.test(tool.description ?? '') && !this.#nestedTools.has(tool.name))) {
      this.runs.warn('Code mode hides its tools, so they have no lessons. Pass all tools, including the code mode tool, through hyperspace.wrapTools().')
    }
    if (readThread(request)?.type === 'continue') {
      this.runs.warn("Anthropic keeps a thread's first system prompt, so later lessons do not reach it. Start a new thread for each conversation.")
    }
    return { ...turn, tools: turn.tools.flatMap(tool => [tool, ...(this.#nestedTools.get(tool.name) ?? [])]) }
  }

  async #send<T>(model: Model, params: Request, send: (request: Request) => PromiseLike<T>): Promise<{ call: ModelCall; response: T }> {
    this.#hasFileParts = model.specificationVersion >= 'v4'
    // The options of other providers have no effect, so their limits can only raise the reservation.
    const limit = params.maxOutputTokens && readLimit(params, ...Object.values(params.providerOptions ?? {}))
    const call = await this.runs.beginCall(this.#readTurn(model, params), [params.prompt, params.tools], limit, params.abortSignal)
    const prompt = params.prompt.map(message => (message.role === 'user' ? { ...message, content: call.withMatches(message.content) } : message))
    let request = { ...params, prompt: withInstructions(prompt, call.instructions) }
    if (call.maxOutput) request = lowerLimits({ ...request, maxOutputTokens: request.maxOutputTokens ?? call.maxOutput }, call.maxOutput)
    // A gateway would receive the end user's ID.
    if (request.providerOptions?.hyperspace) {
      const { hyperspace: _, ...providerOptions } = request.providerOptions
      request.providerOptions = providerOptions
    }
    try {
      return { call, response: await call.send(() => send(request)) }
    } catch (error) {
      call.fail()
      throw error
    }
  }
}

/** The output of one model call. It has no usage before the call has finished. */
class Output implements Reply {
  id: string | undefined
  text = ''
  hasError = false
  requested: RequestedCall[] = []
  completed: ToolCall[] = []
  usage: Reply['usage']
  readonly #hosted = new Map<string, RequestedCall>()
  #isCommentary = false

  static of({ content, usage, response }: Response): Output {
    const output = new Output()
    output.id = response?.id
    content.forEach(part => output.add(part))
    output.#setUsage(usage)
    return output
  }

  add(part: StreamPart | Response['content'][number]): void {
    if (part.type === 'text' || part.type === 'text-start') {
      this.#isCommentary = Object.values(part.providerMetadata ?? {}).some(metadata => metadata?.phase === 'commentary')
    }
    if (part.type === 'text' && !this.#isCommentary) this.text += part.text
    if (part.type === 'text-delta' && !this.#isCommentary) this.text += part.delta
    if (part.type === 'response-metadata') this.id ??= part.id
    if (part.type === 'error') this.hasError = true
    if (part.type === 'finish') this.#setUsage(part.usage)
    if (part.type === 'tool-call') {
      const call = { id: part.toolCallId, name: part.toolName, input: parseInput(part.input) }
      if (part.providerExecuted) this.#hosted.set(call.id, call)
      else this.requested.push(call)
    }
    if (part.type === 'tool-approval-request' && this.#hosted.has(part.toolCallId)) {
      this.requested.push({ ...this.#hosted.get(part.toolCallId)!, id: part.approvalId })
    }
    if (part.type === 'tool-result' && !part.preliminary) {
      const { toolCallId: id, toolName: name } = part
      // OpenAI's hosted MCP tools report an error without the flag.
      const error = Object(part.result).serverLabel && Object(part.result).error
      this.completed.push({ id, name, input: this.#hosted.get(id)?.input, output: error || part.result, status: error || part.isError ? 'failed' : 'ok' })
    }
  }

  #setUsage({ inputTokens, outputTokens, raw }: Response['usage']): void {
    this.usage = { input: inputTokens.total, output: outputTokens.total, cacheWrite: inputTokens.cacheWrite, total: Number(raw?.total_tokens) || undefined }
  }
}

function toModelOutput(output: string | ToolOutput, hasFileParts: boolean) {
  if (typeof output === 'string') return { type: 'text' as const, value: output }
  const files = output.files.map(({ data, mediaType }) => {
    if (hasFileParts) return { type: 'file' as const, data: { type: 'data' as const, data }, mediaType }
    return { type: mediaType.startsWith('image/') ? ('image-data' as const) : ('file-data' as const), data, mediaType }
  })
  return { type: 'content' as const, value: [{ type: 'text' as const, text: output.text }, ...files] }
}

function readTurn(model: Model, request: Request): Turn {
  const { prompt, tools = [], providerOptions = {}, headers, responseFormat } = request
  const { hyperspace, ...providers } = providerOptions
  const { user, conversation, lessons } = readRunOptions(hyperspace)
  const findId = (name: string) => Object.values(providers).map(options => options?.[name]).find(id => typeof id === 'string')
  const options = copyOptions({ providerOptions: providers, ...(headers && { headers }) })
  const last = prompt.map(({ role }) => role === 'assistant' || role === 'tool').lastIndexOf(true)
  return {
    model: model.modelId,
    system: prompt.flatMap(({ role, content }) => (role === 'system' ? content : [])).join('\n\n'),
    ...readConversation(prompt, tools),
    tools: [
      ...tools.map(tool => ({ name: tool.name, schema: 'inputSchema' in tool ? tool.inputSchema : undefined })),
      ...tools.flatMap(tool => ('args' in tool ? readHostedTools(tool.args, 'mcp.') : [])),
      ...[providers.anthropic?.mcpServers].flat().flatMap(server => readHostedTools(Object(server).toolConfiguration)),
    ],
    interrupted: prompt[last]?.role === 'tool' && last < prompt.length - 1 ? readConversation(prompt.slice(0, last + 1), tools) : undefined,
    answerSchema: responseFormat?.type === 'json' ? (responseFormat.schema ?? {}) : undefined,
    user,
    lessons,
    // Mastra's memory names its thread in a header.
    conversation: conversation ?? headers?.['x-thread-id'],
    storedIn: findId('conversation'),
    previousResponse: findId('previousResponseId') ?? findId('previousInteractionId') ?? readThread(request)?.previousMessageId,
    choices: readChoices(...Object.values(providers)),
    reasoning: readThinkingBudget(providerOptions) || boundDerivedBudget(model, request),
    complete: async (text, maxOutputTokens) =>
      Output.of(await model.doGenerate({ ...options, prompt: [{ role: 'user', content: [{ type: 'text', text }] }], maxOutputTokens })),
  }
}

function readThread({ providerOptions }: Request) {
  return providerOptions?.anthropic?.thread as { type: string; previousMessageId?: string } | undefined
}

// The providers of Anthropic's models add this budget to the limit of output tokens.
function readThinkingBudget(providerOptions: NonNullable<Request['providerOptions']>): number {
  const budgets = Object.values(providerOptions).map(options => ((options?.thinking ?? options?.reasoningConfig) as { budgetTokens?: number })?.budgetTokens)
  return budgets.find(Boolean) ?? 0
}

// For Claude models before 4.6, the providers derive such a budget from the portable option. It is below those models' largest output.
function boundDerivedBudget({ modelId }: Model, request: Request): number {
  const { reasoning = 'none' } = request as { reasoning?: string }
  return /claude-(3|[a-z]+-4(-[015])?(?!-\d\b))/.test(modelId) && !['none', 'provider-default'].includes(reasoning) ? 64_000 : 0
}

// In the result of any other tool, such a status can be data.
function isFailedPatch(tool: unknown, output: unknown): boolean {
  return Object(tool).id === 'openai.apply_patch' && Object(output).status === 'failed'
}

function readConversation(prompt: Prompt, tools: { name: string }[]): Pick<Turn, 'messages' | 'calls'> {
  const messages = prompt.flatMap(({ role, content }) => (role === 'user' || role === 'assistant' ? { role, text: describeContent(content) } : []))
  const inputs = new Map<string, unknown>()
  const calls: ToolCall[] = []
  for (const { content } of prompt.slice(prompt.map(message => message.role).lastIndexOf('user') + 1)) {
    for (const part of typeof content === 'string' ? [] : content) {
      if (part.type === 'tool-call') inputs.set(part.toolCallId, part.input)
      if (part.type === 'tool-approval-response') calls.push(readApproval(part.approvalId, part.approved, part.reason))
      if (part.type !== 'tool-result') continue
      const { toolCallId: id, toolName: name, output } = part
      const call = { id, name, input: inputs.get(id) }
      if (output.type === 'execution-denied') calls.push({ ...call, output: output.reason, status: 'denied' })
      else if (output.type === 'content') calls.push({ ...call, output: output.value, status: 'ok', remedy: 'Pass tools: hyperspace.wrapTools(tools).' })
      else if (isFailedPatch(tools.find(tool => tool.name === name), output.value)) calls.push({ ...call, output: output.value, status: 'failed' })
      else calls.push({ ...call, output: output.value, status: output.type.startsWith('error') ? 'failed' : 'ok' })
    }
  }
  return { messages, calls }
}

// A message with provider options can be a cached block, which must not change. Otherwise, some chat templates accept only one system message.
function withInstructions(prompt: Prompt, instructions: string): Prompt {
  if (!instructions) return prompt
  const count = prompt.findIndex(message => message.role !== 'system')
  const last = prompt[count - 1]
  if (last?.role !== 'system' || last.providerOptions) return [...prompt.slice(0, count), { role: 'system', content: instructions }, ...prompt.slice(count)]
  return prompt.map(message => (message === last ? { ...last, content: `${last.content}\n\n${instructions}` } : message))
}

function withRun<T extends { providerMetadata?: ProviderMetadata }>(value: T, info: RunInfo): T {
  return { ...value, providerMetadata: { ...value.providerMetadata, hyperspace: info } }
}
