import { AsyncLocalStorage, hasAsyncContext } from '#node'
import type { AssignedTask, WorkerRun } from './api.js'
import type { Connection } from './connection.js'

const maxRuns = 16
// A program can load both the ESM and the CommonJS build, one for its worker and one for its middleware.
const storageKey = Symbol.for('hyperspace.runningTask')
const shared = globalThis as { [storageKey]?: AsyncLocalStorage<RunningTask | undefined> }

/** A task whose handler is running. All clients and middleware of the process find it in the handler's asynchronous context. */
export class RunningTask {
  /** The latest runs that middleware began for the task, oldest first. */
  readonly runs: WorkerRun[] = []
  /** Whether the handler has returned. Its timers can outlive it. */
  hasEnded = false

  constructor(
    readonly connection: Connection,
    readonly assigned: AssignedTask,
  ) {}

  addRun(run: WorkerRun): void {
    if (this.runs.push(run) > maxRuns) this.runs.shift()
  }
}

/** Returns the task of the calling handler, if there is one. */
export function findRunningTask(): RunningTask | undefined {
  const task = shared[storageKey]?.getStore()
  return task?.hasEnded ? undefined : task
}

/** Runs a handler with its task. A tool's function has none, even if a task's handler offered the tool. */
export async function runHandler(task: RunningTask | undefined, handler: () => unknown): Promise<unknown> {
  if (task && hasAsyncContext) shared[storageKey] ??= new AsyncLocalStorage()
  try {
    return await (shared[storageKey] ? shared[storageKey].run(task, handler) : handler())
  } finally {
    if (task) task.hasEnded = true
  }
}
