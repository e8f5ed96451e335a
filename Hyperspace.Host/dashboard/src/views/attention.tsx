import type { VNode } from 'preact'
import type { ListedTask } from '../../../../sdk/typescript/src/api'
import { Status } from '../components'
import { useQuery } from '../data'
import { count, number } from '../format'
import { peer } from '../peer'
import { type Batch, type Job, isBatch, isOpen, isSubtask, nameOfBatch, needsAttention } from './batches'
import { useProgress, useTitle } from './task/queries'

const maxListed = 1000
const maxItems = 4
const maxAgeMs = 7 * 86_400_000
const pollInterval = 3000

const isRecent = (at: string): boolean => Date.now() - Date.parse(at) < maxAgeMs

const useTasks = (status: ListedTask['status']): ListedTask[] => useQuery(() => peer.recursive.list({ status, limit: maxListed }), 0, pollInterval).data ?? []

/** Returns the list items for the work that waits for a person: open questions, and the failed batches and tasks of the last week. */
export function useWorkProblems(jobs: Job[]): VNode[] {
  const asking = useTasks('input-required')
  const questions = asking.filter(task => !isSubtask(task))
  const batches = jobs.filter(isBatch).filter(batch => needsAttention(batch.tasks) && (isOpen(batch) || isRecent(batch.lastUsedAt)))

  // A denied approval is a person's own decision.
  const single = new Set(jobs.flatMap(job => (isBatch(job) ? [] : job.taskId)))
  const failed = useTasks('failed').filter(task => single.has(task.taskId) && isRecent(task.endedAt ?? task.startedAt) && !task.error?.includes('approval was denied'))

  const failures = [...batches.map(batch => <FailedBatch key={batch.id} of={batch} />), ...failed.map(task => <FailedTask key={task.taskId} of={task} />)]
  const items = failures.slice(0, maxItems)
  if (failures.length > maxItems) items.push(<li key="more"><a href="#/tasks?status=failed">All failed tasks</a></li>)
  if (questions.length === 0) return items
  return [
    <li key="questions">
      <Status of="input-required" />{' '}
      <a href={questions.length === 1 ? `#/tasks/${questions[0]!.taskId}` : '#/tasks?status=input-required'}>
        {asking.length === maxListed && 'At least '}{count(questions.length, 'task')} waiting for your answer
      </a>
    </li>,
    ...items,
  ]
}

function FailedBatch({ of: batch }: { of: Batch }): VNode {
  const { failed, total, waitReason, failures } = batch.tasks
  return (
    <li>
      <span class="status bad">batch</span>{' '}
      <a href={`#/sessions/${batch.id}`}>{nameOfBatch(batch)}: {failed > 0 ? `${number(failed)} of ${count(total, 'task')} failed` : 'blocked'}</a>
      <p class="muted reason">{failures[0]?.reason ?? waitReason}</p>
    </li>
  )
}

function FailedTask({ of: task }: { of: ListedTask }): VNode {
  const title = useTitle(task.taskId)
  const steps = useProgress(task.taskId)
  return (
    <li>
      <span class="status bad">task</span>{' '}
      <a href={`#/tasks/${task.taskId}`}>
        {title ?? task.taskType ?? task.taskId}: {steps && steps.total > 1 && steps.failed > 0 && `${number(steps.failed)} of ${count(steps.total, 'step')} `}failed
      </a>
      <p class="muted reason">{task.error}</p>
    </li>
  )
}
