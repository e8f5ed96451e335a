import { folderOf } from '#node'
import {
  type Api,
  type BudgetTerms,
  type CallOptions,
  type Discovery,
  type Feedback,
  type GossipMessage,
  type Hit,
  type JudgedResult,
  type MatrixFeedbackParams,
  type MatrixSearchParams,
  type Method,
  type MicropaymentsChannelOpenParams,
  type Session,
  type StateBeginParams,
  type RecursiveRunParams,
  type StateCancelParams,
  type StateEndParams,
  type StateGetParams,
  type StateResumeParams,
  type StreamResult,
  type Tool,
  type ToolDiscoverParams,
  type ToolInvokeParams,
  type ToolResult,
  type ToolStreamParams,
  type ToolTokens,
  methods,
} from './api.js'
import { Connection, newCallKey } from './connection.js'
import { HyperspaceError, readToolError, toolFailed } from './errors.js'
import { type OfferOptions, type ToolFunction, toolService } from './offers.js'
import { type ClientOptions, MicropaymentsClient, type PaymentChannel, channelOf } from './payments.js'
import { withOnBehalfOf } from './on-behalf-of.js'
import { findRunningTask } from './running-task.js'
import { type Offer, Server, type Service } from './serving.js'
import { type LiveSession, Sessions } from './sessions.js'
import { type FilesApi, StoredFile, upload } from './stored-files.js'
import { type RecursiveApi, taskService } from './tasks.js'
import { type PeerOptions, withEnvironment } from './transport.js'

type Named<Path extends string, Node = Api> = Path extends `${infer Head}.${infer Rest}`
  ? Head extends keyof Node
    ? Named<Rest, Node[Head]>
    : never
  : Path extends keyof Node
    ? Node[Path]
    : never

/** The parameter type of an API method. */
export type ParamsOf<M extends Method> = Named<M> extends (params: infer P, ...more: never[]) => unknown ? P : never

/** The result type of an API method. */
export type ResultOf<M extends Method> = Named<M> extends (...args: never[]) => Promise<infer R> ? R : never

/** Options for a client. */
export interface HyperspaceOptions extends PeerOptions {
  /** The budget of the default session, which `tool.call` charges. Default: 1 USDC. */
  budget?: number | string | BudgetTerms
}

/** Options for `tool.call`, such as `maxPrice` and an abort signal. */
export type ToolCallOptions = Partial<Omit<ToolInvokeParams, 'toolId' | 'params'>> & CallOptions

/** Session methods. A session groups an agent's calls under one budget. */
export interface StateApi extends Omit<Api['state'], 'begin' | 'cancel' | 'end' | 'get' | 'resume'> {
  /** Starts a session with a budget. The returned trace and budget stay up to date. `await using` ends the session. */
  begin(params: StateBeginParams, options?: CallOptions): Promise<LiveSession>
  /** Ends a session, and cancels its tasks and waiting calls. Work that has started stays paid. This method is idempotent. */
  cancel(session: string | StateCancelParams, options?: CallOptions): Promise<LiveSession>
  /** Ends a session. Its tasks and running calls continue, and the result counts them. This method is idempotent. */
  end(sessionId: string, more?: Omit<StateEndParams, 'sessionId'>, options?: CallOptions): Promise<LiveSession>
  end(params: StateEndParams, options?: CallOptions): Promise<LiveSession>
  /** Returns a session and its trace. With `from`, the result is a snapshot that later calls do not update. */
  get(sessionId: string | StateGetParams, options?: CallOptions): Promise<LiveSession>
  /** Reopens a session, sets its total budget, and resumes its failed and canceled tasks. It returns before they finish. */
  resume(session: string | StateResumeParams, options?: CallOptions): Promise<LiveSession>
}

/** Methods to discover, call and offer tools. */
export interface ToolApi extends Omit<Api['tool'], 'discover' | 'stream'> {
  /** Finds tools in the local registry, then the DHT, then gossip. */
  discover(params?: ToolDiscoverParams & { explain?: false | null }, options?: CallOptions): Promise<Tool[]>
  /** Finds tools, and explains an empty result. */
  discover(params: ToolDiscoverParams & { explain: true }, options?: CallOptions): Promise<Discovery>
  /**
   * Calls a tool and charges the client's default session, unless `sessionId` is set. Throws TOOL_FAILED if the tool fails.
   * @param tool A discovered tool, a tool ID, or the name of a tool of this peer, a circle member or a trusted peer.
   */
  call(tool: string | { id: string }, params?: Record<string, unknown>, options?: ToolCallOptions): Promise<ToolResult>
  /** Offers a function as a tool until the returned offer or the client is closed. */
  offer<Params = any>(run: ToolFunction<Params>, options: OfferOptions): Promise<Offer>
  /** Calls a streaming tool and pays per token. Payment stops when the caller stops reading. The generator returns the final result. */
  stream(params: ToolStreamParams, options?: CallOptions): AsyncGenerator<string, StreamResult>
}

