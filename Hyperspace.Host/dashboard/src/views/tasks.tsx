import type { ListedTask } from '../../../../sdk/typescript/src/api'
import { type Query, useQuery } from '../data'
import { amount, count } from '../format'
import { QueryResult, Card, Empty, Status, When } from '../components'
import { peer } from '../peer'
import { useChoice, useCount } from '../route'
import { type Batch, BatchProgress, type Job, Progress, costOfBatch, isBatch, isSubtask, nameOfBatch, statusOfBatch } from './batches'
import { useJobs } from './jobs'
import { Task } from './task/detail'
import { describe, lengthOf, spanOf, statusOfTask, useProgress, useTask } from './task/queries'
import { Worker } from './task/steps'
import { Slots, useLoads } from './work'

const pageSize = 20
const maxListed = 1000
const filters = { '': 'All', 'input-required': 'Asking', failed: 'Failed', canceled: 'Canceled' }

export function Tasks({ rest: [selected] }: { rest: string[] }) {
  const loads = useLoads()
  return (
    <>
      {selected && <Task key={selected} id={selected} />}
      {!selected && loads.length > 0 && (
        <Card title="Your slots">
          <ul class="rows">{loads.slice(0, pageSize).map(tool => <Slots key={tool.id} name={tool.name} load={tool.load} />)}</ul>
        </Card>
      )}
      <Card title={selected ? 'All tasks' : 'Tasks'}>
        <TaskList selected={selected} />
      </Card>
    </>
  )
}

/** The latest tasks of one session or of the peer, with a filter by status. */
export function TaskList({ sessionId, selected }: { sessionId?: string; selected?: string | undefined }) {
  const [status, setStatus] = useChoice('status', Object.keys(filters) as (keyof typeof filters)[])
  return (
    <>
      <div class="controls" role="group" aria-label="Status">
        {Object.entries(filters).map(([value, name]) => (
          <button key={value} class={value === status ? 'primary' : ''} aria-pressed={value === status} onClick={() => setStatus(value)}>{name}</button>
        ))}
      </div>
      {sessionId || status ? <FilteredTasks sessionId={sessionId ?? null} status={status || null} selected={selected} /> : <AllJobs selected={selected} />}
    </>
  )
}

const AllJobs = ({ selected }: { selected: string | undefined }) => <JobTable jobs={useJobs()} isFiltered={false} selected={selected} />

function FilteredTasks({ sessionId, status, selected }: { sessionId: string | null; status: ListedTask['status'] | null; selected: string | undefined }) {
  const [shown] = useCount('shown', pageSize)
  // A subtask's question is also a question of its parent task.
  const hidesSubtasks = sessionId === null && status === 'input-required'
  const limit = hidesSubtasks ? maxListed : Math.min(shown + pageSize + 1, maxListed)
  const load = async () => (await peer.recursive.list({ sessionId, status, limit })).filter(task => !(hidesSubtasks && isSubtask(task)))
  return <JobTable jobs={useQuery(load, `${sessionId} ${status}`, 3000)} isFiltered={status !== null} selected={selected} />
}

function JobTable({ jobs, isFiltered, selected }: { jobs: Query<Job[]>; isFiltered: boolean; selected: string | undefined }) {
  const [shown, setShown] = useCount('shown', pageSize)
  return (
    <QueryResult of={jobs}>
      {list =>
        list.length === 0 ? (
          <Empty title={isFiltered ? 'No matching tasks' : 'No tasks yet'}>
            {!isFiltered && <>Delegate a task to agents on other peers: <code>hyperspace task run "…"</code></>}
          </Empty>
        ) : (
          <>
            <div class="scroll" tabIndex={0} role="region" aria-label="Tasks">
              <table class="tasks stack">
                <thead>
                  <tr>
                    <th>Request</th>
                    <th>Worker</th>
                    <th>Status</th>
                    <th>Started</th>
                    <th class="number">Duration</th>
                    <th class="number spending">Spent</th>
                  </tr>
                </thead>
                <tbody>
                  {list.slice(0, shown).map(job => (isBatch(job) ? <BatchRow key={job.id} of={job} /> : <Row key={job.taskId} listed={job} isSelected={job.taskId === selected} />))}
                </tbody>
              </table>
            </div>
            {list.length > shown && <button class="more" onClick={() => setShown(shown + pageSize)}>Show older tasks</button>}
          </>
        )
      }
    </QueryResult>
  )
}

function BatchRow({ of: batch }: { of: Batch }) {
  return (
    <tr>
      <td class="request" colSpan={2}>
        <a href={`#/sessions/${batch.id}`}>{nameOfBatch(batch)}</a>
        <BatchProgress of={batch.tasks} />
      </td>
      <td data-name="Status">
        <Status of={statusOfBatch(batch.tasks)} />
      </td>
      <td data-name="Started">
        <When at={batch.startedAt} />
      </td>
      <td class="number" data-name="Duration">–</td>
      <td class="number spending" data-name="Spent" data-used={costOfBatch(batch) > 0}>{amount(costOfBatch(batch))}</td>
    </tr>
  )
}

function Row({ listed, isSelected }: { listed: ListedTask; isSelected: boolean }) {
  const { data: task, error } = useTask(listed.taskId)
  const steps = useProgress(listed.taskId)
  const workers = [...new Set(task?.steps.flatMap(step => step.worker ?? []))]
  const failures = task?.steps.flatMap(step => step.history).filter(attempt => attempt.error).length ?? 0
  return (
    <tr class={isSelected ? 'selected' : ''}>
      <td class="request">
        <a href={`#/tasks/${listed.taskId}`} onClick={() => scrollTo(0, 0)}>{task ? describe(task) : error ? listed.taskId : '…'}</a>
        {listed.taskType && <small class="muted">{isSubtask(listed) ? `subtask: ${listed.taskType}` : listed.taskType}</small>}
        {task?.error && <p class="error reason">{task.error}</p>}
        {!listed.endedAt && steps && steps.total > 1 && <Progress of={steps} isRunning />}
      </td>
      <td class="worker" data-name="Worker">
        <span>
          {workers[0] ? <Worker id={workers[0]} /> : '–'}
          {workers.length > 1 && <small class="muted"> and {workers.length - 1} more</small>}
        </span>
      </td>
      <td data-name="Status">
        <span>
          <Status of={statusOfTask(task?.status ?? listed.status, steps)} />
          {failures > 0 && <small class="error">{count(failures, 'failed attempt')}</small>}
        </span>
      </td>
      <td data-name="Started">
        <When at={listed.startedAt} />
      </td>
      <td class="number" data-name="Duration">{lengthOf(spanOf(listed.startedAt, listed.endedAt))}</td>
      <td class="number spending" data-name="Spent" data-used={!!task?.spent}>{task ? amount(task.spent) : '–'}</td>
    </tr>
  )
}
