import type { ListedTask, StepCounts, Tool, ToolLoad } from '../../../../sdk/typescript/src/api'
import { Card, Empty, Money, QueryResult, Status } from '../components'
import { useQuery } from '../data'
import { count, duration, number, toolName } from '../format'
import { peer } from '../peer'
import { type Batch, BatchProgress, ProgressBar, isBatch, nameOfBatch, statusOfBatch, useJobs } from './batches'
import { fileName, isFile } from './files'

const maxRows = 6
const maxDrawnSlots = 16
const pollInterval = 2000

export const useProgress = (taskId: string) =>
  useQuery(() => peer.recursive.get({ taskId, progressOnly: true }), taskId, pollInterval, task => Boolean(task.endedAt)).data

/** This peer's tools that have slots, busiest first. */
export function useLoads(): (Tool & { load: ToolLoad })[] {
  const tools = useQuery(() => peer.tool.list(), 0, pollInterval).data ?? []
  return tools.flatMap(tool => (tool.load ? { ...tool, load: tool.load } : [])).sort((a, b) => b.load.busy - a.load.busy || (b.load.completed ?? 0) - (a.load.completed ?? 0))
}

/** Returns a request as one line. Structured input is shown by its text fields, which usually hold the question. */
export function describe(input: unknown): string {
  const texts = (value: unknown): string[] => {
    if (isFile(value)) return [fileName(value)]
    return typeof value === 'string' ? [value] : typeof value === 'object' ? Object.values(value ?? {}).flatMap(texts) : []
  }
  return (texts(input).join(' · ') || JSON.stringify(input ?? null)).slice(0, 300)
}

export function WorkPanel() {
  const jobs = useJobs()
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
      <small class="muted">{batch.tasks.cost > 0 && <Money of={batch.tasks.cost} currency={batch.budget.currency} />}</small>
      <Status of={statusOfBatch(batch.tasks)} />
      <BatchProgress of={batch.tasks} />
    </li>
  )
}

function TaskRow({ of: { taskId, taskType, startedAt, endedAt, status } }: { of: ListedTask }) {
  // The input can be large, so it is not polled.
  const title = useQuery(async () => describe((await peer.recursive.get({ taskId, progressOnly: true, withInput: true })).input), taskId).data
  const steps = useProgress(taskId)?.progress
  const length = duration((endedAt ? Date.parse(endedAt) : Date.now()) - Date.parse(startedAt))
  return (
    <li>
      <a class="title" href={`#/tasks/${taskId}`}>{title ?? taskType ?? taskId}</a>
      <small class="muted">{endedAt && steps && steps.total > 1 ? `${count(steps.total, 'step')} in ${length}` : length}</small>
      <Status of={status} />
      {!endedAt && steps && <Progress of={steps} isRunning />}
    </li>
  )
}

/** The steps of a task and its nested plans, by their status. */
export function Progress({ of: { total, completed, failed, running, message }, isRunning }: { of: StepCounts; isRunning: boolean }) {
  const others = { running, [isRunning ? 'waiting' : 'not run']: total - completed - failed - running, failed }
  return <ProgressBar noun="step" total={total} completed={completed} others={others} title={message} />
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