/** Methods to search all capabilities known to the peer. */
export interface MatrixApi extends Omit<Api['matrix'], 'search' | 'feedback'> {
  /** Finds the tools, skills and agents that match a task. */
  search(query: string | MatrixSearchParams, more?: Omit<MatrixSearchParams, 'query'>, options?: CallOptions): Promise<Hit[]>
  /** Rates a search result: 1 for useful, -1 for not useful. If the search returned too few results, nothing is recorded and `outcomes` is 0. */
  feedback(result: JudgedResult | undefined, vote: 1 | -1, options?: CallOptions): Promise<Feedback>
  feedback(params: MatrixFeedbackParams): Promise<Feedback>
}

/** Methods to publish and subscribe to gossip topics. */
export interface GossipApi extends Pick<Api['gossip'], 'publish'> {
  /** Yields a topic's messages as they arrive. Exiting the loop unsubscribes. */
  subscribe(topic: string, options?: CallOptions): AsyncGenerator<GossipMessage, void>
}

/** Methods to pay other peers and HTTP servers. */
export interface MicropaymentsApi extends Omit<Api['micropayments'], 'channel'> {
  /** An HTTP client that pays when a server requires payment (402). */
  Client: new (options?: ClientOptions) => MicropaymentsClient
  channel: Omit<Api['micropayments']['channel'], 'open'> & {
    /** Opens a payment channel to a payee. */
    open(params: MicropaymentsChannelOpenParams, options?: CallOptions): Promise<PaymentChannel>
  }
}

// The methods that add a step to the session's trace.
const traced = new Set<Method>(['tool.invoke', 'micropayments.fetch', 'bridge.settleMPP', 'micropayments.channel.pay', 'recursive.run'])

/** A client for a Hyperspace peer on this machine, or at HYPERSPACE_URL. */
export class Hyperspace implements AsyncDisposable {
  readonly agent: Api['agent']
  readonly bridge: Api['bridge']
  readonly circle: Api['circle']
  readonly files: FilesApi
  readonly gossip: GossipApi
  readonly guard: Api['guard']
  readonly learning: Api['learning']
  readonly ledger: Api['ledger']
  readonly lessons: Api['lessons']
  readonly matrix: MatrixApi
  readonly memory: Api['memory']
  readonly micropayments: MicropaymentsApi
  readonly models: Api['models']
  readonly node: Api['node']
  readonly playbook: Api['playbook']
  readonly recursive: RecursiveApi
  readonly reputation: Api['reputation']
  readonly runs: Api['runs']
  readonly selfImproving: Api['selfImproving']
  readonly shared: Api['shared']
  readonly skills: Api['skills']
  readonly state: StateApi
  readonly token: Api['token']
  readonly tool: ToolApi
  readonly trust: Api['trust']
  readonly wallet: Api['wallet']
  readonly #options: HyperspaceOptions
  readonly #connection: Connection
  readonly #sessions: Sessions
  readonly #offers = new Set<Offer>()
  #defaultSession: Promise<Session> | undefined
  // Cloudflare Workers generate no random values while a module loads.
  #sessionKey: string | undefined

