// The types of the Claude Agent SDK are declared by their shapes, so that the package needs no copy of it.
import type { RequestedCall, ToolCall } from './calls.js'
import { Conversations, describeContent, formatTaskLessons } from './conversations.js'
import { Middleware } from './middleware.js'
import { type MiddlewareOptions as AllOptions, type Reply, type Run, type RunOptions, RunTracker, type Turn, readRunOptions } from './runs.js'
import { findRunningTask } from './running-task.js'

export type { RunFeedback, RunInfo, RunOptions } from './middleware.js'

/** Claude Code makes its own model calls, so limit it with its option `maxBudgetUsd`. */
export type MiddlewareOptions = Omit<AllOptions, 'budget' | 'maxTokens' | 'price' | 'sessionId'>

/** The message of the type "result" that ends a run. */
export interface AgentResult {
  readonly type: string
}

interface Block {
  type: string
  id: string
  name: string
  input: unknown
  text?: string
  tool_use_id: string
  content?: string | Block[]
  is_error?: boolean
}

interface Message {
  type: string
  subtype?: string
  model?: string
  tools?: string[]
  message?: { content: string | Block[] }
  result?: string
  structured_output?: unknown
  is_error?: boolean
  permission_denials?: { tool_use_id: string }[]
  usage?: { input_tokens: number; output_tokens: number; cache_read_input_tokens?: number; cache_creation_input_tokens?: number }
  hyperspace?: unknown
}

interface Query extends AsyncGenerator<Message, void> {
  mcpServerStatus(): Promise<{ name: string; tools?: { name: string }[] }[]>
}

interface Options extends Record<string, unknown> {
  model?: string
  systemPrompt?: string | string[] | { append?: string; prompt?: string | string[] }
  tools?: unknown
  allowedTools?: string[]
  hooks?: Record<string, unknown[]>
  canUseTool?(name: string, input: unknown, context: { toolUseID: string }): Promise<{ behavior: string; message?: string } | null>
}

interface UserMessage {
  message: { content: string | object[] }
}

type Prompt = string | AsyncIterable<UserMessage>

type StartQuery = (params: { prompt: Prompt; options?: Options }) => Query

// The options that find the program and its credentials. The others belong to the agent's task or session.
const reflectionOptions = 'model env cwd executable executableArgs pathToClaudeCodeExecutable spawnClaudeCodeProcess settings settingSources'.split(' ')

/** Middleware for the Claude Agent SDK that records an agent's runs, and adds its lessons to each prompt with a hook. */
export class HyperspaceMiddleware extends Middleware<AgentResult> {
  constructor(options: MiddlewareOptions = {}) {
    const { budget, maxTokens, sessionId } = options as AllOptions
    if ((budget ?? maxTokens ?? sessionId) !== undefined) throw new TypeError("Claude Code's model calls cannot be limited from outside. Set its maxBudgetUsd.")
    super(new RunTracker(options, true))
  }

  /** Returns the function `query` with this middleware. A call passes its `RunOptions` in `hyperspace`, beside `prompt`. */
  wrap<Params extends { prompt: unknown }, Result>(query: (params: Params) => Result): (params: Params & { hyperspace?: RunOptions }) => Result {
    return ({ hyperspace, ...params }) => new Session(this.runs, query as unknown as StartQuery, params as never, readRunOptions(hyperspace)).query as Result
  }

  protected readRuns(result: AgentResult): unknown[] {
    return [(result as Message | undefined)?.hyperspace]
  }
}

// The text of a preset is not available.
function readSystemPrompt({ systemPrompt = '' }: Options): string {
  const text = typeof systemPrompt === 'string' || Array.isArray(systemPrompt) ? systemPrompt : (systemPrompt.prompt ?? systemPrompt.append)
  return [text].flat().join('\n\n')
}

// For a caller outside the circle, the hook still delivers the peer's own lessons.
function listCallersLessons(): string[] {
  const { lessons, caller } = findRunningTask()?.assigned ?? {}
  return (lessons ?? []).filter(lesson => caller && (caller.relation !== 'outside' || lesson.startsWith('(from the caller)')))
}

