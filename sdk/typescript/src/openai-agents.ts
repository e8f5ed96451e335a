// The types of OpenAI Agents are declared by their shapes, so that the package needs no copy of it.
import { type RequestedCall, type ToolCall, parseInput, readApproval, readHostedCall, readHostedTools } from './calls.js'
import { describeContent, remember } from './conversations.js'
import { Middleware, copyOptions, lowerLimits, readChoices, readLimit } from './middleware.js'
import { type MiddlewareOptions, type ModelCall, type Reply, type RunInfo, type RunOptions, RunTracker, type Turn, readRunOptions } from './runs.js'

export type { MiddlewareOptions, RunFeedback, RunInfo, RunOptions } from './middleware.js'

/** The result of `run`. Read a stream to its end first. */
export interface AgentResult {
  readonly rawResponses: readonly { readonly providerData?: Record<string, unknown> | undefined; readonly requestId?: string | undefined }[]
}

type Content = string | { type: string; text?: string } | { type: string; text?: string }[]

interface Item {
  type?: string
  role?: string
  content?: Content
  callId?: string
  name?: string
  arguments?: string
  action?: unknown
  operation?: unknown
  phase?: string
  status?: string
  output?: Content
  providerData?: { id?: string; name?: string; arguments?: string; approval_request_id?: string; approve?: boolean; reason?: string }
}

interface Request {
  systemInstructions?: string | undefined
  input: string | Item[]
  conversationId?: string
  previousResponseId?: string
  outputType: string | { schema?: unknown }
  handoffs: { toolName: string }[]
  modelSettings: Record<string, unknown> & { maxTokens?: number; providerData?: { hyperspace?: RunOptions; instructions?: string } }
  tools: { name: string; parameters?: unknown; providerData?: object }[]
  signal?: AbortSignal
}

interface Response {
  id?: string
  responseId?: string
  output: Item[]
  usage: { inputTokens: number; outputTokens: number; totalTokens?: number }
  providerData?: object
  requestId?: string
}

interface Model {
  getResponse(request: Request): Promise<Response>
  getStreamedResponse(request: Request): AsyncIterable<{ type: string; delta?: string; response?: Response }>
}

type ModelLike = Record<keyof Model, unknown>

interface NamedModel {
  model: Model
  name: string
}

interface Guardrail {
  name: string
  run(data: { toolCall: { callId: string; name: string; arguments: string } }): Promise<{ behavior?: { type: string; message?: string } }>
}

interface ToolOptions {
  name?: string
  inputGuardrails?: Guardrail[] | undefined
  outputGuardrails?: Guardrail[] | undefined
  needsApproval?: unknown
  isEnabled?: boolean | ((args: { runContext: { toJSON(): { approvals: Record<string, { messages?: Record<string, string> }> } } }) => unknown)
  execute(input: unknown, context?: unknown, details?: { toolCall?: { callId: string; name: string } }): unknown
}

interface Server {
  callTool(name: string, input: unknown, ...more: unknown[]): Promise<object[] & { isError?: boolean }>
  callToolResult?(name: string, input: unknown, ...more: unknown[]): Promise<unknown>
}

const hiddenError = 'An error occurred while running the tool.'
const timeoutError = /^Tool '.+' timed out after \d+ms\.$/
const handoffResult = '{"assistant":'
const builtInCall = /^(web_search|file_search|code_interpreter|image_generation)_call$/
const defaultDenial = 'Tool execution was not approved.'
const maxDenials = 1000
const maxStreamedResponses = 10_000

/**
 * Middleware for OpenAI Agents that records an agent's runs, adds its lessons to its instructions, and enforces a budget. A run passes its `RunOptions` in
 * `modelSettings.providerData.hyperspace`. The only error that it adds to a model call is BUDGET_EXCEEDED.
 */
export class HyperspaceMiddleware extends Middleware<AgentResult> {
  // The reasons for which people denied calls. A model receives a reason in place of the result, without a flag.
  readonly #denials = new Set<string>()
  // The runs by request ID, because the result of a stream has no provider data.
  readonly #streamed = new Map<string, RunInfo>()
  readonly #wrappedTools = new Set<string>()

  constructor(options: MiddlewareOptions = {}) {
    super(new RunTracker(options))
  }

