import { AsyncLocalStorage, hasAsyncContext } from '#node'

/** The caller of a running task or tool call. It is cleared when the handler returns, because the handler's timers can outlive it. */
interface Served {
  onBehalfOf?: string | null | undefined
}

// A program can load both the ESM and the CommonJS build, one for its worker and one for its middleware.
const storageKey = Symbol.for('hyperspace.onBehalfOf')
const shared = globalThis as { [storageKey]?: AsyncLocalStorage<Served> }

const methodsWithCaller = new Set([
  'agent.step',
  'learning.context',
  'learning.recall',
  'lessons.add',
  'lessons.get',
  'lessons.list',
  'lessons.poll',
  'playbook.show',
  'recursive.run',
  'tool.invoke',
])

/** Returns the caller for which the calling code works: that of its handler, or of the `task serve` command that started the program. */
export function findOnBehalfOf(): string | undefined {
  return shared[storageKey]?.getStore()?.onBehalfOf ?? (globalThis.process?.env?.HYPERSPACE_ON_BEHALF_OF || undefined)
}

/** Adds the current caller to a request that returns lessons or starts further work. */
export function withOnBehalfOf(method: string, params: object | undefined): object | undefined {
  const onBehalfOf = methodsWithCaller.has(method) && findOnBehalfOf()
  return onBehalfOf ? { onBehalfOf, ...params } : params
}

/** Runs a handler for the caller of its task or tool call. */
export async function runOnBehalfOf({ onBehalfOf }: Served, handler: () => unknown): Promise<unknown> {
  if (!hasAsyncContext) return handler()
  const served: Served = { onBehalfOf }
  try {
    return await (shared[storageKey] ??= new AsyncLocalStorage()).run(served, handler)
  } finally {
    served.onBehalfOf = undefined
  }
}
