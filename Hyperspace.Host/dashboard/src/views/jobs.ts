import type { ListedSession, ListedTask } from '../../../../sdk/typescript/src/api'
import { type Query, useQuery } from '../data'
import { type CallError, peer } from '../peer'
import { type Batch, type Job, belongsToWork, countOpen, findLastUse, isBatch, isOpen, isSubtask } from './batches'

const pageSize = 1000
const maxFailedPages = 20
const maxConcurrentReads = 20
const maxAgeMs = 7 * 86_400_000
const pollInterval = 3000

type Payer = Omit<Batch, 'taskType'>

/** The sessions of the last poll that had no open task, each with the state of its listed tasks at that time. */
let settled = new Map<string, { state: string; payer: Payer }>()

/** Returns whether a failure at this time still needs attention. */
export const isRecent = (at: string): boolean => Date.now() - Date.parse(at) < maxAgeMs

/** Returns whether the jobs have so many failed tasks that older ones were not read. */
export const mayOmitFailures = (jobs: Job[]): boolean =>
  jobs.reduce((sum, job) => sum + (isBatch(job) ? job.tasks.failed : Number(job.status === 'failed')), 0) >= maxFailedPages * pageSize

/** The latest batches and single tasks, and those that failed in the last week, with the running ones first. */
export const useJobs = (): Query<Job[]> => useQuery(loadJobs, 0, pollInterval)

async function loadJobs(): Promise<Job[]> {
  const [tasks, newest] = await Promise.all([listTasks(), peer.state.list({ limit: 100 })])
  const bySession = Map.groupBy(tasks, task => task.sessionId ?? '')
  const batches = (await loadPayers(bySession, newest))
    .filter(session => session.tasks.total > 1 && !belongsToWork(session.id))
    .map(session => ({ ...session, taskType: findTaskType(bySession.get(session.id) ?? []) }))
  const ids = new Set<string | null>(batches.map(batch => batch.id))
  const jobs: Job[] = [...batches, ...tasks.filter(task => !ids.has(task.sessionId))]
  return jobs.toSorted((a, b) => Number(isOpen(b)) - Number(isOpen(a)) || Date.parse(b.startedAt) - Date.parse(a.startedAt))
}

/** Returns the latest tasks, and the failed tasks of the last week that are older than those. */
async function listTasks(): Promise<ListedTask[]> {
  let page = await peer.recursive.list({ limit: pageSize })
  const tasks = [...page]
  for (let pages = 0; pages < maxFailedPages && page.length === pageSize && isRecent(page.at(-1)!.startedAt); pages++) {
    page = await peer.recursive.list({ status: 'failed', withErrors: false, limit: pageSize, before: page.at(-1)!.taskId })
    tasks.push(...page.filter(task => isRecent(task.endedAt ?? task.startedAt)))
  }
  return tasks.filter(task => !isSubtask(task))
}

/** Returns the newest sessions, and each older one that may be a batch. A settled session is read again only when its tasks change. */
async function loadPayers(bySession: Map<string, ListedTask[]>, newest: ListedSession[]): Promise<Payer[]> {
  const payers = new Map<string, Payer>(newest.map(session => [session.id, session]))
  const next: typeof settled = new Map()
  const unread = [...bySession].filter(([id, tasks]) => {
    const listed = payers.get(id)
    if (id === '' || belongsToWork(id)) return false
    return listed ? listed.tasks.total > 1 && countOpen(listed.tasks) > 0 : tasks.length > 1 || tasks[0]!.status !== 'completed'
  })
  async function read([id, tasks]: [string, ListedTask[]]): Promise<void> {
    const state = tasks.map(task => task.taskId + task.status).join()
    const known = settled.get(id)
    const payer = known?.state === state ? known.payer : await findPayer(id)
    if (!payer) return
    payers.set(id, payer)
    if (countOpen(payer.tasks) === 0 && payer.budget.reserved === 0) next.set(id, { state, payer })
  }
  while (unread.length > 0) await Promise.all(unread.splice(0, maxConcurrentReads).map(read))
  settled = next
  return [...payers.values()]
}

/** Returns a session, or undefined if it has expired before its tasks. */
async function findPayer(sessionId: string): Promise<Payer | undefined> {
  try {
    const session = await peer.state.get({ sessionId, from: -1, taskText: false, withOutlay: true })
    return { ...session, lastUsedAt: findLastUse(session) }
  } catch (error) {
    if ((error as CallError).code.endsWith('NOT_FOUND')) return undefined
    throw error
  }
}

function findTaskType(tasks: ListedTask[]): string | null {
  const [only, other] = new Set(tasks.map(task => task.taskType))
  return other === undefined ? (only ?? null) : null
}
