import type { ListedSession, ListedTask, Session, SessionTasks, StepCounts } from '../../../../sdk/typescript/src/api'
import { count, number } from '../format'

const idleAfterMs = 15 * 60_000

/** A session with several tasks. The peer counts them, so its size does not affect the cost of showing it. */
export type Batch = Omit<ListedSession, 'steps'> & { taskType: string | null; outlay?: number | null }

/** A batch, or a task outside any batch. */
export type Job = Batch | ListedTask

export const isBatch = (job: Job): job is Batch => 'tasks' in job

export const countOpen = ({ waiting, running, asking }: SessionTasks): number => waiting + running + asking

export const isOpen = (job: Job): boolean => (isBatch(job) ? countOpen(job.tasks) > 0 : !job.endedAt)

export const nameOfBatch = ({ agentId, taskType }: Batch): string => agentId ?? (taskType ? `Batch of ${taskType}` : 'Batch')

// Each task pays for its subtasks from a dedicated session, whose ID is derived from the task ID.
export const sessionOf = (taskId: string): string => `ses_${taskId}`

/** Returns the ID of the task that a session belongs to, if any. */
export const findOwnerTask = (sessionId: string | null): string | undefined => /^ses_(task_.*)/.exec(sessionId ?? '')?.[1]

export const isSubtask = (task: ListedTask): boolean => findOwnerTask(task.sessionId) !== undefined

/** Returns whether a session belongs to a task or to a worker's handler, so that its caller sets its budget. */
export const belongsToWork = (sessionId: string): boolean => /^ses_(task|work)_/.test(sessionId)

export const findLastUse = (session: Session): string => (session.trace.at(-1) ?? session).startedAt

/** The cost of a batch's tasks, including the payments of the open ones. */
export const costOfBatch = ({ tasks, budget, outlay }: Batch): number => tasks.cost + (outlay ?? budget.spent) - budget.spent

/** A denied approval needs no attention, because it is a person's own decision. */
export const needsAttention = (tasks: SessionTasks): boolean => tasks.failed > tasks.denied || tasks.waitReason !== null

/** Returns the status of a batch in the terms of a task. */
export function statusOfBatch(tasks: SessionTasks): string {
  if (needsAttention(tasks)) return 'needs attention'
  if (countOpen(tasks) > 0) return tasks.waiting + tasks.running > 0 ? 'working' : 'input-required'
  if (tasks.denied > 0) return 'denied'
  return tasks.canceled > 0 ? 'canceled' : 'completed'
}

/** Returns the status of a session. An agent that crashes or is killed never ends its session, which is then idle. */
export function statusOfSession({ id, status, budget, tasks }: Session | ListedSession, lastUsedAt: string): string {
  if (needsAttention(tasks) && !belongsToWork(id)) return 'needs attention'
  const isIdle = status === 'active' && budget.reserved + countOpen(tasks) === 0 && Date.now() - Date.parse(lastUsedAt) > idleAfterMs
  return isIdle ? 'idle' : status
}

/** A bar of completed, failed and running work, with the other counts as text. */
function ProgressBar({ noun, total, completed, others, title }: { noun: string; total: number; completed: number; others: Record<string, number>; title?: string | null }) {
  const details = Object.entries(others).flatMap(([label, value]) => (value > 0 ? `${number(value)} ${label}` : []))
  const width = (value = 0) => ({ width: `${(100 * value) / Math.max(1, total)}%` })
  return (
    <div class="progress" title={title ?? undefined}>
      <div role="progressbar" aria-label={`Completed ${noun}s`} aria-valuemax={total} aria-valuenow={completed}>
        <i style={width(completed)} />
        <i class="bad" style={width(others['failed'])} />
        <i class="busy" style={width(others['running'])} />
      </div>
      <small class="muted">{[`${number(completed)} of ${count(total, noun)}`, ...details].join(' · ')}</small>
    </div>
  )
}

export function BatchProgress({ of: { total, completed, running, waiting, asking, failed, denied, canceled, waitReason } }: { of: SessionTasks }) {
  return <ProgressBar noun="task" total={total} completed={completed} others={{ running, waiting, asking, failed: failed - denied, denied, canceled }} title={waitReason} />
}

/** The steps of a task and its nested plans, by their status. */
export function Progress({ of: { total, completed, failed, running, message }, isRunning }: { of: StepCounts; isRunning: boolean }) {
  const others = { running, [isRunning ? 'waiting' : 'not run']: total - completed - failed - running, failed }
  return <ProgressBar noun="step" total={total} completed={completed} others={others} title={message} />
}

/** The failed tasks of a session, grouped by reason. */
export function Failures({ of }: { of: SessionTasks }) {
  return of.failures.length > 0 && (
    <ul class="failures">
      {of.failures.map(failure => (
        <li key={failure.reason}>
          <b>{number(failure.count)} failed</b> <span class="error">{failure.reason}</span>
        </li>
      ))}
    </ul>
  )
}
