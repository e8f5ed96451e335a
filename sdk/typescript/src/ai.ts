import { type LanguageModelMiddleware, type ProviderMetadata, type ToolSet, dynamicTool, jsonSchema, wrapLanguageModel } from 'ai'
import type { Reservation } from './meter.js'
import { type MiddlewareOptions, type Run, RunTracker, type ToolCall } from './runs.js'

export type { MiddlewareOptions }

type Model = ReturnType<typeof wrapLanguageModel>
type Request = Parameters<Model['doGenerate']>[0]
type Prompt = Request['prompt']
type Response = Awaited<ReturnType<Model['doGenerate']>>
type StreamResponse = Awaited<ReturnType<Model['doStream']>>
type StreamPart = StreamResponse['stream'] extends ReadableStream<infer Part> ? Part : never

/** A model call in flight. Its request has the lessons and the budget's limit. */
interface ModelCall {
  run: Run
  request: Request
  reservation: Reservation
}

const charactersPerToken = 4
const maxBufferedParts = 100_000
const maxDepth = 12

/**
 * AI SDK middleware that records an agent's runs, adds the lessons about its tools to its instructions, and enforces a budget. One instance serves any number
 * of concurrent runs. The only error that it adds to a model call is BUDGET_EXCEEDED.
 */
export class HyperspaceMiddleware implements LanguageModelMiddleware, AsyncDisposable {
  readonly #runs: RunTracker

  constructor(options: MiddlewareOptions = {}) {
    this.#runs = new RunTracker(options)
  }

  /** Returns the model with this middleware. */
  wrap(model: Parameters<typeof wrapLanguageModel>[0]['model']): Model {
    if (typeof model === 'string') throw new TypeError(`Expected a model, but got its ID. Pass gateway('${model}').`)
    return wrapLanguageModel({ model, middleware: this })
  }

  /**
   * Returns the circle's tools. Paid tools are included only with a budget.
   * @param include The IDs (PEER/NAME) of further tools, such as a stranger's.
   */
  async tools(...include: string[]): Promise<ToolSet> {
    const tools: ToolSet = {}
    for (const tool of await this.#runs.listTools(include)) {
      tools[tool.name] = dynamicTool({
        description: tool.description,
        inputSchema: jsonSchema(tool.inputSchema as object),
        execute: (input, { abortSignal }) => this.#runs.callTool(tool, input as Record<string, unknown>, abortSignal),
      })
    }
    return tools
  }

  /**
   * Rates one of the last 1,000 runs, from 0 (failed) to 1 (succeeded).
   * @param run The result of `generateText` or `streamText`, or its `providerMetadata.hyperspace.runId`.
   */
  async reward(run: string | { providerMetadata: ProviderMetadata | undefined | PromiseLike<ProviderMetadata | undefined> }, reward: number): Promise<void> {
    this.#runs.reward(typeof run === 'string' ? run : (await run.providerMetadata)?.hyperspace?.runId, reward)
  }

  /** Waits until the ended runs are recorded and reflected on. */
  flush(): Promise<void> {
    return this.#runs.flush()
  }

