import type { ListedTask, StepCounts, Tool, ToolLoad } from '../../../../sdk/typescript/src/api'
import { Card, Empty, QueryResult, Stats, Status } from '../components'
import { type Query, useQuery } from '../data'
import { count, duration, number, toolName } from '../format'
import { peer } from '../peer'
import { fileName, isFile } from './files'

const maxRows = 4
const maxDrawnSlots = 16
const pollInterval = 2000

// Each task pays for its subtasks from a dedicated session, whose ID is derived from the task ID.
export const sessionOf = (taskId: string): string => `ses_${taskId}`

/** The latest tasks that are no subtasks, with the running ones first. */
export function useTasks(status?: 'failed'): Query<ListedTask[]> {
  async function load() {
    const tasks = (await peer.recursive.list({ limit: 1000, status: status ?? null })).filter(task => !task.sessionId?.startsWith(sessionOf('task_')))
    return [...tasks.filter(task => !task.endedAt), ...tasks.filter(task => task.endedAt)]
  }
  return useQuery(load, status ?? '', 3000)
}

export const useProgress = (taskId: string) =>
  useQuery(() => peer.recursive.get({ taskId, progressOnly: true }), taskId, pollInterval, task => Boolean(task.endedAt)).data

/** This peer's tools that have slots, busiest first. */
export function useLoads(): (Tool & { load: ToolLoad })[] {
  const tools = useQuery(() => peer.tool.list(), 0, pollInterval).data ?? []
  return tools.flatMap(tool => (tool.load ? { ...tool, load: tool.load } : [])).sort((a, b) => b.load.busy - a.load.busy)
}

/** Returns a request as one line. Structured input is shown by its text fields, which usually hold the question. */
export function describe(input: unknown): string {
  const texts = (value: unknown): string[] => {
    if (isFile(value)) return [fileName(value)]
    return typeof value === 'string' ? [value] : typeof value === 'object' ? Object.values(value ?? {}).flatMap(texts) : []
  }
  return (texts(input).join(' · ') || JSON.stringify(input ?? null)).slice(0, 300)
}

export function WorkPanel({ tasks }: { tasks: Query<ListedTask[]> }) {
  const loads = useLoads()
  return (
    <Card title="Work" note={<a href="#/tasks">All tasks</a>}>
      <QueryResult of={tasks}>
        {all => {
          if (all.length + loads.length === 0) {
            return <Empty title="No work yet">Delegate a job with <code>hyperspace task run</code>, or take work with <code>hyperspace task serve</code>.</Empty>
          }
          const countOf = (status: ListedTask['status']) => all.filter(task => task.status === status).length
          const shownLoads = loads.slice(0, Math.max(maxRows / 2, maxRows - all.length))
          return (
            <>
              <Stats of={{ Running: countOf('working'), Completed: countOf('completed'), Failed: countOf('failed'), 'Tools served': loads.length }} />
              <ul class="rows">
                {all.slice(0, maxRows - shownLoads.length).map(task => <Job key={task.taskId} of={task} />)}
                {shownLoads.map(tool => <Slots key={tool.id} name={tool.name} load={tool.load} />)}
              </ul>
            </>
          )
        }}
      </QueryResult>
    </Card>
  )
}

function Job({ of: { taskId, taskType, startedAt, endedAt, status } }: { of: ListedTask }) {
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
  const details = Object.entries(others).flatMap(([label, steps]) => (steps > 0 ? `${number(steps)} ${label}` : []))
  const width = (steps: number) => ({ width: `${(100 * steps) / Math.max(1, total)}%` })
  return (
    <div class="progress" title={message ?? undefined}>
      <div role="progressbar" aria-label="Completed steps" aria-valuemax={total} aria-valuenow={completed}>
        <i style={width(completed)} />
        <i class="bad" style={width(failed)} />
        <i class="busy" style={width(running)} />
      </div>
      <small class="muted">{[`${number(completed)} of ${count(total, 'step')}`, ...details].join(' · ')}</small>
    </div>
  )
}

export function Slots({ name, load: { busy, slots, waiting } }: { name: string; load: ToolLoad }) {
  const drawn = Math.min(slots, maxDrawnSlots)
  return (
    <li>
      <span class="title"><span class="muted">Serving</span> {toolName(name)}</span>
      <small class="muted">
        {slots === 0 ? 'no program connected' : `${number(busy)} of ${count(slots, 'slot')} busy`}
        {waiting > 0 && ` · ${number(waiting)} queued`}
      </small>
      <span class="slots" aria-hidden="true">
        {Array.from({ length: drawn }, (_, i) => <i key={i} class={i < (drawn * busy) / slots ? 'busy' : ''} />)}
      </span>
    </li>
  )
}