/** Follows one query, which has a run for each prompt. */
class Session {
  readonly query: Query
  readonly #runs: RunTracker
  readonly #start: StartQuery
  readonly #options: Options
  readonly #runOptions: RunOptions
  readonly #messages: Turn['messages'] = []
  readonly #requested = new Map<string, RequestedCall>()
  readonly #denials = new Map<string, string | undefined>()
  // The text that precedes the first prompt of a worker's task.
  #taskLessons = ''
  #init: Message | undefined
  #run: Run | undefined

  constructor(runs: RunTracker, start: StartQuery, params: Parameters<StartQuery>[0], runOptions: RunOptions) {
    const { hooks, canUseTool } = (this.#options = params.options ?? {})
    this.#runs = runs
    this.#start = start
    this.#runOptions = runOptions
    const onPrompt = { hooks: [(input: { prompt: string; session_id: string }) => this.#begin(input.prompt, input.session_id)] }
    const onSubagent = { hooks: [async () => this.#addLessons('SubagentStart')] }
    const added = { UserPromptSubmit: [...(hooks?.UserPromptSubmit ?? []), onPrompt], SubagentStart: [...(hooks?.SubagentStart ?? []), onSubagent] }
    const options: Options = { ...this.#options, hooks: { ...hooks, ...added } }
    if (canUseTool) {
      options.canUseTool = async (name, input, context) => {
        const decision = await canUseTool(name, input, context)
        if (decision?.behavior === 'deny') this.#denials.set(context.toolUseID, decision.message)
        return decision
      }
    }
    const lessons = runOptions.lessons === false ? [] : listCallersLessons()
    const inner = start({ ...params, prompt: lessons.length > 0 ? this.#withTaskLessons(params.prompt, lessons) : params.prompt, options })
    const messages = this.#follow(inner)
    this.query = new Proxy(inner, {
      get(target, name) {
        const owner = ['next', 'return', 'throw', Symbol.asyncIterator].includes(name) ? messages : target
        const member = Reflect.get(owner, name)
        return typeof member === 'function' ? member.bind(owner) : member
      },
    })
  }

  // Claude Code sends a hook's context as a system message, which a caller must not write. It expands commands and @paths only in a prompt's last block.
  async *#withTaskLessons(prompt: Prompt, lessons: string[]): AsyncGenerator<UserMessage> {
    let isFirst = true
    for await (const input of typeof prompt === 'string' ? [{ type: 'user', message: { role: 'user', content: prompt }, parent_tool_use_id: null }] : prompt) {
      const { content } = input.message
      const text = isFirst ? formatTaskLessons(lessons, `${readSystemPrompt(this.#options)}\n${describeContent(content)}`) : ''
      isFirst = false
      this.#taskLessons ||= text
      const blocks = typeof content === 'string' ? [{ type: 'text', text: content }] : content
      yield text ? { ...input, message: { ...input.message, content: [{ type: 'text', text }, ...blocks] } } : input
    }
  }

  async #begin(prompt: string, sessionId: string): Promise<object> {
    this.#messages.push({ role: 'user', text: this.#taskLessons ? prompt.replace(`${this.#taskLessons}\n`, '') : prompt })
    // A prompt that arrives during a run joins that run.
    if (this.#run) {
      this.#run.turn.messages = [...this.#messages]
      this.#run.conversation = new Conversations().find(this.#run.turn)
      return {}
    }
    this.#run = await this.#runs.begin({
      model: this.#options.model ?? 'claude',
      system: readSystemPrompt(this.#options),
      messages: [...this.#messages],
      tools: (this.#init?.tools ?? (await this.#findTools())).map(name => ({ name })),
      calls: [],
      ...this.#runOptions,
      storedIn: sessionId,
      addsTaskLessons: true,
      complete: (text, maxTokens) => this.#complete(text, maxTokens),
    })
    return this.#addLessons('UserPromptSubmit')
  }

  #addLessons(hookEventName: string): object {
    const additionalContext = [this.#run?.instructions, ...(this.#run?.matches?.values() ?? [])].filter(Boolean).join('\n\n')
    return additionalContext ? { hookSpecificOutput: { hookEventName, additionalContext } } : {}
  }

  // Claude Code lists its tools only after the first prompt's hooks.
  async #findTools(): Promise<string[]> {
    const { tools, allowedTools = [] } = this.#options
    const servers = await this.query.mcpServerStatus()
    const served = servers.flatMap(server => (server.tools ?? []).map(tool => `mcp__${server.name}__${tool.name}`.replace(/[^\w-]/g, '_')))
    return [...new Set([...served, ...(Array.isArray(tools) ? tools : []), ...allowedTools.map(rule => rule.replace(/\(.*/s, ''))])]
  }

  async *#follow(messages: Query): AsyncGenerator<Message, void> {
    try {
      for await (const message of messages) {
        if (message.type === 'system' && message.subtype === 'init') this.#init = message
        if (Array.isArray(message.message?.content)) message.message.content.forEach(block => this.#read(block))
        if (message.type === 'result' && message.usage?.output_tokens && this.#messages.length === 0) {
          this.#runs.warn('Claude Code ran no hook, so the run has no lessons and is not recorded. Do not use its bare mode.')
        }
        if (message.type === 'result' && this.#run) {
          message.hyperspace = this.#runs.describeRun(this.#run)
          this.#end(this.#run, message)
        }
        yield message
      }
    } finally {
      if (this.#run) this.#end(this.#run, undefined)
    }
  }

  #read({ type, id, name, input, tool_use_id: callId, content = '', is_error }: Block): void {
    if (type === 'tool_use') this.#requested.set(id, { id, name, input })
    const call = this.#requested.get(callId)
    if (type !== 'tool_result' || !call) return
    const output = typeof content === 'string' ? content : content.map(block => block.text ?? '').join('\n')
    const status: ToolCall['status'] = is_error ? 'failed' : 'ok'
    this.#run?.calls.push(this.#denials.has(callId) ? { ...call, output: this.#denials.get(callId), status: 'denied' } : { ...call, output, status })
  }

  #end(run: Run, result: Message | undefined): void {
    // A call that a permission rule blocked is neither a tool's error nor a person's feedback.
    const blocked = new Set(result?.permission_denials?.map(denial => denial.tool_use_id))
    run.calls = run.calls.filter(call => call.status === 'denied' || !blocked.has(call.id))
    if (this.#init?.tools) run.turn.tools = this.#init.tools.map(name => ({ name }))
    const answer = result?.structured_output === undefined ? result?.result : JSON.stringify(result.structured_output)
    if (answer) this.#messages.push({ role: 'assistant', text: answer })
    run.hasFailed = result?.is_error === true
    this.#runs.end(run, result?.is_error ? undefined : answer)
    this.#run = undefined
    this.#requested.clear()
    this.#denials.clear()
  }

  async #complete(prompt: string, maxTokens: number): Promise<Reply> {
    const inherited = Object.fromEntries(Object.entries(this.#options).filter(([name]) => reflectionOptions.includes(name)))
    const env = { ...((inherited.env as object | undefined) ?? globalThis.process?.env), CLAUDE_CODE_MAX_OUTPUT_TOKENS: String(maxTokens) }
    const options = { ...inherited, env, tools: [], strictMcpConfig: true, maxTurns: 1, persistSession: false, verbatimPrompts: true }
    for await (const { type, is_error, result = '', usage } of this.#start({ prompt, options })) {
      if (type === 'result' && is_error) throw new Error(`Claude Code failed: ${result}`)
      const input = usage && usage.input_tokens + (usage.cache_read_input_tokens ?? 0) + (usage.cache_creation_input_tokens ?? 0)
      if (type === 'result') return { text: result, usage: { input, output: usage?.output_tokens } }
    }
    throw new Error('Claude Code ended without an answer.')
  }
}