  /** Records unfinished runs as aborted, and flushes. A program that ends normally does not need to call this method. */
  close(): Promise<void> {
    return this.#runs.close()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  // The AI SDK calls both hooks without `this`.
  readonly wrapGenerate = async ({ model, params }: { model: Model; params: Request }): Promise<Response> => {
    const call = await this.#reserve(await this.#begin(model, params), params)
    const response = await this.#send(call, request => model.doGenerate(request))
    this.#finish(call, Output.of(response))
    return withRunId(response, call.run)
  }

  readonly wrapStream = async ({ model, params }: { model: Model; params: Request }): Promise<StreamResponse> => {
    const call = await this.#reserve(await this.#begin(model, params), params)
    const response = await this.#send(call, request => model.doStream(request))
    const output = new Output()
    let isFinished = false
    const finish = () => {
      if (!isFinished) this.#finish(call, output)
      isFinished = true
    }
    // The buffer lets a run finish, with its real usage, if the reader leaves without canceling the stream.
    const { readable, writable } = new TransformStream<StreamPart, StreamPart>(
      {
        transform(part, controller) {
          output.add(part)
          if (part.type === 'finish') finish()
          controller.enqueue(part.type === 'finish' ? withRunId(part, call.run) : part)
        },
      },
      undefined,
      { highWaterMark: maxBufferedParts },
    )
    // The pipe passes an error on to the reader.
    response.stream.pipeTo(writable).then(finish, finish)
    return { ...response, stream: readable }
  }

  #begin(model: Model, { prompt, tools = [] }: Request): Promise<Run> {
    const userParts = prompt.flatMap(message => (message.role === 'user' ? message.content : []))
    return this.#runs.begin({
      model: model.modelId,
      task: userParts.flatMap(part => (part.type === 'text' ? part.text : [])).join('\n'),
      tools: tools.map(tool => tool.name),
      calls: readCalls(prompt),
      complete: (text, maxTokens) => this.#complete(model, text, maxTokens),
    })
  }

  async #complete(model: Model, text: string, maxOutputTokens: number): Promise<{ answer: string; tokens: number }> {
    const { meter } = this.#runs
    const request: Request = { prompt: [{ role: 'user', content: [{ type: 'text', text }] }], maxOutputTokens }
    const input = estimateInput(request)
    // The agent's own calls must not have to wait for a reflection.
    if (!meter.canAfford(2 * input, 2 * maxOutputTokens)) throw new Error('The rest of the budget is too small for a reflection. Set a larger budget.')
    const reservation = await meter.reserve(input, maxOutputTokens)
    try {
      const output = Output.of(await model.doGenerate(request))
      return { answer: output.text, tokens: this.#count(request, output) }
    } finally {
      meter.release(reservation)
    }
  }

  async #reserve(run: Run, params: Request): Promise<ModelCall> {
    const request = { ...params, prompt: withInstructions(params.prompt, run.instructions) }
    try {
      const reservation = await this.#runs.meter.reserve(estimateInput(request), request.maxOutputTokens, request.abortSignal)
      if (reservation.maxOutput) request.maxOutputTokens = reservation.maxOutput
      return { run, request, reservation }
    } catch (error) {
      this.#runs.end(run)
      throw error
    }
  }

  async #send<T>({ run, request, reservation }: ModelCall, send: (request: Request) => PromiseLike<T>): Promise<T> {
    try {
      return await send(request)
    } catch (error) {
      // A provider charges for the prompt of a canceled call.
      if (request.abortSignal?.aborted) this.#count(request, new Output())
      this.#runs.meter.release(reservation)
      const lastCall = run.turn.calls.at(-1)
      // The AI SDK retries above the middleware, and its retry continues the run.
      if (lastCall && (error as { isRetryable?: boolean } | undefined)?.isRetryable) this.#runs.suspend(run, lastCall.id)
      else this.#runs.end(run)
      throw error
    }
  }

  #finish({ run, request, reservation }: ModelCall, output: Output): void {
    this.#count(request, output)
    this.#runs.meter.release(reservation)
    if ((output.usage?.outputTokens.total ?? 0) >= (reservation.maxOutput ?? Infinity)) {
      this.#runs.warn("An answer reached the budget's limit of output tokens. Set maxOutputTokens, or a larger budget.")
    }
    if (!output.usage) this.#runs.end(run)
    else if (output.callId !== undefined) this.#runs.suspend(run, output.callId)
    else this.#runs.end(run, output.text)
  }

  #count(request: Request, { usage, length }: Output): number {
    if (usage && !usage.inputTokens.total && this.#runs.meter.usage) {
      this.#runs.warn("The model reports no usage, so its tokens are estimated. Set the provider's includeUsage option.")
    }
    const input = usage?.inputTokens.total || estimateInput(request)
    const output = usage?.outputTokens.total || Math.ceil(length / charactersPerToken)
    this.#runs.meter.add(input, output)
    return input + output
  }
}

/** The output of one model call. It has no usage if the call was aborted. */
class Output {
  text = ''
  length = 0
  callId: string | undefined
  usage: Response['usage'] | undefined

  static of({ content, usage }: Response): Output {
    const output = new Output()
    content.forEach(part => output.add(part))
    output.usage = usage
    return output
  }

  add(part: StreamPart | Response['content'][number]): void {
    if ('delta' in part) this.length += part.delta.length
    if ('text' in part) this.length += part.text.length
    if (part.type === 'text') this.text += part.text
    if (part.type === 'text-delta') this.text += part.delta
    if (part.type === 'tool-call' && !part.providerExecuted) this.callId = part.toolCallId
    if (part.type === 'finish') this.usage = part.usage
  }
}

function estimateInput({ prompt, tools }: Request): number {
  return Math.ceil(lengthOf([prompt, tools]) / charactersPerToken)
}

/** Returns the number of characters in the text of a request. The size of a file says little about its tokens. */
function lengthOf(value: unknown, depth = 0): number {
  if (typeof value !== 'object' || value === null) return String(value ?? '').length
  if (depth > maxDepth || ArrayBuffer.isView(value) || 'mediaType' in value) return 0
  return Object.entries(value).reduce((sum, [name, member]) => sum + name.length + lengthOf(member, depth + 1), 0)
}

function readCalls(prompt: Prompt): ToolCall[] {
  const inputs = new Map<string, unknown>()
  const calls: ToolCall[] = []
  for (const { content } of prompt.slice(prompt.map(message => message.role).lastIndexOf('user') + 1)) {
    for (const part of typeof content === 'string' ? [] : content) {
      if (part.type === 'tool-call') inputs.set(part.toolCallId, part.input)
      if (part.type !== 'tool-result') continue
      // A denial is a person's decision, not an error of the tool.
      const output = 'value' in part.output ? part.output.value : part.output
      calls.push({ id: part.toolCallId, name: part.toolName, input: inputs.get(part.toolCallId), output, ok: !part.output.type.startsWith('error') })
    }
  }
  return calls
}

// Some chat templates accept only one system message.
function withInstructions(prompt: Prompt, instructions: string | undefined): Prompt {
  if (!instructions) return prompt
  const [first, ...rest] = prompt
  if (first?.role === 'system') return [{ ...first, content: `${first.content}\n\n${instructions}` }, ...rest]
  return [{ role: 'system', content: instructions }, ...prompt]
}

function withRunId<T extends { providerMetadata?: ProviderMetadata }>(value: T, run: Run): T {
  return { ...value, providerMetadata: { ...value.providerMetadata, hyperspace: { runId: run.id } } }
}
