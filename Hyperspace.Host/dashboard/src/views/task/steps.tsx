import type { VNode } from 'preact'
import { useState } from 'preact/hooks'
import type { TaskAttempt, TaskResult, TaskStepResult } from '../../../../../sdk/typescript/src/api'
import { Peer, Status } from '../../components'
import { useQuery } from '../../data'
import { amount, count, number, toolName } from '../../format'
import { peer } from '../../peer'
import { sessionOf } from '../batches'
import { toTyped } from '../budget'
import { type Span, lengthOf, spanOf, useTask } from './queries'

const pageSize = 20
const firstSteps = 8
const urgency = ['failed', 'input-required', 'working', 'completed', 'waiting', 'canceled']

const statusOfStep = (task: TaskResult, step: TaskStepResult): string => (task.endedAt && step.status === 'waiting' ? 'not run' : step.status)

export const Worker = ({ id }: { id: string }): VNode => (
  <>
    {toolName(id)} on <Peer id={id.split('/')[0]!} />
  </>
)

/** Renders a task's steps with their nested plans, followed by the subtasks that its workers started. All bars share one time axis. */
export function Steps({ task, timeline }: { task: TaskResult; timeline: Span }): VNode {
  const children = useQuery(() => peer.recursive.list({ sessionId: sessionOf(task.taskId) }), task.taskId, task.endedAt ? 0 : 2000)
  const subtasks = (children.data ?? []).toReversed().filter(subtask => !task.steps.some(step => step.taskId === subtask.taskId))
  const isLarge = task.steps.length > pageSize
  const [shown, setShown] = useState(isLarge ? firstSteps : pageSize)
  const steps = isLarge ? task.steps.toSorted((a, b) => urgency.indexOf(a.status) - urgency.indexOf(b.status)) : task.steps
  const hidden = steps.slice(shown).length + subtasks.slice(shown).length
  return (
    <ol class="tree">
      {isLarge && <StepMap task={task} />}
      {steps.slice(0, shown).map(step => (
        <li key={step.id}>
          <div>
            <Status of={statusOfStep(task, step)} /> <b>{step.id}</b> <span class="muted">{toolName(step.work)}</span>
          </div>
          {task.resumedFrom && <EarlierAttempts step={step} />}
          {step.history.map((attempt, index) => (
            <Attempt key={index} attempt={attempt} step={step} timeline={timeline} />
          ))}
          {step.error && step.history.every(attempt => attempt.error !== step.error) && <p class="error">{step.error}</p>}
          {step.progress && step.status === 'working' && <p class="muted">{step.progress}</p>}
          {step.taskId && <Subtask id={step.taskId} timeline={timeline} />}
        </li>
      ))}
      {subtasks.slice(0, shown).map(subtask => (
        <li key={subtask.taskId}>
          <div>
            <Status of={subtask.status} /> <a href={`#/tasks/${subtask.taskId}`}>{subtask.taskType ?? 'subtask'}</a>
          </div>
          <Subtask id={subtask.taskId} timeline={timeline} />
        </li>
      ))}
      {hidden > 0 && (
        <li>
          <button onClick={() => setShown(2 * shown + pageSize)}>Show more of the other {number(hidden)}</button>
        </li>
      )}
    </ol>
  )
}

/** A large plan at a glance: one cell for each step, and each worker's share. */
function StepMap({ task }: { task: TaskResult }): VNode {
  const { steps } = task
  const completed = steps.filter(step => step.status === 'completed')
  const workers = [...new Set(completed.flatMap(step => step.worker ?? []))].toSorted()
  return (
    <li>
      <span class="cells" aria-hidden="true">
        {steps.map(step => (
          <i key={step.id} data-status={step.status} title={`${step.id}: ${statusOfStep(task, step)}`} />
        ))}
      </span>
      {workers.map(worker => {
        const own = completed.filter(step => step.worker === worker)
        const cost = own.reduce((sum, step) => sum + step.cost, 0)
        return (
          <p key={worker}>
            <Worker id={worker} />{' '}
            <span class="muted">
              completed {count(own.length, 'step')}
              {cost > 0 && ` for ${amount(cost)}`}
            </span>
          </p>
        )
      })}
    </li>
  )
}

/** The worker and the cost that a resumed task's step took over. They are not in its history. */
function EarlierAttempts({ step }: { step: TaskStepResult }): VNode | null {
  const cost = Number(toTyped(step.history.reduce((rest, attempt) => rest - attempt.cost, step.cost)))
  const worker = step.history.length === 0 && step.status === 'completed' ? step.worker : null
  if (!worker && cost === 0) return null
  return (
    <section class="attempt">
      <span>
        {worker && <Worker id={worker} />} <span class="muted">in an earlier attempt</span>
      </span>
      <span class="track" aria-hidden="true" />
      <span />
      <span class="number">{cost > 0 && amount(cost)}</span>
    </section>
  )
}

function Attempt({ attempt, step, timeline }: { attempt: TaskAttempt; step: TaskStepResult; timeline: Span }): VNode {
  const span = attempt.startedAt ? spanOf(attempt.startedAt, attempt.endedAt) : undefined
  const tone = attempt.endedAt ? 'good' : ''
  const percent = (ms: number): string => `${(100 * Math.max(0, ms)) / Math.max(1, timeline.end - timeline.start)}%`
  return (
    <section class="attempt">
      <span>{attempt.worker ? <Worker id={attempt.worker} /> : <span class="muted">{step.work === 'approval' ? 'your approval' : 'nested plan'}</span>}</span>
      <span class="track" aria-hidden="true">
        {span && <i class={attempt.error ? 'bad' : tone} style={{ marginLeft: percent(span.start - timeline.start), width: percent(span.end - span.start) }} />}
      </span>
      <span class="number muted">{span && lengthOf(span)}</span>
      <span class="number">{attempt.cost > 0 && amount(attempt.cost)}</span>
      {attempt.error && <p class="error">{attempt.error}</p>}
    </section>
  )
}

function Subtask({ id, timeline }: { id: string; timeline: Span }): VNode | undefined {
  const task = useTask(id).data
  return task && <Steps task={task} timeline={timeline} />
}
