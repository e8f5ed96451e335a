// LangChain's types are declared by their shapes, so that the package needs no copy of LangChain.
import type { ToolCall } from './calls.js'
import { Middleware, forReflection } from './middleware.js'
import { type MiddlewareOptions, type Reply, type RunOptions, RunTracker, type Turn, readRunOptions } from './runs.js'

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
  additional_kwargs: { lc_source?: string; lc_data?: { decision?: string } }
  tool_calls?: { id: string; name: string; args: unknown }[]
  tool_call_id?: string
  name?: string
  status?: string
  usage_metadata?: { input_tokens: number; output_tokens: number; input_token_details?: { cache_creation?: number } }
}

interface Model extends Record<string, unknown> {
  constructor: new (fields: object) => Model
  lc_kwargs: Record<string, unknown>
  fields?: Record<string, unknown>
  _getModelInstance?(): Promise<Model>
  invoke(prompt: string, options: object): Promise<Message>
}

interface Request {
  model: Model
  modelSettings?: object
  systemMessage: { text: string; content: unknown; concat(text: string): unknown }
  messages: Message[]
  tools: { name?: string; description?: string; schema?: unknown }[]
  runtime: { signal?: AbortSignal; configurable?: { thread_id?: unknown; hyperspace?: RunOptions } }
}

// LangChain has no common name for a model's limit of output tokens.
const outputLimits = ['maxTokens', 'maxCompletionTokens', 'maxOutputTokens', 'numPredict']

/**
 * Middleware for LangChain's `createAgent` that records the agent's runs, adds its lessons to its instructions, and enforces a budget. A call passes its
 * `RunOptions` in `configurable.hyperspace`. The only error that it adds to a model call has BUDGET_EXCEEDED as its `cause`.
 */
export class HyperspaceMiddleware extends Middleware<AgentResult> {
  readonly name = 'HyperspaceMiddleware'

  constructor(options: MiddlewareOptions = {}) {
    super(new RunTracker(options, true))
  }

  // A wrapToolCall hook would make the exceptions of tools fatal, so the results are read from the messages.
  readonly wrapModelCall = async <Response>(input: object, handler: (request: never) => Response | Promise<Response>): Promise<Response> => {
    const request = input as Request
    const model = (await request.model._getModelInstance?.()) ?? request.model
    const content = [request.systemMessage.content, request.messages.map(message => [message.content, message.tool_calls])]
    const tools = request.tools.map(tool => [tool.name, tool.description])
    const limit = outputLimits.map(name => Number(model[name])).find(value => value > 0)
    const call = await this.runs.beginCall(readTurn(model, request), [content, tools], limit, request.runtime.signal)
    let response: Response
    try {
      response = await handler({
        ...request,
        // Text that is added to a list of blocks becomes a new block, so a cached block does not change.
        ...(call.instructions && { systemMessage: request.systemMessage.concat(`${request.systemMessage.text && '\n\n'}${call.instructions}`) }),
        ...(call.maxOutput && { model: copyModel(model, call.maxOutput, fields => fields) }),
      } as never)
    } catch (error) {
      call.fail()
      throw error
    }
    // A structured answer has further messages, and ends the run.
    const structured = response as { structuredResponse?: unknown; messages?: Message[] }
    const message = structured.messages?.[0] ?? (response as Message)
    message.response_metadata.hyperspace = call.info
    const reply = readReply(message)
    call.finish(structured.messages ? { text: JSON.stringify(structured.structuredResponse), usage: reply.usage } : reply)
    return response
  }

  readonly afterAgent = (state: { messages: object[] }): undefined => void this.runs.endAfter(readConversation(state.messages as Message[]))

  protected readRun(result: AgentResult): unknown {
    return result?.messages?.map(message => (message.response_metadata as Message['response_metadata'] | undefined)?.hyperspace).filter(Boolean).at(-1)
  }
}

function readTurn(model: Model, { messages, tools, modelSettings, runtime: { configurable } }: Request): Turn {
  return {
    model: String(model.model ?? model.modelName ?? model.constructor.name),
    ...readConversation(messages),
    tools: tools.flatMap(({ name, schema }) => (name ? { name, schema } : [])),
    user: readRunOptions(configurable?.hyperspace).user,
    conversation: configurable?.hyperspace?.conversation ?? configurable?.thread_id?.toString(),
    async complete(prompt, maxTokens) {
      // By default, a call inherits the callbacks and the signal of the run in whose context it starts, and its tokens would enter that run's stream.
      const options = { ...forReflection(modelSettings), callbacks: [], signal: new AbortController().signal }
      // Anthropic rejects a limit below the thinking budget.
      const thinking = (model.thinking as { budget_tokens?: number } | undefined)?.budget_tokens ?? 0
      return readReply(await copyModel(model, maxTokens + thinking, forReflection).invoke(prompt, options))
    },
  }
}

function readConversation(history: Message[]): Pick<Turn, 'messages' | 'calls'> {
  const messages: string[] = []
  const inputs = new Map<string, unknown>()
  let calls: ToolCall[] = []
  for (const message of history) {
    for (const call of message.tool_calls ?? []) inputs.set(call.id, call.args)
    if (message.type === 'human') {
      messages.push(message.text)
      calls = []
    } else if (message.type === 'tool') {
      const id = message.tool_call_id ?? ''
      const output = message.text.replace(/^(?:Error: )?(.*)\n Please fix your mistakes\.$/s, '$1')
      calls.push({ id, name: message.name ?? '', input: inputs.get(id), output, status: readStatus(message) })
    }
  }
  return { messages, calls }
}

function readStatus({ status, additional_kwargs: { lc_source, lc_data } }: Message): ToolCall['status'] {
  if (lc_source === 'hitl_interrupt_decision' && lc_data?.decision === 'reject') return 'denied'
  return status === 'error' ? 'failed' : 'ok'
}

function readReply({ text, tool_calls = [], usage_metadata: usage }: Message): Reply {
  return {
    text,
    requested: tool_calls.map(({ id, name, args }) => ({ id, name, input: args })),
    usage: usage && { input: usage.input_tokens, output: usage.output_tokens, cacheWrite: usage.input_token_details?.cache_creation },
  }
}

// A model accepts a limit only in its constructor.
function copyModel(model: Model, limit: number, filter: <T>(fields: T) => T): Model {
  const fields = filter({ ...(model.fields ?? model.lc_kwargs) })
  const copy = new model.constructor({ ...fields, ...Object.fromEntries(outputLimits.map(name => [name, limit])) })
  if (model.defaultOptions) copy.defaultOptions = filter(model.defaultOptions)
  return copy
}