  /** Creates a client. The connection is opened on the first call. */
  constructor(options: HyperspaceOptions = {}) {
    this.#options = withEnvironment(options)
    this.#connection = new Connection(this.#options)
    this.#sessions = new Sessions(this.#connection)
    const api = this.#methods()
    this.agent = api.agent
    this.bridge = api.bridge
    this.circle = api.circle
    this.guard = api.guard
    this.learning = api.learning
    this.ledger = api.ledger
    this.lessons = api.lessons
    this.memory = api.memory
    this.models = api.models
    this.node = api.node
    this.playbook = api.playbook
    this.runs = api.runs
    this.token = api.token
    this.reputation = api.reputation
    this.selfImproving = api.selfImproving
    this.shared = api.shared
    this.skills = api.skills
    this.trust = api.trust
    this.wallet = api.wallet
    this.files = {
      upload: (source, options) => upload(this.#connection, source, options),
      open: reference => new StoredFile(this.#connection, reference),
    }
    this.gossip = { publish: api.gossip.publish, subscribe: (topic, options) => this.#subscribe(topic, options) }
    this.matrix = { ...api.matrix, ...this.#matrix() }
    this.recursive = {
      ...api.recursive,
      serve: (taskType, work, options) => this.#serve(taskService(this.#connection, taskType, work, options), options),
    }
    this.state = { ...api.state, ...this.#state() }
    this.tool = {
      ...api.tool,
      discover: api.tool.discover as ToolApi['discover'],
      stream: (params, options) => this.#stream(params, options),
      call: (tool, params, options) => this.#callTool(tool, params, options),
      offer: async (run, options) => this.#serve(toolService(run, options), options),
    }
    const hyperspace = this
    this.micropayments = {
      ...api.micropayments,
      Client: class extends MicropaymentsClient {
        constructor(options?: ClientOptions) {
          super(hyperspace, options)
        }
      },
      channel: { ...api.micropayments.channel, open: async (params, options) => channelOf(this, await api.micropayments.channel.open(params, options)) },
    }
  }

  /** Calls an API method by name. */
  call<M extends Method>(method: M, params?: ParamsOf<M>, options?: CallOptions): Promise<ResultOf<M>> {
    const named = /^(tool\.invoke|recursive\.(run|resume))$/.test(method) ? this.#nameHandler(params as object | undefined) : params
    const args = method === 'tool.invoke' ? { folder: folderOf(this.#options), ...(named as object | undefined) } : named
    const sent = withOnBehalfOf(method, args as object | undefined)
    const call = () => this.#connection.call(method, sent, options) as Promise<ResultOf<M>>
    return traced.has(method) ? this.#sessions.during((params as { sessionId: string }).sessionId, call) : call()
  }

  /** Closes the offers and workers, ends the default session, closes idle connections, and stops the peer if this client started it. */
  async close(): Promise<void> {
    await Promise.all([...this.#offers].map(offer => offer.close()))
    const session = this.#defaultSession
    this.#defaultSession = undefined
    this.#sessionKey = undefined
    try {
      if (session) await this.#endDefaultSession((await session).id)
    } finally {
      await this.#connection.close()
    }
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  /** Builds the nested namespace objects from the dotted method names. */
  #methods(): Api {
    const api: Record<string, unknown> = {}
    for (const method of Object.keys(methods) as Method[]) {
      const path = method.split('.')
      const name = path.pop()!
      const group = path.reduce((node, part) => (node[part] ??= {}) as Record<string, unknown>, api)
      group[name] = (params?: never, options?: CallOptions) => this.call(method, params, options)
    }
    return api as unknown as Api
  }

  #state(): Pick<StateApi, 'begin' | 'cancel' | 'end' | 'get' | 'resume'> {
    const track = async (method: 'state.begin' | 'state.cancel' | 'state.end' | 'state.get' | 'state.resume', params: object, options?: CallOptions) => {
      const session = (await this.#connection.call(method, params, options)) as Session
      return (params as StateGetParams | undefined)?.from ? this.#sessions.disposable(session) : this.#sessions.hold(session)
    }
    return {
      begin: (params, options) => track('state.begin', params, options),
      end: (session: string | StateEndParams, more?: object, options?: CallOptions) =>
        typeof session === 'string' ? track('state.end', { sessionId: session, ...more }, options) : track('state.end', session, more),
      cancel: (session, options) => track('state.cancel', typeof session === 'string' ? { sessionId: session } : session, options),
      resume: (session, options) => track('state.resume', typeof session === 'string' ? { sessionId: session } : session, options),
      get: (session, options) => track('state.get', typeof session === 'string' ? { sessionId: session } : session, options),
    }
  }

  #matrix(): Pick<MatrixApi, 'search' | 'feedback'> {
    return {
      search: (query, more, options) => this.call('matrix.search', typeof query === 'string' ? { query, ...more } : { ...query, ...more }, options),
      feedback: async (...args: [(JudgedResult | MatrixFeedbackParams)?, (1 | -1)?, CallOptions?]) => {
        const [result, vote, options] = args
        if (args.length === 1) return this.call('matrix.feedback', result as MatrixFeedbackParams)
        if (!result) return { outcomes: 0, audience: 'private', countsPublished: false }
        return this.call('matrix.feedback', { result: result as JudgedResult, vote: vote! }, options)
      },
    }
  }

  async #callTool(tool: string | { id: string }, params?: Record<string, unknown>, { signal, connectTimeoutMs, ...more }: ToolCallOptions = {}): Promise<ToolResult> {
    const options = { signal, connectTimeoutMs } as CallOptions
    const given = typeof tool === 'string' ? tool : tool?.id
    if (!given) throw new HyperspaceError('INVALID_PARAMS', 'The tool is undefined. Check that the search returned a result.', { method: 'tool.invoke' })
    const toolId = given.includes('/') ? given : await this.#findTool(given, options)
    const sessionId = more.sessionId ?? (await (this.#defaultSession ??= this.#beginDefaultSession())).id
    const invoke = { ...more, toolId, params, sessionId, idempotencyKey: more.idempotencyKey ?? newCallKey() }
    const result = await this.call('tool.invoke', invoke, options).catch(async (error: unknown) => {
      if (more.sessionId || !isSessionNotFound(error)) throw error
      // The peer deletes idle sessions. Both requests keep their keys, so a false error neither renews the budget nor pays twice.
      await (this.#defaultSession = this.#beginDefaultSession())
      return this.call('tool.invoke', invoke, options)
    })
    if (!result.ok) throw toolFailed(readToolError(result), 'tool.invoke', result)
    return result
  }

  // Any stranger can register any name, so a name never selects a stranger's tool.
  async #findTool(name: string, options?: CallOptions): Promise<string> {
    const found = (await this.tool.discover({ query: name, minScore: 0, limit: 100 }, options)).find(tool => tool.name === name && tool.trust !== 'stranger')
    if (found) return found.id
    throw new HyperspaceError('TOOL_NOT_FOUND', `No trusted peer offers a tool named '${name}'. Pass a tool or an ID from tool.discover.`)
  }

  async #beginDefaultSession(): Promise<Session> {
    try {
      return await this.call('state.begin', { budget: this.#options.budget ?? 1, idempotencyKey: (this.#sessionKey ??= crypto.randomUUID()) })
    } catch (error) {
      this.#defaultSession = undefined
      throw error
    }
  }

  async #endDefaultSession(sessionId: string): Promise<void> {
    try {
      await this.call('state.end', { sessionId, from: -1 }, { connectTimeoutMs: 500 })
    } catch (error) {
      // The peer deletes an idle session by itself.
      if (!['SESSION_NOT_FOUND', 'NO_PEER', 'CONNECTION_LOST'].includes(Object(error).code)) throw error
    }
  }

  async *#stream(params: ToolStreamParams, options?: CallOptions): AsyncGenerator<string, StreamResult> {
    const stream = this.#connection.stream('tool.stream', this.#nameHandler(params), options)
    let result: StreamResult | undefined
    try {
      for (let next = await stream.next(); ; next = await stream.next()) {
        if (next.done) {
          result = next.value as StreamResult
          break
        }
        yield* (next.value as ToolTokens).texts
      }
    } finally {
      await this.#sessions.during(params.sessionId, () => stream.return(undefined))
    }
    if (!result.ok) throw toolFailed(result.error ?? 'The stream ended unexpectedly.', 'tool.stream', result)
    return result
  }

  async *#subscribe(topic: string, options?: CallOptions): AsyncGenerator<GossipMessage, void> {
    yield* this.#connection.stream('gossip.subscribe', { topic }, options) as AsyncGenerator<GossipMessage, void>
  }

  /** Ties a handler's task or tool call to the handler's own task, so that both are canceled together. */
  #nameHandler(params: Partial<RecursiveRunParams> = {}): object {
    const task = findRunningTask()
    if (task?.connection !== this.#connection || params.handlerSessionId) return params
    // A task that the handler does not await can outlive it, so the handler's session does not pay for that task.
    const isFree = 'task' in params && params.wait === false && params.sessionId == null && params.budget == null
    return { ...params, handlerSessionId: task.assigned.sessionId, ...(isFree && { budget: 0 }) }
  }

  async #serve(service: Service, { signal }: CallOptions = {}): Promise<Offer> {
    signal?.throwIfAborted()
    const earlier = [...this.#offers]
    const close = () => void server.close()
    const server: Server = new Server(this.#connection, service, () => {
      signal?.removeEventListener('abort', close)
      this.#offers.delete(server)
    })
    signal?.addEventListener('abort', close)
    this.#offers.add(server)
    await server.started
    // The running work of a replaced handler finishes in the background.
    for (const offer of earlier) if (offer.id === server.id) void offer.close({ timeoutMs: Infinity })
    return server
  }
}

function isSessionNotFound(error: unknown): boolean {
  return error instanceof HyperspaceError && error.code === 'SESSION_NOT_FOUND'
}