  /** Returns a provider whose models have this middleware, for a `Runner`. It serves every agent that names its model. */
  wrapProvider<M extends ModelLike>(provider: { getModel(name?: string): M | Promise<M> }): { getModel(name?: string): Promise<M> } {
    return { getModel: async name => this.wrap(await provider.getModel(name), name || 'default') }
  }

  /**
   * Returns a model with this middleware, for an agent that has a model object.
   * @param name The model's name, which the object hides. Only the model that served a run reflects on it.
   */
  wrap<M extends ModelLike>(model: M, name: string): M {
    if (typeof model === 'string' || !name) throw new TypeError('Expected a model and its name. If the agent only names its model, use wrapProvider().')
    const inner = { model: model as unknown as Model, name }
    const overrides: Model = { getResponse: request => this.#respond(inner, request), getStreamedResponse: request => this.#stream(inner, request) }
    return new Proxy(model, {
      get(target, name) {
        const member = Reflect.get(Object.hasOwn(overrides, name) ? overrides : target, name)
        return typeof member === 'function' && name !== 'constructor' ? member.bind(target) : member
      },
    })
  }

  /** Returns the options for `tool`, with an `execute` whose true results the middleware observes. The framework hides a tool's error from everything else. */
  wrapTool<Options extends { execute: (...args: never[]) => unknown }>(options: Options): Options {
    const { execute, needsApproval, inputGuardrails, outputGuardrails, isEnabled = true, name = execute.name } = options as unknown as ToolOptions
    this.#wrappedTools.add(name.replace(/\W/g, '_'))
    const wrapped: ToolOptions = {
      name,
      inputGuardrails: inputGuardrails?.map(guardrail => this.#wrapGuardrail(guardrail)),
      outputGuardrails: outputGuardrails?.map(guardrail => this.#wrapGuardrail(guardrail)),
      execute: (input, context, details) => this.runs.log.observe({ id: details?.toolCall?.callId, name, input }, () => execute(input, context, details)),
    }
    // This is the only hook of a tool that receives the decisions before the next model call.
    if (needsApproval) {
      wrapped.isEnabled = args => {
        for (const { messages = {} } of Object.values(args.runContext.toJSON().approvals)) Object.values(messages).forEach(text => this.#addDenial(text))
        return typeof isEnabled === 'function' ? isEnabled(args) : isEnabled
      }
    }
    return { ...options, ...wrapped }
  }

  /** Observes the true results of an MCP server's tools, and returns the server. The framework drops their `isError`. */
  wrapServer<S extends { callTool: unknown }>(server: S): S {
    const target = server as unknown as Server
    const { callTool, callToolResult } = target
    const observe = <T>(name: string, input: unknown, call: () => T) => this.runs.log.observe({ id: undefined, name, input }, call)
    // The built-in servers implement callTool with callToolResult, or delegate both to another object.
    let isNested = false
    target.callTool = async (name, input, ...more) => {
      const { content } = await observe(name, input, async () => {
        isNested = true
        const pending = callTool.call(target, name, input, ...more)
        isNested = false
        const content = await pending
        return { content, isError: content.isError }
      })
      return content
    }
    if (callToolResult) {
      target.callToolResult = (name, input, ...more) => {
        const call = () => callToolResult.call(target, name, input, ...more)
        return isNested ? call() : observe(name, input, call)
      }
    }
    return server
  }

  protected readRuns(result: AgentResult): unknown[] {
    return result?.rawResponses?.map(response => response.providerData?.hyperspace ?? this.#streamed.get(response.requestId ?? '')) ?? []
  }

  // A model receives a guardrail's message in place of the result, without a flag.
  #wrapGuardrail(guardrail: Guardrail): Guardrail {
    const run: Guardrail['run'] = async data => {
      const verdict = await guardrail.run(data)
      const { type = 'allow', message = `The guardrail '${guardrail.name}' blocked the call.` } = verdict.behavior ?? {}
      const { callId: id, name, arguments: input } = data.toolCall
      if (type !== 'allow') this.runs.log.reject({ id, name, input: parseInput(input) }, message)
      return verdict
    }
    return { ...guardrail, run }
  }

  #addDenial(reason: string): void {
    if (this.#denials.size >= maxDenials) this.#denials.delete(this.#denials.values().next().value!)
    this.#denials.add(reason)
  }

  async #respond(named: NamedModel, original: Request): Promise<Response> {
    const { call, request } = await this.#begin(named, original)
    try {
      return finish(call, request, await call.send(() => named.model.getResponse(request)))
    } catch (error) {
      call.fail()
      throw error
    }
  }

  async *#stream(named: NamedModel, original: Request): ReturnType<Model['getStreamedResponse']> {
    const { call, request } = await this.#begin(named, original)
    let isFinished = false
    let hasError = false
    let text: string | undefined
    try {
      for await (const event of await call.send(() => open(named.model.getStreamedResponse(request)))) {
        text = (text ?? '') + (event.type === 'output_text_delta' ? event.delta : '')
        isFinished ||= event.type === 'response_done'
        yield event.type === 'response_done' ? { ...event, response: this.#finishStream(call, request, event.response!) } : event
      }
    } catch (error) {
      hasError = true
      throw error
    } finally {
      if (!isFinished) call.fail(text, hasError)
    }
  }

  #finishStream(call: ModelCall, request: Request, response: Response): Response {
    const requestId = response.requestId ?? crypto.randomUUID()
    remember(this.#streamed, requestId, call.info, maxStreamedResponses)
    return finish(call, request, { ...response, requestId })
  }

  async #begin({ model, name }: NamedModel, request: Request): Promise<{ call: ModelCall; request: Request }> {
    const { input, tools, handoffs, outputType, modelSettings: settings, signal } = request
    // Instructions among the provider's own options replace the agent's.
    const { hyperspace, instructions: systemInstructions = request.systemInstructions, ...providerData } = settings.providerData ?? {}
    const items = typeof input === 'string' ? [{ role: 'user', content: input }] : input
    const developer = items.filter(item => item.role === 'system' || item.role === 'developer').map(item => textOf(item.content))
    const turn: Turn = {
      model: name,
      system: [systemInstructions, ...developer].filter(Boolean).join('\n\n'),
      messages: items.flatMap(({ role, content }) => (role === 'user' || role === 'assistant' ? { role, text: describeContent(content) } : [])),
      tools: [
        ...tools.flatMap(({ name, parameters, providerData }) => [{ name, schema: parameters }, ...readHostedTools(providerData)]),
        ...handoffs.map(({ toolName }) => ({ name: toolName })),
      ],
      calls: this.#readCalls(items),
      handoffs: handoffs.map(({ toolName }) => toolName),
      hidesErrors: true,
      hidesGuardrails: true,
      answerSchema: typeof outputType === 'string' ? undefined : outputType.schema,
      ...readRunOptions(hyperspace),
      storedIn: request.conversationId,
      previousResponse: request.previousResponseId,
      choices: readChoices(settings),
      complete: (prompt, maxTokens) => complete(model, prompt, { ...copyOptions({ ...settings }), maxTokens }),
    }
    const call = await this.runs.beginCall(turn, [systemInstructions, input, tools], readLimit(settings), signal)
    const own = { ...settings, ...(settings.providerData && { providerData }) }
    const modelSettings = call.maxOutput ? lowerLimits({ ...own, maxTokens: own.maxTokens ?? call.maxOutput }, call.maxOutput) : own
    const instructions = call.instructions ? [systemInstructions, call.instructions].filter(Boolean).join('\n\n') : systemInstructions
    const matched = items.map(item => (item.role === 'user' && item.content ? { ...item, content: call.withMatches(item.content, 'input_text') } : item))
    const taught = typeof input === 'string' ? call.withMatches(input) : matched
    return { call, request: { ...request, input: taught, modelSettings, systemInstructions: instructions } }
  }

  #readCalls(items: Item[]): ToolCall[] {
    const inputs = new Map<string, unknown>()
    const calls: ToolCall[] = []
    for (const { type, callId: id = '', name = '', ...item } of items.slice(items.map(item => item.role).lastIndexOf('user') + 1)) {
      if (type === 'function_call') inputs.set(id, parseInput(item.arguments ?? ''))
      const { approval_request_id: approvalId, approve, reason } = item.providerData ?? {}
      if (approvalId && approve !== undefined) calls.push(readApproval(approvalId, approve, reason))
      if (!id || !/_(result|output)$/.test(type ?? '')) continue
      const output = textOf(item.output)
      const call = { id, name, input: inputs.get(id), output }
      if (output === defaultDenial || this.#denials.has(output)) calls.push({ ...call, status: 'denied' })
      else if (type === 'shell_call_output') calls.push({ ...call, ...readShellOutput(item.output) })
      else if (item.status === 'failed' || timeoutError.test(output)) calls.push({ ...call, status: 'failed' })
      else if (type !== 'function_call_result' || output.startsWith(handoffResult)) calls.push({ ...call, status: 'ok' })
      else calls.push({ ...call, status: output.startsWith(hiddenError) ? 'failed' : 'ok', remedy: this.#findRemedy(name, item.output) })
    }
    return calls
  }

  // Any result of a tool that is not wrapped can be a guardrail's rejection.
  #findRemedy(name: string, output: Content | undefined): string | undefined {
    if (this.#wrappedTools.has(name)) return undefined
    return isMcpContent(output) ? 'Pass its MCP server through hyperspace.wrapServer().' : 'Pass its options through hyperspace.wrapTool().'
  }
}

// Outside a run's trace, getResponse fails even without tracing.
async function complete(model: Model, input: string, modelSettings: Request['modelSettings']): Promise<Reply> {
  const request = { input, modelSettings, tools: [], handoffs: [], outputType: 'text', tracing: false }
  for await (const { type, response } of model.getStreamedResponse(request)) if (type === 'response_done') return readReply(response!)
  throw new Error("The model's stream ended without a response.")
}

// A stream sends its request only when its first event is read.
async function open<T>(stream: AsyncIterable<T>): Promise<AsyncIterable<T>> {
  const events = stream[Symbol.asyncIterator]()
  let next = await events.next()
  return (async function* () {
    try {
      for (; !next.done; next = await events.next()) yield next.value
    } finally {
      await events.return?.()
    }
  })()
}

function finish(call: ModelCall, request: Request, response: Response): Response {
  const reply = readReply(response)
  // The framework throws after a refusal or a call of an unknown tool, and repeats a request that has no answer.
  const offered = [...request.tools.map(tool => tool.name), ...request.handoffs.map(handoff => handoff.toolName)]
  const callsUnknownTool = response.output.some(({ type, name = '' }) => type === 'function_call' && !offered.some(tool => name.endsWith(tool)))
  const hasAnswer = response.output.some(({ role, content }) => role === 'assistant' && ![content].flat().some(part => Object(part).type === 'refusal'))
  call.finish({ ...reply, hasFailed: callsUnknownTool || !(hasAnswer || reply.requested?.length) })
  return { ...response, providerData: { ...response.providerData, hyperspace: call.info } }
}

function readReply({ id, responseId, output, usage }: Response): Reply {
  return {
    id: responseId ?? id,
    text: output.map(item => (item.role === 'assistant' && item.phase !== 'commentary' ? textOf(item.content) : '')).join(''),
    requested: output.flatMap(readRequest),
    completed: output.flatMap(readCompleted),
    usage: { input: usage.inputTokens, output: usage.outputTokens, total: usage.totalTokens },
  }
}

function readCompleted({ type, name = '', status, output, providerData }: Item): ToolCall[] {
  if (type !== 'hosted_tool_call' || !builtInCall.test(name)) return readHostedCall({ ...providerData, output })
  const { id = '', action, queries, code } = Object(providerData)
  return [{ id, name: name.replace(/_call$/, ''), input: action ?? queries ?? code, output: status, status: status === 'failed' ? 'failed' : 'ok' }]
}

function readRequest({ type = '', callId, name, providerData: hosted, ...item }: Item): RequestedCall[] {
  if (name === 'mcp_approval_request' && hosted?.id) return [{ id: hosted.id, name: hosted.name ?? name, input: parseInput(hosted.arguments ?? '') }]
  if (!type.endsWith('_call') || !callId) return []
  return [{ id: callId, name: name ?? type.replace(/_call$/, ''), input: item.action ?? item.operation ?? parseInput(item.arguments ?? '') }]
}

function readShellOutput(output: unknown): Pick<ToolCall, 'output' | 'status'> {
  const commands = output as { stdout: string; stderr: string; outcome: { exitCode?: number | null } }[]
  const text = commands.map(({ stdout, stderr }) => stdout + stderr).join('\n')
  if (text === defaultDenial) return { output: text, status: 'denied' }
  return { output: text, status: commands.every(({ outcome }) => outcome.exitCode === 0) ? 'ok' : 'failed' }
}

// A function's result is one text, and an MCP result is a list of blocks.
function isMcpContent(output: Content | undefined): boolean {
  return Array.isArray(output)
}

function textOf(content: Content = ''): string {
  return typeof content === 'string' ? content : [content].flat().map(part => part.text ?? '').join('')
}
