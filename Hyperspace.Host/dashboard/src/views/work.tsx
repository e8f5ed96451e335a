import type { ListedTask, Tool, ToolLoad } from '../../../../sdk/typescript/src/api'
import { Card, Empty, Money, QueryResult, Status } from '../components'
import { type Query, useQuery } from '../data'
import { count, number, toolName } from '../format'
import { peer } from '../peer'
import { type Batch, BatchProgress, type Job, Progress, costOfBatch, isBatch, nameOfBatch, statusOfBatch } from './batches'
import { lengthOf, spanOf, statusOfTask, useProgress, useTitle } from './task/queries'

const maxRows = 6
const maxDrawnSlots = 16
const pollInterval = 2000

/** This peer's tools that have slots, busiest first. */
export function useLoads(): (Tool & { load: ToolLoad })[] {
  const tools = useQuery(() => peer.tool.list(), 0, pollInterval).data ?? []
  return tools.flatMap(tool => (tool.load ? { ...tool, load: tool.load } : [])).sort((a, b) => b.load.busy - a.load.busy || (b.load.completed ?? 0) - (a.load.completed ?? 0))
}

export function WorkPanel({ jobs }: { jobs: Query<Job[]> }) {
  const loads = useLoads()
  return (
    <Card title="Work" note={<a href="#/tasks">All tasks</a>}>
      <QueryResult of={jobs}>
        {all => {
          if (all.length + loads.length === 0) {
            return <Empty title="No work yet">Delegate a job with <code>hyperspace task run</code>, or take work with <code>hyperspace task serve</code>.</Empty>
          }
          const shownLoads = loads.slice(0, Math.max(maxRows / 2, maxRows - all.length))
          return (
            <ul class="rows">
              {all.slice(0, maxRows - shownLoads.length).map(job => (isBatch(job) ? <BatchRow key={job.id} of={job} /> : <TaskRow key={job.taskId} of={job} />))}
              {shownLoads.map(tool => <Slots key={tool.id} name={tool.name} load={tool.load} />)}
            </ul>
          )
        }}
      </QueryResult>
    </Card>
  )
}

function BatchRow({ of: batch }: { of: Batch }) {
  return (
    <li>
      <a class="title" href={`#/sessions/${batch.id}`}>{nameOfBatch(batch)}</a>
      <small class="muted">{costOfBatch(batch) > 0 && <Money of={costOfBatch(batch)} currency={batch.budget.currency} />}</small>
      <Status of={statusOfBatch(batch.tasks)} />
      <BatchProgress of={batch.tasks} />
    </li>
  )
}

function TaskRow({ of: { taskId, taskType, startedAt, endedAt, status } }: { of: ListedTask }) {
  const title = useTitle(taskId)
  const steps = useProgress(taskId)
  const length = lengthOf(spanOf(startedAt, endedAt))
  return (
    <li>
      <a class="title" href={`#/tasks/${taskId}`}>{title ?? taskType ?? taskId}</a>
      <small class="muted">{status === 'completed' && steps && steps.total > 1 ? `${count(steps.total, 'step')} in ${length}` : length}</small>
      <Status of={statusOfTask(status, steps)} />
      {steps && (!endedAt || (status !== 'completed' && steps.total > 1)) && <Progress of={steps} isRunning={!endedAt} />}
    </li>
  )
}

export function Slots({ name, load: { busy, slots, waiting, completed = 0, failed = 0 } }: { name: string; load: ToolLoad }) {
  const drawn = Math.min(slots, maxDrawnSlots)
  return (
    <li>
      <span class="title"><span class="muted">Serving</span> {toolName(name)}</span>
      <small class="muted">
        {slots === 0 ? 'no program connected' : `${number(busy)} of ${count(slots, 'slot')} busy`}
        {waiting > 0 && ` · ${number(waiting)} queued`}
        {completed > 0 && ` · ${number(completed)} served`}
        {failed > 0 && ` · ${number(failed)} failed`}
      </small>
      <span class="slots" aria-hidden="true">
        {Array.from({ length: drawn }, (_, i) => <i key={i} class={i < (drawn * busy) / slots ? 'busy' : ''} />)}
      </span>
    </li>
  )
}
