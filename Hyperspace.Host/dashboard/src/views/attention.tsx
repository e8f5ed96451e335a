import type { VNode } from 'preact'
import type { TaskResult } from '../../../../sdk/typescript/src/api'
import { Status } from '../components'
import { useQuery } from '../data'
import { count, number } from '../format'
import { peer } from '../peer'
import { type Batch, type Job, isBatch, isOpen, isSubtask, nameOfBatch, needsAttention } from './batches'
import { isRecent, mayOmitFailures } from './jobs'
import { describe } from './task/queries'

const maxListed = 1000
const maxRead = 20
const maxItems = 4
const pollInterval = 3000

/** Returns the latest failed tasks outside any batch. A denied approval is left out, because it is a person's own decision. */
function useFailedTasks(jobs: Job[]): TaskResult[] {
  const ids = jobs.flatMap(job => (!isBatch(job) && job.status === 'failed' && isRecent(job.endedAt ?? job.startedAt) ? job.taskId : [])).slice(0, maxRead)
  const read = (taskId: string): Promise<TaskResult> => peer.recursive.get({ taskId, progressOnly: true, withInput: true, withResumption: true })
  const tasks = useQuery(() => Promise.all(ids.map(read)), ids.join()).data ?? []
  return tasks.filter(task => !task.resumption?.obstacle)
}

/** Returns the list items for the work that waits for a person: open questions, and the failed batches and tasks of the last week. */
export function useWorkProblems(jobs: Job[]): VNode[] {
  const asking = useQuery(() => peer.recursive.list({ status: 'input-required', limit: maxListed }), 0, pollInterval).data ?? []
  const questions = asking.filter(task => !isSubtask(task))
  const batches = jobs.filter(isBatch).filter(batch => needsAttention(batch.tasks) && (isOpen(batch) || isRecent(batch.lastUsedAt)))
  const failed = useFailedTasks(jobs)
  const failures = [...batches.map(batch => <FailedBatch key={batch.id} of={batch} />), ...failed.map(task => <FailedTask key={task.taskId} of={task} />)]
  const items = failures.slice(0, maxItems)
  const isCut = mayOmitFailures(jobs)
  if (failures.length > maxItems || isCut)
    items.push(
      <li key="more">
        {isCut && 'Older failures may be missing here. '}
        <a href="#/tasks?status=failed">All failed tasks</a>
      </li>,
    )
  if (questions.length === 0) return items
  return [
    <li key="questions">
      <Status of="input-required" />{' '}
      <a href={questions.length === 1 ? `#/tasks/${questions[0]!.taskId}` : '#/tasks?status=input-required'}>
        {asking.length === maxListed && 'At least '}
        {count(questions.length, 'task')} waiting for your answer
      </a>
    </li>,
    ...items,
  ]
}

function FailedBatch({ of: batch }: { of: Batch }): VNode {
  const { total, waitReason, failures } = batch.tasks
  const failed = batch.tasks.failed - batch.tasks.denied
  return (
    <li>
      <span class="status bad">batch</span>{' '}
      <a href={`#/sessions/${batch.id}`}>
        {nameOfBatch(batch)}: {failed > 0 ? `${number(failed)} of ${count(total, 'task')} failed` : 'blocked'}
      </a>
      <p class="muted reason">{failures[0]?.reason ?? waitReason}</p>
    </li>
  )
}

function FailedTask({ of: task }: { of: TaskResult }): VNode {
  const steps = task.progress
  return (
    <li>
      <span class="status bad">task</span>{' '}
      <a href={`#/tasks/${task.taskId}`}>
        {describe(task)}: {steps && steps.total > 1 && steps.failed > 0 && `${number(steps.failed)} of ${count(steps.total, 'step')} `}failed
      </a>
      <p class="muted reason">{task.error}</p>
    </li>
  )
}
