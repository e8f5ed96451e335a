// LangChain's types are declared by their shapes, so that the package needs no copy of LangChain.
import { AsyncLocalStorage } from '#node'
import { type ToolCall, readHostedCall, readHostedTools } from './calls.js'
import { describeContent } from './conversations.js'
import { safeMaxOutput } from './meter.js'
import { Middleware, copyOptions, copySettings, lowerLimits, readChoices, readLimit } from './middleware.js'
import type { MiddlewareOptions, ModelCall, Reply, RunOptions, SideCall, Turn } from './runs.js'
import { RunTracker, charactersPerToken, readRunOptions } from './runs.js'

export type { MiddlewareOptions, RunFeedback, RunInfo, RunOptions } from './middleware.js'

/** The result of an agent's `invoke`. */
export interface AgentResult {
  readonly messages: readonly { readonly response_metadata?: object }[]
}

interface Message {
  type: string
  text: string
  content: unknown
  response_metadata: Record<string, unknown>
  additional_kwargs: { lc_source?: string; lc_data?: { decision?: string }; tool_outputs?: unknown[] }
  tool_calls?: { id: string; name: string; args: unknown }[]
  invalid_tool_calls?: Message['tool_calls']
  tool_call_id?: string
  name?: string
  status?: string
  usage_metadata?: { input_tokens: number; output_tokens: number; total_tokens: number; input_token_details?: { cache_creation?: number } }
}

interface Model extends Record<string, unknown> {
  constructor: new (fields: object) => Model
  lc_kwargs: Record<string, unknown>
  fields?: Record<string, unknown>
  caller: { onFailedAttempt(error: Error): unknown }
  bound?: Model
  config?: { configurable?: object; callbacks?: unknown }
  withConfig(config: object): Model & { bound: Required<Model> }
  withListeners(listeners: object): Model
  bindTools?(...toolsAndOptions: unknown[]): Model
  _getModelInstance?(): Promise<Model>
  invoke(prompt: string, options?: object): Promise<Message>
}

interface ModelResult {
  generations: { message: Message }[][]
}

type ModelStart = [
  model: { kwargs?: object },
  prompts: [Message[]],
  id: string,
  parent?: string,
  extra?: { invocation_params?: object },
]

/** The prompts of one call. LangChain sends none before all are admitted, so they have one reservation. */
interface Batch {
  starts: ModelStart[]
  replies: Reply[]
  ended: number
  reservation?: ReturnType<RunTracker['beginSideCall']>
}

interface Request {
  model: Model
  responseFormat?: unknown
  modelSettings?: { previous_response_id?: string }
  systemMessage: { text: string; content: unknown; concat(text: string): unknown }
  messages: Message[]
  tools: { name?: string; description?: string; schema?: unknown }[]
  runtime: { signal?: AbortSignal; configurable?: { thread_id?: unknown; hyperspace?: RunOptions } }
}

// LangChain has no common name for a model's limit of output tokens.
const outputLimits = ['maxTokens', 'maxCompletionTokens', 'maxOutputTokens', 'numPredict']
const unfinished: Reply = { text: '', isUnfinished: true }
// No callback reports a stream that its reader leaves. This timeout is shorter than the time for which other calls wait for its reservation.
const idleTimeoutMs = 100_000
const budgetBoundary =
  "The budget covers only the agent's own model calls and paid tools. Pass the models of summaries, subagents and tools through hyperspace.wrap(), " +
  'or send all requests through the gateway with a limited token.'

/**
 * Middleware for LangChain's `createAgent` that records the agent's runs, adds its lessons to its instructions, and enforces a budget. A call passes its
 * `RunOptions` in `configurable.hyperspace`. The only error that it adds to a model call has BUDGET_EXCEEDED as its `cause`.
 *
 * The budget covers the agent's own model calls, the models passed to `wrap`, and paid tools. To limit every call, use the gateway with a limited token.
 */
