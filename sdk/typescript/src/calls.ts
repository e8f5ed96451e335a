import { newCallKey } from './connection.js'
import { remember } from './conversations.js'

/** A tool call that a model requested. */
export interface RequestedCall {
  id: string
  name: string
  input: unknown
}

/** A completed tool call. */
export interface ToolCall extends RequestedCall {
  /** The result, the error of a failed call, or a person's reason for a denial. */
  output: unknown
  /** An approved call is a hosted one that has yet to run. */
  status: 'ok' | 'failed' | 'denied' | 'approved'
  /** How to reveal the true result, if the framework may have hidden it. */
  remedy?: string | undefined
}

/** The execution of a wrapped tool. An MCP server does not receive the call's ID. */
export interface Execution {
  id: string | undefined
  name: string
  input: unknown
}

/** A call to a tool of the network, with its idempotency key. */
interface KeyedCall extends Execution {
  key: string
  /** The number of earlier keys. */
  index: number
}

interface Entry extends Execution {
  outcome?: Pick<ToolCall, 'output' | 'status'>
}

const maxEntries = 1000
const maxKeys = 10_000
const minUniqueIdLength = 16

/** Holds the true results of wrapped tools until their runs read them. */
export class CallLog {
  readonly #entries = new Set<Entry>()

  /** Runs a tool, and returns or throws what it does. The result of a tool that streams is its last value. */
  observe<T>(execution: Execution, execute: () => T, isFailure?: (output: unknown) => boolean): T {
    const entry: Entry = { ...execution }
    this.#add(entry)
    const succeed = (output: unknown) => {
      entry.outcome = { output, status: Object(output).isError === true || isFailure?.(output) ? 'failed' : 'ok' }
      return output
    }
    const fail = (error: unknown): never => {
      entry.outcome = { output: error instanceof Error ? error.message : error, status: 'failed' }
      throw error
    }
    async function* follow(values: AsyncIterable<unknown>) {
      let last
      try {
        for await (last of values) yield last
      } catch (error) {
        fail(error)
      } finally {
        if (!entry.outcome) succeed(last)
      }
    }
    try {
      const result = execute()
      const isStream = Symbol.asyncIterator in Object(result)
      return (isStream ? follow(result as AsyncIterable<unknown>) : Promise.resolve(result).then(succeed, fail)) as T
    } catch (error) {
      return fail(error)
    }
  }

  /** Marks a call as failed, and drops its result if it has one. */
  reject(call: RequestedCall, reason: string): void {
    this.take(call)
    this.#add({ ...call, outcome: { output: reason, status: 'failed' } })
  }

  isRunning(call: RequestedCall): boolean {
    return [...this.#entries].some(entry => !entry.outcome && matches(entry, call))
  }

  isCompleted(call: RequestedCall): boolean {
    return [...this.#entries].some(entry => entry.outcome && matches(entry, call))
  }

  /** Removes and returns the calls that a call's code made. Their IDs begin with its ID. */
  takeNested(parent: RequestedCall): ToolCall[] {
    const nested = [...this.#entries].filter(entry => entry.id?.startsWith(`${parent.id}:`))
    return nested.flatMap(entry => this.take(entry as RequestedCall) ?? [])
  }

  /** Removes and returns the true result of a call, if a wrapped tool has completed it. */
  take(call: RequestedCall): ToolCall | undefined {
    const entry = [...this.#entries].find(entry => entry.outcome && matches(entry, call))
    if (!entry) return undefined
    this.#entries.delete(entry)
    return { id: call.id, name: call.name, input: call.input, ...entry.outcome! }
  }

  #add(entry: Entry): void {
    if (this.#entries.size >= maxEntries) this.#entries.delete(this.#entries.values().next().value!)
    this.#entries.add(entry)
  }
}

/** Links the idempotency keys of calls to their runs, so that an erasure finds the stored results. */
export class CallKeys {
  /** The number of keys so far. */
  count = 0
  readonly #unclaimed = new Map<string, KeyedCall>()
  // A server can repeat call IDs, so a claimed key can still belong to another run.
  readonly #claimed = new Map<string, KeyedCall>()

  create(call: Execution): string {
    const key = newCallKey()
    remember(this.#unclaimed, key, { ...call, key, index: this.count++ }, maxKeys)
    return key
  }

  /** Returns every key from `firstIndex` on that may belong to a run's calls, to their retries, or to the calls that their code made. */
  claim(calls: RequestedCall[], firstIndex: number): string[] {
    if (firstIndex === this.count) return []
    const candidates = [...this.#claimed.values(), ...this.#unclaimed.values()].filter(entry => entry.index >= firstIndex)
    const found = candidates.filter(entry => calls.some(call => matches(entry, call) || entry.id?.startsWith(`${call.id}:`)))
    for (const entry of found) {
      this.#unclaimed.delete(entry.key)
      remember(this.#claimed, entry.key, entry, maxKeys)
    }
    return found.map(entry => entry.key)
  }
}

/** Returns whether a call's ID is random. Some servers number the calls of every conversation, as in `call_0` or `functions.find:0`. */
export function isUniqueId(id: string): boolean {
  return id.length >= minUniqueIdLength && !id.includes(':')
}

/** Parses a call's arguments. Invalid JSON is returned as text. */
export function parseInput(input: string): unknown {
  try {
    return JSON.parse(input || '{}')
  } catch {
    return input
  }
}

/** Returns the call in an output item of OpenAI's Responses API, if a hosted MCP server ran it. */
export function readHostedCall(item: unknown): ToolCall[] {
  const { type, id = '', name = '', arguments: input = '', output, error } = Object(item) as Record<string, string | undefined>
  return type === 'mcp_call' ? [{ id, name, input: parseInput(input), output: error ?? output, status: error ? 'failed' : 'ok' }] : []
}

/** Returns a person's decision on a hosted call, which resumes its run. */
export function readApproval(id: string, isApproved: boolean, reason: string | undefined): ToolCall {
  return { id, name: '', input: undefined, output: reason, status: isApproved ? 'approved' : 'denied' }
}

/** Returns the allowed tools in the settings of a hosted MCP server, in any framework's spelling. */
export function readHostedTools(server: unknown, prefix = ''): { name: string }[] {
  const allowed = Object(server).allowed_tools ?? Object(server).allowedTools
  const names = allowed?.tool_names ?? allowed?.toolNames ?? allowed
  return Array.isArray(names) ? names.map(name => ({ name: prefix + name })) : []
}

/** Returns any value as JSON text. */
export function toJson(value: unknown): string {
  try {
    return JSON.stringify(value, (_, member) => (typeof member === 'bigint' ? String(member) : member)) ?? 'null'
  } catch (error) {
    return `[not JSON: ${String(error).split('\n')[0]}]`
  }
}

function matches({ id, name, input }: Execution, call: RequestedCall): boolean {
  if (id !== undefined && id !== call.id) return false
  if (id !== undefined && isUniqueId(id)) return true
  // A framework can prefix the name of an MCP tool, and replace its punctuation. A schema can add defaults to the arguments.
  const simplify = (text: string) => text.replace(/[^a-z0-9]/gi, '')
  const received = Object(input) as Record<string, unknown>
  return simplify(call.name).endsWith(simplify(name)) && Object.entries(Object(call.input)).every(([key, value]) => toJson(value) === toJson(received[key]))
}
