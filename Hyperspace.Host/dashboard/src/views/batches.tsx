import type { ListedSession, ListedTask, Session, SessionTasks, StepCounts } from '../../../../sdk/typescript/src/api'
import { type Query, useQuery } from '../data'
import { count, number } from '../format'
import { peer } from '../peer'

const maxOlderBatches = 10
const idleAfterMs = 15 * 60_000
const pollInterval = 3000

/** A session with several tasks. The peer counts them, so its size does not affect the cost of showing it. */
export type Batch = Omit<ListedSession, 'steps'> & { taskType: string | null }

/** A batch, or a task outside any batch. */
export type Job = Batch | ListedTask

export const isBatch = (job: Job): job is Batch => 'tasks' in job

const countOpen = ({ waiting, running, asking }: SessionTasks): number => waiting + running + asking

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

export const needsAttention = (tasks: SessionTasks): boolean => tasks.failed > 0 || tasks.waitReason !== null

/** Returns the status of a batch in the terms of a task. */
export function statusOfBatch(tasks: SessionTasks): string {
  if (needsAttention(tasks)) return 'needs attention'
  if (countOpen(tasks) > 0) return tasks.waiting + tasks.running > 0 ? 'working' : 'input-required'
  return tasks.canceled > 0 ? 'canceled' : 'completed'
}

/** Returns the status of a session. An agent that crashes or is killed never ends its session, which is then idle. */
export function statusOfSession({ id, status, budget, tasks }: Session | ListedSession, lastUsedAt: string): string {
  if (needsAttention(tasks) && !belongsToWork(id)) return 'needs attention'
  const isIdle = status === 'active' && budget.reserved + countOpen(tasks) === 0 && Date.now() - Date.parse(lastUsedAt) > idleAfterMs
  return isIdle ? 'idle' : status
}

/** The latest batches and single tasks, with the running ones first. */
export function useJobs(): Query<Job[]> {
  return useQuery(loadJobs, 0, pollInterval)
}

async function loadJobs(): Promise<Job[]> {
  const [listed, newest] = await Promise.all([peer.recursive.list({ limit: 1000 }), peer.state.list({ limit: 100 })])
  const tasks = listed.filter(task => !isSubtask(task))

  // A long batch can be older than the newest sessions.
  const payers = tasks.flatMap(task => task.sessionId ?? []).sort()
  const repeated = new Set(payers.filter((id, index) => id === payers[index + 1] && !newest.some(session => session.id === id)))
  const older = await Promise.allSettled([...repeated].slice(0, maxOlderBatches).map(sessionId => peer.state.get({ sessionId, from: -1, taskText: false })))

  const sessions = [...newest, ...older.flatMap(result => (result.status === 'fulfilled' ? { ...result.value, lastUsedAt: findLastUse(result.value) } : []))]
  const batches = sessions.filter(session => session.tasks.total > 1 && !belongsToWork(session.id)).map(session => ({ ...session, taskType: findTaskType(tasks, session.id) }))
  const jobs: Job[] = [...batches, ...tasks.filter(task => !batches.some(batch => batch.id === task.sessionId))]
  return jobs.sort((a, b) => Number(isOpen(b)) - Number(isOpen(a)) || Date.parse(b.startedAt) - Date.parse(a.startedAt))
}

function findTaskType(tasks: ListedTask[], sessionId: string): string | null {
  const [only, other] = new Set(tasks.filter(task => task.sessionId === sessionId).map(task => task.taskType))
  return other === undefined ? (only ?? null) : null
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

export function BatchProgress({ of: { total, completed, running, waiting, asking, failed, canceled, waitReason } }: { of: SessionTasks }) {
  return <ProgressBar noun="task" total={total} completed={completed} others={{ running, waiting, asking, failed, canceled }} title={waitReason} />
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
