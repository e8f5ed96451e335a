import type { Api, AssignedTask, CallOptions, RecursiveServeParams } from './api.js'
import type { Connection } from './connection.js'
import { HyperspaceError } from './errors.js'
import type { Offer, Service } from './serving.js'
import type { StoredFile } from './stored-files.js'

/** A task assigned to this worker. Tool calls and subtasks that use its `sessionId` are paid from the task's earnings. */
export interface Task extends AssignedTask {
  /** All files in the input. */
  readonly files: StoredFile[]
  /** Aborted when the task is cancelled or outlasts the closing of its worker. */
  readonly signal: AbortSignal
  /** Sends a one-sentence progress update to the caller. Never fails: an update that cannot be delivered is dropped. */
  progress(sentence: string): Promise<void>
  /** Creates a question for the handler to return. The handler then receives the task again, with the question and its answer in `answers`. */
  ask(question: string, data?: unknown): object
}

/**
 * A task handler. Returns a string, a question, a file, a `URL`, or JSON data, which can contain files. If the handler throws, the task fails and the
 * caller is refunded. A `TaskError` rejects the input: the caller receives its message, and does not try again. Other errors reach the peer's log.
 */
export type DoTask = (task: Task) => unknown

/** Options for `recursive.serve`, such as the price. Aborting `signal` closes the worker. */
export type ServeOptions = Omit<RecursiveServeParams, 'taskType'> & Pick<CallOptions, 'signal'>

/** Methods to delegate tasks and to serve tasks for other peers. */
export interface RecursiveApi extends Omit<Api['recursive'], 'serve'> {
  /** Serves tasks of one type until the returned worker or the client is closed. Resolves when the peer has registered the worker. */
  serve(taskType: string, work: DoTask, options?: ServeOptions): Promise<Offer>
}

/** Returns the service that runs a handler for each task. */
export function taskService(connection: Connection, taskType: string, work: DoTask, options?: ServeOptions): Service {
  const run = (assigned: AssignedTask, signal: AbortSignal) => {
    const { taskId } = assigned
    const progress = async (sentence: string) => {
      try {
        await connection.call('recursive.progress', { taskId, progress: sentence }, { signal, connectTimeoutMs: 500 })
      } catch (error) {
        if (!(error instanceof HyperspaceError) && !signal.aborted) throw error
      }
    }
    const ask = (question: string, data?: unknown) => ({ state: 'input-required', taskId, question, data })
    return work({ ...assigned, files: assigned.files as StoredFile[], signal, progress, ask })
  }
  return { method: 'recursive.serve', params: { taskType, ...options, signal: undefined }, label: `A task of type ${taskType}`, run }
}
