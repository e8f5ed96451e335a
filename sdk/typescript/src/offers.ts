import type { AssignedCall, CallOptions, ToolServeParams } from './api.js'
import { HyperspaceError } from './errors.js'
import type { Service } from './serving.js'

/**
 * A function that implements a tool. Returns a string, a file (`File`, `Blob`, bytes or a stream), a `URL`, or JSON data, which can contain files.
 * If the function throws, the caller is refunded. A stranger receives only a `TaskError`. `signal` is aborted when the peer stops waiting.
 */
export type ToolFunction<Params> = (params: Params, call: { signal: AbortSignal }) => unknown

/** Options for `tool.offer`. `name` defaults to the function's name, and `inputSchema` to any object. Aborting `signal` closes the offer. */
export type OfferOptions = Pick<ToolServeParams, 'description'> & Partial<Omit<ToolServeParams, 'resumes' | 'running'>> & Pick<CallOptions, 'signal'>

/** Returns the service that runs a function for each call. */
export function toolService<Params>(run: ToolFunction<Params>, options: OfferOptions): Service {
  const name = typeof run === 'function' && (options?.name ?? run.name)
  if (!name) throw new HyperspaceError('INVALID_PARAMS', "Pass a function and its options, as in tool.offer(add, { name: 'add', description: '…' }).")
  return {
    method: 'tool.serve',
    params: { inputSchema: { type: 'object' }, ...options, name, signal: undefined },
    label: `Tool ${name}`,
    run: (call: AssignedCall, signal) => run(call.params as Params, { signal }),
  }
}