export class HyperspaceMiddleware extends Middleware<AgentResult> {
  // Checkpoints store this name, so another instance can resume a run only if it is constant.
  readonly name = 'HyperspaceMiddleware'
  #sideCalls: SideCalls | undefined

  constructor(options: MiddlewareOptions = {}) {
    super(new RunTracker(options, true))
  }

  /**
   * Returns a copy of another model, such as that of summaries, that the budget covers. Its default limit is 4,096 output tokens. That whole limit counts if
   * a call is aborted, or has no output for 100 seconds.
   */
  wrap<M extends { invoke: unknown }>(model: M): M {
    const inner = model as unknown as Model
    if (!inner.invoke || inner.bound || inner._getModelInstance) throw new TypeError("Expected a provider's chat model, such as new ChatOpenAI().")
    if (!this.runs.meter.hasLimit) return model
    this.#sideCalls ??= new SideCalls(this.runs)
    const callbacks = addHandler(inner.callbacks, this.#sideCalls)
    return protectConversation(copyModel(inner, readLimit(inner) ?? safeMaxOutput, false, { callbacks })) as unknown as M
  }

  override close(): Promise<void> {
    this.#sideCalls?.abandonAll()
    return super.close()
  }

  // A wrapToolCall hook would make the exceptions of tools fatal, so the results are read from the messages.
  readonly wrapModelCall = async <Response>(input: object, handler: (request: never) => Response | Promise<Response>): Promise<Response> => {
    const request = input as Request
    const model = await resolveModel(request.model, request.runtime.configurable)
    const content = [request.systemMessage.content, request.messages.map(message => [message.content, message.tool_calls])]
    const tools = request.tools.map(tool => [tool.name, tool.description])
    if (this.runs.meter.hasLimit && !this.#sideCalls) this.runs.warn(budgetBoundary)
    const call = await this.runs.beginCall(readTurn(model, request), [content, tools], readLimit(model), request.runtime.signal)
    const changed = {
      ...request,
      messages: request.messages.map(message => (message.type === 'human' ? withContent(message, call.withMatches(message.content)) : message)),
      // Text that is added to a list of blocks becomes a new block, so a cached block does not change.
      ...(call.instructions && { systemMessage: request.systemMessage.concat(`${request.systemMessage.text && '\n\n'}${call.instructions}`) }),
    }
    const countsRejected = this.runs.meter.usage && request.responseFormat && 'clientConfig' in model
    const observer = new ModelObserver(this.runs, call, this.runs.meter.usage ? (call.maxOutput ?? readLimit(model) ?? Infinity) : undefined)
    let response: Response
    try {
      const fields = countsRejected ? this.#countRejectedAnswers(model, call) : undefined
      if (call.maxOutput || fields) changed.model = rebind(request.model, copyModel(model, call.maxOutput, false, fields), call.maxOutput)
      changed.model = observe(changed.model, observer)
      const send = () => call.send(() => handler(changed as never))
      response = await (this.#sideCalls?.agentCall.run(observer, send) ?? send())
    } catch (error) {
      const rejected = findRejectedAnswer(error)
      if (rejected) observer.finish({ ...rejected, requested: [], hasFailed: true })
      else observer.fail()
      throw error
    }
    if (observer.prompt?.every(({ text }) => !text.includes(call.instructions))) {
      this.runs.warn('A model call lacks the lessons. List HyperspaceMiddleware last, after any middleware that replaces the prompt.')
    }
    // A structured answer has further messages, and ends the run.
    const structured = response as { structuredResponse?: unknown; messages?: Message[] }
    const message = structured.messages?.[0] ?? (response as Message)
    message.response_metadata.hyperspace = call.info
    const reply = readReply(message)
    reply.isCounted = this.#sideCalls?.counted.has(message) ?? false
    // A later middleware can turn the model's error into an answer. Unlike a fallback model's answer, that one has no usage.
    if (observer.hasFailed && !reply.usage) observer.fail()
    else observer.finish(structured.messages ? { ...reply, text: JSON.stringify(structured.structuredResponse) ?? '', requested: [] } : reply)
    return response
  }

  readonly afterAgent = (state: { messages: object[] }): undefined => {
    const messages = state.messages as Message[]
    // This hook also runs before the model repeats an invalid structured answer, whose error names no tool.
    if (messages.at(-1)?.type !== 'tool' || messages.at(-1)?.name) this.runs.endAfter(readConversation(messages))
  }

  // OpenAI's client throws away an answer that it cannot parse, with its usage, and LangChain would pay for six more. These fields of a model prevent both.
  #countRejectedAnswers(model: Model, call: ModelCall): object {
    const configuration = (model.fields ?? model.lc_kwargs).configuration as { fetch?: typeof fetch } | undefined
    let paid: Response | undefined
    const send: typeof fetch = async (...request) => {
      const response = await (configuration?.fetch ?? fetch)(...request)
      paid = response.ok && response.headers.get('content-type')?.includes('json') ? response.clone() : undefined
      return response
    }
    const onFailedAttempt = async (error: Error) => {
      // A broken body is an ordinary failure of the request.
      const body = await paid?.json().catch(() => undefined)
      if (!body) return model.caller.onFailedAttempt(error)
      const { input_tokens, prompt_tokens, output_tokens, completion_tokens } = Object(body).usage ?? {}
      call.count({ text: JSON.stringify(body), usage: { input: input_tokens ?? prompt_tokens, output: output_tokens ?? completion_tokens } })
      this.runs.warn('A structured answer was not JSON. To repeat such calls within the budget, list modelRetryMiddleware() before HyperspaceMiddleware.')
      throw error
    }
    return { configuration: { ...configuration, fetch: send }, onFailedAttempt }
  }

  protected readRuns(result: AgentResult): unknown[] {
    const messages = (result?.messages ?? []) as Message[]
    const runs = messages.map(message => message.response_metadata?.hyperspace)
    // A thread also holds the runs of earlier questions.
    return runs.slice(messages.map(message => message.type).lastIndexOf('human', runs.map(Boolean).lastIndexOf(true)) + 1)
  }
}

/** A callback handler that reserves and counts the calls of wrapped models. */
class SideCalls {
  readonly name = 'hyperspace-model'
  readonly awaitHandlers = true
  readonly raiseError = true
  /** The agent's call that is in flight in the current context. A call inside it cannot wait for its reservation. */
  readonly agentCall = new AsyncLocalStorage<ModelObserver>()
  /** The answers that this handler has counted. */
  readonly counted = new WeakSet<Message>()
  readonly #calls = new Map<string, { end(reply?: Reply): void; idleTimer: NodeJS.Timeout; hasOutput?: true }>()
  readonly #batches = new WeakMap<object, Batch>()

  constructor(private readonly runs: RunTracker) {}

  copy(): this {
    return this
  }

  async handleChatModelStart(...start: ModelStart): Promise<void> {
    const [, [prompt], id, , extra = {}] = start
    const batch = this.#batches.get(extra) ?? { starts: [], replies: [], ended: 0 }
    this.#batches.set(extra, batch)
    batch.starts.push(start)
    // LangChain starts all handlers together. If the agent's own model is wrapped, its observer counts the call.
    await Promise.resolve()
    const observer = this.agentCall.getStore()
    if (observer?.prompt === prompt) return
    batch.reservation ??= this.runs.beginSideCall(readBatch(batch), observer !== undefined)
    const release = await batch.reservation
    const idleTimer = setTimeout(() => end(unfinished), idleTimeoutMs).unref()
    const end = (reply?: Reply) => {
      clearTimeout(idleTimer)
      this.#calls.delete(id)
      if (reply) batch.replies.push(reply)
      if (++batch.ended === batch.starts.length) release(...batch.replies)
    }
    this.#calls.set(id, { end, idleTimer })
  }

  handleLLMStart(): void {
    this.runs.warn('The budget does not cover text completion models. Use a chat model.')
  }

  handleLLMEnd(result: ModelResult, id: string): void {
    const message = result.generations[0]?.[0]?.message
    if (message && this.#calls.has(id)) this.counted.add(message)
    this.#calls.get(id)?.end(readResult(result))
  }

  handleLLMNewToken(_: unknown, __: unknown, id: string): void {
    const call = this.#calls.get(id)
    if (!call) return
    call.hasOutput = true
    call.idleTimer.refresh()
  }

  handleChatModelStreamEvent(event: unknown, id: string): void {
    this.handleLLMNewToken(event, undefined, id)
  }

  handleLLMError(error: unknown, id: string): void {
    const call = this.#calls.get(id)
    const isPaid = call?.hasOutput || /Abort|Timeout/.test(Object(error).name)
    call?.end(isPaid ? unfinished : undefined)
  }

  abandonAll(): void {
    for (const call of this.#calls.values()) call.end(unfinished)
  }
}

/** A callback handler that sees the calls of the agent's model below all later middleware, and reserves their repetitions. */
class ModelObserver {
  readonly name = `hyperspace-${crypto.randomUUID()}`
  readonly awaitHandlers = true
  readonly raiseError = true
  prompt: Message[] | undefined
  hasFailed = false
  // The last answer, which is not counted yet.
  #paid: Reply | undefined
  // The output of a stream that has not ended.
  #partial = ''
  readonly #releases: (() => void)[] = []

  /** @param reserved The reserved output tokens, or undefined without a budget. */
  constructor(
    private readonly runs: RunTracker,
    private readonly call: ModelCall,
    private reserved: number | undefined,
  ) {}

  finish(reply: Reply): void {
    if (reply.isCounted) this.#countPaid()
    // The last call need not be the one that gave the answer.
    this.call.finish({ ...reply, usage: this.#paid?.usage ?? reply.usage })
    for (const release of this.#releases) release()
  }

  fail(): void {
    this.#countPaid()
    this.call.fail(this.#partial || undefined, true)
    for (const release of this.#releases) release()
  }

  async handleChatModelStart(...start: ModelStart): Promise<void> {
    this.prompt = start[1][0]
    this.#countPaid()
    if (this.#partial) this.call.count({ text: this.#partial })
    this.#partial = ''
    const next = readSideCall(start)
    this.hasFailed = (next.maxOutput ?? Infinity) > (this.reserved ?? Infinity)
    if (this.hasFailed) this.#releases.push(await this.runs.beginSideCall(next, true))
    this.hasFailed = false
  }

  handleLLMNewToken(text: string): void {
    // A chunk of reasoning or of a tool call has no text, but at least one token.
    this.#partial += String(text).padEnd(charactersPerToken)
    this.reserved &&= 0
  }

  handleChatModelStreamEvent({ delta }: { delta?: { text?: string } }): void {
    this.handleLLMNewToken(delta?.text ?? '')
  }

  handleLLMEnd(result: ModelResult): void {
    this.#partial = ''
    this.#countPaid()
    this.#paid = readResult(result)
    this.reserved &&= 0
  }

  handleLLMError(): void {
    this.hasFailed = true
  }

  #countPaid(): void {
    if (this.#paid) this.call.count(this.#paid)
    this.#paid = undefined
  }
}

/** Returns a model that reports an agent's calls to a callback handler. */
function observe(model: Model, observer: ModelObserver): Model {
  if (model.bound) return model.withConfig({ callbacks: addHandler(model.config?.callbacks, observer) })
  if (!model.bindTools) return model
  // A binding would hide the model's profile from the agent, so it is created last. Only a binding, which withListeners returns, merges callbacks.
  return decorate(model, { bindTools: (...tools: unknown[]) => observe(model.bindTools!(...tools).withListeners({}), observer) })
}

/** LangChain replaces the conversation with the text of a summary's error. This model's error has no text, so the step fails and changes nothing. */
function protectConversation(model: Model): Model {
  async function invoke(prompt: string, options?: { metadata?: { lc_source?: string } }): Promise<Message> {
    try {
      return await model.invoke(prompt, options)
    } catch (cause) {
      if (options?.metadata?.lc_source !== 'summarization') throw cause
      throw new SummaryError(`The summary failed. ${cause}`, { cause })
    }
  }
  return decorate(model, { invoke })
}

class SummaryError extends Error {
  override toString(): never {
    throw new Error(this.message, { cause: this.cause })
  }
}

/** Returns a view of a model with some other methods. The model does not change. */
function decorate(model: Model, methods: Record<string, unknown>): Model {
  return new Proxy(model, { get: (_, name: string) => (Object.hasOwn(methods, name) ? methods[name] : model[name]) })
}

/** Returns the provider's model that a binding or a configurable model calls in this run. */
async function resolveModel(model: Model, configurable: object | undefined): Promise<Model> {
  if (model.bound) return resolveModel(model.bound, { ...model.config?.configurable, ...configurable })
  // A configurable model would cache an instance for every step's configuration, so a copy creates it.
  return model._getModelInstance ? model.withConfig({ configurable }).bound._getModelInstance() : model
}

/** Returns a model inside the bindings of the original. */
function rebind(original: Model, model: Model, limit: number | undefined): Model {
  if (!original.bound) return model
  const kwargs = limit ? lowerLimits(original.kwargs ?? {}, limit) : original.kwargs
  return new original.constructor({ ...original.lc_kwargs, kwargs, bound: rebind(original.bound, model, limit) })
}

function readSideCall([model, [prompt], , , extra]: ModelStart): SideCall {
  const options = extra?.invocation_params
  const content = [prompt.map(message => message.content), Object(options).tools]
  return { content, maxOutput: readLimit(options) ?? readLimit(model.kwargs), choices: readChoices(options, model.kwargs) }
}

function readBatch({ starts }: Batch): SideCall {
  const calls = starts.map(readSideCall)
  return { ...calls[0], content: calls.map(call => call.content), choices: calls.length * (calls[0]?.choices ?? 1) }
}

function addHandler(callbacks: unknown, handler: object): unknown {
  return Object(callbacks).copy?.([handler]) ?? [...((callbacks ?? []) as object[]), handler]
}

function readResult({ generations }: ModelResult): Reply {
  const message = generations[0]?.[0]?.message
  return message ? readReply(message) : { text: '' }
}

function readTurn(model: Model, { systemMessage, messages, tools, modelSettings, runtime: { configurable } }: Request): Turn {
  const options = readRunOptions(configurable?.hyperspace)
  return {
    model: String(model.model ?? model.modelName ?? model.constructor.name),
    ...readConversation(messages),
    system: [systemMessage, ...messages.filter(message => message.type === 'system')].flatMap(({ text }) => text || []).join('\n\n'),
    tools: tools.flatMap(tool => (tool.name ? { name: tool.name, schema: tool.schema } : readHostedTools(tool))),
    ...options,
    conversation: options.conversation ?? configurable?.thread_id?.toString(),
    previousResponse: modelSettings?.previous_response_id,
    hidesErrors: true,
    choices: readChoices(model, modelSettings),
    async complete(prompt, maxTokens) {
      // By default, a call inherits the callbacks and the signal of the run in whose context it starts, and its tokens would enter that run's stream.
      const options = { ...copyOptions(modelSettings), callbacks: [], signal: new AbortController().signal }
      // Anthropic rejects a limit below the thinking budget.
      const thinking = (model.thinking as { budget_tokens?: number } | undefined)?.budget_tokens ?? 0
      // The tracker counts a reflection itself, even if the model is wrapped.
      const handlers: object[] = Object(model.callbacks).handlers ?? model.callbacks ?? []
      const callbacks = handlers.filter(handler => !(handler instanceof SideCalls))
      return readReply(await copyModel(model, maxTokens + thinking, true, { callbacks }).invoke(prompt, options))
    },
  }
}

function readConversation(history: Message[]): Pick<Turn, 'messages' | 'calls'> {
  const messages: Turn['messages'] = []
  const inputs = new Map<string, unknown>()
  let calls: ToolCall[] = []
  for (const message of history) {
    for (const call of message.tool_calls ?? []) inputs.set(call.id, call.args)
    if (message.type === 'human') {
      messages.push({ role: 'user', text: describeContent(message.content) })
      calls = []
    } else if (message.type === 'ai') {
      messages.push({ role: 'assistant', text: readText(message) })
    } else if (message.type === 'tool') {
      const id = message.tool_call_id ?? ''
      const output = message.text.replace(/^(?:Error: )?(.*)\n Please fix your mistakes\.$/s, '$1')
      calls.push({ id, name: message.name ?? '', input: inputs.get(id), output, status: readStatus(message) })
    }
  }
  return { messages, calls }
}

function readStatus({ status, text, additional_kwargs: { lc_source, lc_data } }: Message): ToolCall['status'] {
  if (lc_source === 'hitl_interrupt_decision' && lc_data?.decision === 'reject') return 'denied'
  return status === 'error' || text.startsWith('Failed to parse structured output') ? 'failed' : 'ok'
}

// An answer that violates its schema was paid for. If the error lacks that answer, its tokens are estimated.
function findRejectedAnswer(error: unknown): Reply | undefined {
  if (!(error instanceof Error)) return undefined
  if (!('aiMessage' in error)) return findRejectedAnswer(error.cause)
  return error.aiMessage ? readReply(error.aiMessage as Message) : { text: '' }
}

function readText({ text, content }: Message): string {
  const blocks = Array.isArray(content) ? (content as { type: string; text: string; phase?: string }[]) : []
  const answer = blocks.filter(block => block.phase !== 'commentary')
  return answer.length < blocks.length ? answer.map(block => (block.type === 'text' ? block.text : '')).join('') : text
}

function readReply(message: Message): Reply {
  const { tool_calls = [], invalid_tool_calls = [], usage_metadata: usage, response_metadata, additional_kwargs } = message
  // An agent stops at arguments that are not JSON.
  const hasFailed = tool_calls.length === 0 && invalid_tool_calls.length > 0
  const cacheWrite = usage?.input_token_details?.cache_creation
  return {
    id: response_metadata.id as string | undefined,
    text: readText(message),
    hasFailed,
    completed: additional_kwargs.tool_outputs?.flatMap(readHostedCall) ?? [],
    requested: (hasFailed ? invalid_tool_calls : tool_calls).map(({ id, name, args }) => ({ id, name, input: args })),
    usage: usage && { input: usage.input_tokens, output: usage.output_tokens, total: usage.total_tokens, cacheWrite },
  }
}

// A model accepts a limit only in its constructor.
function copyModel(model: Model, limit: number | undefined, isReflection: boolean, overrides?: object): Model {
  const own = { ...(model.fields ?? model.lc_kwargs) }
  const fields = isReflection ? copySettings(own) : own
  const limited = limit ? { ...lowerLimits(fields, limit), ...Object.fromEntries(outputLimits.map(name => [name, limit])) } : fields
  const copy = new model.constructor({ ...limited, ...overrides })
  if (model.defaultOptions) copy.defaultOptions = isReflection ? copyOptions(model.defaultOptions) : model.defaultOptions
  return copy
}

// The agent's state holds the original message, which must not keep the lessons.
function withContent(message: Message, content: Message['content']): Message {
  return content === message.content ? message : Reflect.construct(message.constructor, [{ ...message, content }])
}
