// LangChain has no hook around the model calls of other middleware. All of its copies run a graph's steps in one global storage, which this module observes.

/** A callback handler for all model calls of one step. */
export interface StepHandler {
  /** Runs after the step. If it throws, the step fails and changes no state. */
  end(): void
}

type ReadChannel = (name: string) => unknown
type Variables = Record<string | symbol, unknown>

interface StepConfig {
  callbacks?: unknown
  configurable?: { __pregel_read?: ReadChannel }
}

interface Store {
  extra?: { [configKey]?: StepConfig }
  [variablesKey]?: Variables
}

interface Storage {
  getStore(): Store | undefined
  run(store: Store | undefined, ...call: unknown[]): unknown
}

const configKey = Symbol.for('lc:child_config')
const variablesKey = Symbol.for('lc:context_variables')
const observedStorages = new WeakSet<Storage>()

export function getStepConfig(): StepConfig {
  return getStorage()?.getStore()?.extra?.[configKey] ?? {}
}

export function getStepHandler(): unknown {
  return getStorage()?.getStore()?.[variablesKey]?.hyperspace
}

/** Runs work that does not belong to the current step. */
export function leaveStep<T>(work: () => Promise<T>): Promise<T> {
  return (getStorage()?.run(undefined, work) as Promise<T> | undefined) ?? work()
}

/** Gives every later step a handler, which can ask whether the step's graph has a channel. */
export function observeSteps(createHandler: (hasChannel: (name: string) => boolean) => StepHandler): void {
  const storage = getStorage()
  if (!storage || observedStorages.has(storage)) return
  observedStorages.add(storage)
  const run = storage.run.bind(storage)
  storage.run = (store, ...call) => {
    const read = store?.extra?.[configKey]?.configurable?.__pregel_read
    if (!read || read === store[variablesKey]?.hyperspaceStep) return run(store, ...call)
    const handler = createHandler(name => hasChannel(read, name))
    store[variablesKey] = addHook({ ...store[variablesKey], hyperspace: handler, hyperspaceStep: read })
    const result = run(store, ...call)
    return result instanceof Promise ? result.finally(() => handler.end()) : result
  }
}

/** Returns a state schema that adds a channel to a graph. Nothing writes to that channel, so no state or checkpoint has its name. */
export function declareChannel(name: string): object {
  // LangChain reads a field as a Zod schema, and LangGraph as a Standard Schema, which has no default if it rejects undefined.
  const field = {
    _zod: { def: { type: 'any' }, traits: new Set(['$ZodType']), optin: 'optional', optout: 'optional', run: (payload: unknown) => payload },
    '~standard': { version: 1, vendor: 'hyperspace', validate: () => ({ issues: [{ message: 'This field accepts no value.' }] }) },
    optional: (): object => field,
  }
  return { [Symbol.for('langgraph.state.state_schema')]: true, fields: { [name]: field } }
}

function getStorage(): Storage | undefined {
  return Object(globalThis)[Symbol.for('ls:tracing_async_local_storage')]
}

// The equivalent of registerConfigureHook, whose symbol is private. A hook also reaches a call that drops its step's callbacks, as the tool selector does.
function addHook(variables: Variables): Variables {
  const hook = { contextVar: 'hyperspace', inheritable: false }
  return new Proxy(variables, { get: (own, key) => (String(key) === 'Symbol(lc:configure_hooks)' ? [...((own[key] ?? []) as object[]), hook] : own[key]) })
}

function hasChannel(read: ReadChannel, name: string): boolean {
  try {
    read(name)
    return true
  } catch (error) {
    // LangGraph calls get() on a missing channel. Each JavaScript engine words that error differently.
    if (error instanceof TypeError && /\bget\b/.test(error.message) && error.message.includes('undefined')) return false
    throw error
  }
}
