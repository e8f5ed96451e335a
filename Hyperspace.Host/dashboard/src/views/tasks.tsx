import { useState } from 'preact/hooks'
import type { ListedTask, OpenQuestion, TaskAttempt, TaskResult, TaskStepResult } from '../../../../sdk/typescript/src/api'
import { type Query, useQuery } from '../data'
import { amount, count, duration, number, pretty, toolName } from '../format'
import { QueryResult, Card, Confirm, Dialog, Empty, Field, Form, Peer, Status, When } from '../components'
import { peer } from '../peer'
import { type Batch, BatchProgress, type Job, isBatch, isSubtask, nameOfBatch, sessionOf, statusOfBatch, useJobs } from './batches'
import { Files } from './files'
import { Progress, Slots, describe, useLoads, useProgress } from './work'

const pageSize = 20
const maxListed = 1000
const firstSteps = 8
const urgency = ['failed', 'input-required', 'working', 'completed', 'waiting', 'canceled']

const useTask = (id: string) => useQuery(() => peer.recursive.get({ taskId: id, withInput: true }), id, 2000, task => Boolean(task.endedAt))

/** A period in Unix milliseconds. */
interface Span {
  start: number
  end: number
}

const spanOf = (startedAt: string, endedAt: string | null): Span => ({ start: Date.parse(startedAt), end: endedAt ? Date.parse(endedAt) : Date.now() })
const lengthOf = (span: Span): string => duration(span.end - span.start)

export function Tasks({ rest: [selected] }: { rest: string[] }) {
  const [onlyFailed, setOnlyFailed] = useState(false)
  const loads = useLoads()
  return (
    <>
      {selected && <Task key={selected} id={selected} />}
      {!selected && loads.length > 0 && (
        <Card title="Your slots">
          <ul class="rows">{loads.slice(0, pageSize).map(tool => <Slots key={tool.id} name={tool.name} load={tool.load} />)}</ul>
        </Card>
      )}
      <Card
        title={onlyFailed ? 'Failed tasks' : selected ? 'All tasks' : 'Tasks'}
        note={<button onClick={() => setOnlyFailed(!onlyFailed)}>{onlyFailed ? 'Show all' : 'Show failed'}</button>}
      >
        {onlyFailed ? <FilteredTasks status="failed" selected={selected} /> : <AllJobs selected={selected} />}
      </Card>
    </>
  )
}

function AllJobs({ selected }: { selected: string | undefined }) {
  const [shown, setShown] = useState(pageSize)
  return <JobTable jobs={useJobs()} empty="No tasks yet" selected={selected} shown={shown} onMore={setShown} />
}

/** The latest tasks of one session, or with one status. */
export function FilteredTasks({ sessionId, status, selected }: { sessionId?: string; status?: ListedTask['status'] | undefined; selected?: string | undefined }) {
  const [shown, setShown] = useState(pageSize)
  const load = () => peer.recursive.list({ sessionId: sessionId ?? null, status: status ?? null, limit: Math.min(shown + 1, maxListed) })
  const tasks = useQuery(load, `${sessionId} ${status}`, 3000)
  const more = (count: number) => (setShown(count), tasks.refresh())
  return <JobTable jobs={tasks} empty={status ? `No ${status} tasks` : 'No tasks yet'} selected={selected} shown={shown} onMore={more} />
}

function JobTable({ jobs, empty, selected, shown, onMore }: { jobs: Query<Job[]>; empty: string; selected: string | undefined; shown: number; onMore(shown: number): void }) {
  return (
    <QueryResult of={jobs}>
      {list =>
        list.length === 0 ? (
          <Empty title={empty}>
            Delegate a task to agents on other peers: <code>hyperspace task run "…"</code>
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
            {list.length > shown && <button class="more" onClick={() => onMore(shown + pageSize)}>Show older tasks</button>}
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
      <td class="number spending" data-name="Spent" data-used={batch.tasks.cost > 0}>{amount(batch.tasks.cost)}</td>
    </tr>
  )
}

function Row({ listed, isSelected }: { listed: ListedTask; isSelected: boolean }) {
  const { data: task, error } = useTask(listed.taskId)
  const workers = [...new Set(task?.steps.flatMap(step => step.worker ?? []))]
  const failures = task?.steps.flatMap(step => step.history).filter(attempt => attempt.error).length ?? 0
  return (
    <tr class={isSelected ? 'selected' : ''}>
      <td class="request">
        <a href={`#/tasks/${listed.taskId}`} onClick={() => scrollTo(0, 0)}>{task ? describe(task.input) : error ? listed.taskId : '…'}</a>
        {listed.taskType && <small class="muted">{isSubtask(listed) ? `subtask: ${listed.taskType}` : listed.taskType}</small>}
        {task?.error && <p class="error reason">{task.error}</p>}
        {!listed.endedAt && <TaskProgress id={listed.taskId} />}
      </td>
      <td class="worker" data-name="Worker">
        <span>
          {workers[0] ? <Worker id={workers[0]} /> : '–'}
          {workers.length > 1 && <small class="muted"> and {workers.length - 1} more</small>}
        </span>
      </td>
      <td data-name="Status">
        <span>
          <Status of={task?.status ?? listed.status} />
          {failures > 0 && <small class="error">{failures} failed {failures === 1 ? 'attempt' : 'attempts'}</small>}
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

function TaskProgress({ id }: { id: string }) {
  const task = useProgress(id)
  return task?.progress && task.progress.total > 1 && <Progress of={task.progress} isRunning={!task.endedAt} />
}

const Worker = ({ id }: { id: string }) => (
  <>
    {toolName(id)} on <Peer id={id.split('/')[0]!} />
  </>
)

function Task({ id }: { id: string }) {
  const task = useTask(id)
  return (
    <Card title="Task" note={task.data && <Status of={task.data.status} />}>
      <QueryResult of={task}>
        {t => (
          <>
            <h3>Request</h3>
            <pre tabIndex={0}>{pretty(t.input ?? null)}</pre>
            <Files of={t.input} />
            {t.error && <p class="error outcome">{t.error}</p>}
            {t.status === 'failed' && <Resume taskId={id} />}
            {t.resumedFrom && <p><a href={`#/tasks/${t.resumedFrom}`}>Earlier attempt</a></p>}
            {t.questions.map(question => (
              <Question key={question.stepId} taskId={id} question={question} onDone={task.refresh} />
            ))}
            <dl class="figures outcome">
              <div class="spending" data-used={t.spent > 0}>
                <dt>Spent</dt>
                <dd>{amount(t.spent)}</dd>
              </div>
              <div class="spending">
                <dt>Budget</dt>
                <dd>{amount(t.budget)}</dd>
              </div>
              <div>
                <dt>Started</dt>
                <dd><When at={t.startedAt} /></dd>
              </div>
              <div>
                <dt>Duration</dt>
                <dd>{lengthOf(spanOf(t.startedAt, t.endedAt))}</dd>
              </div>
            </dl>
            <TaskProgress id={id} />
            <h3>Timeline</h3>
            <Steps task={t} timeline={spanOf(t.startedAt, t.endedAt)} />
            <Output task={t} />
          </>
        )}
      </QueryResult>
    </Card>
  )
}

function Output({ task }: { task: TaskResult }) {
  const texts = [task.text, task.output].filter(part => part != null).map(pretty)
  return texts.length === 0 ? null : (
    <>
      <h3>Output</h3>
      {texts.map(text => <pre key={text} tabIndex={0}>{text}</pre>)}
      <Files of={task.output} />
    </>
  )
}

function Resume({ taskId }: { taskId: string }) {
  const [isOpen, setOpen] = useState(false)
  const close = () => setOpen(false)
  const resume = async () => (location.hash = `#/tasks/${(await peer.recursive.resume({ taskId, wait: false })).taskId}`)
  return (
    <div class="actions">
      <button class="primary" onClick={() => setOpen(true)}>Resume</button>
      {isOpen && (
        <Confirm title="Resume this task?" action="Resume" submit={resume} onClose={close} onDone={close}>
          The failed steps run again with their answers, within the unspent budget. Completed steps are not paid again.
        </Confirm>
      )}
    </div>
  )
}

function Question({ taskId, question, onDone }: { taskId: string; question: OpenQuestion; onDone(): void }) {
  const [action, setAction] = useState<'Approve' | 'Deny' | 'Answer'>()
  const [text, setText] = useState('')
  const answer = (input: unknown) => peer.recursive.answer({ taskId, stepId: question.stepId, input, wait: false })
  const close = () => setAction(undefined)
  const done = () => (close(), onDone())
  return (
    <div class="question">
      <p><b>{question.stepId}:</b> {question.text}</p>
      {question.data != null && <pre tabIndex={0}>{pretty(question.data)}</pre>}
      <Files of={question.data} />
      <div class="actions">
        {(question.approval ? (['Approve', 'Deny'] as const) : (['Answer'] as const)).map(name => (
          <button key={name} class={name === 'Deny' ? '' : 'primary'} onClick={() => setAction(name)}>{name}</button>
        ))}
      </div>
      {action === 'Answer' ? (
        <Dialog title="Answer the worker" onClose={close}>
          <Form action="Send" submit={() => answer(text)} onDone={done} onCancel={close}>
            <Field label={question.text} hint="The worker charges its price again, within the task's budget.">
              {id => <textarea id={id} required autofocus value={text} onInput={e => setText(e.currentTarget.value)} />}
            </Field>
          </Form>
        </Dialog>
      ) : (
        action && (
          <Confirm title={`${action} this step?`} action={action} danger={action === 'Deny'} subject={<blockquote>{question.text}</blockquote>} submit={() => answer(action === 'Approve')} onClose={close} onDone={done}>
            {action === 'Approve' ? 'The task continues and pays for its remaining steps.' : 'The task ends and cannot be resumed.'}
          </Confirm>
        )
      )}
    </div>
  )
}

/** Renders a task's steps with their nested plans, followed by the subtasks that its workers started. All bars share one time axis. */
function Steps({ task, timeline }: { task: TaskResult; timeline: Span }) {
  const children = useQuery(() => peer.recursive.list({ sessionId: sessionOf(task.taskId) }), task.taskId, task.endedAt ? 0 : 2000)
  const subtasks = [...(children.data ?? [])].reverse().filter(subtask => !task.steps.some(step => step.taskId === subtask.taskId))
  const isLarge = task.steps.length > pageSize
  const [shown, setShown] = useState(isLarge ? firstSteps : pageSize)
  const steps = isLarge ? [...task.steps].sort((a, b) => urgency.indexOf(a.status) - urgency.indexOf(b.status)) : task.steps
  const hidden = steps.slice(shown).length + subtasks.slice(shown).length
  return (
    <ol class="tree">
      {isLarge && <StepMap steps={task.steps} />}
      {steps.slice(0, shown).map(step => (
        <li key={step.id}>
          <div>
            <Status of={step.status} /> <b>{step.id}</b> <span class="muted">{toolName(step.work)}</span>
          </div>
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
      {hidden > 0 && <li><button onClick={() => setShown(2 * shown + pageSize)}>Show more of the other {number(hidden)}</button></li>}
    </ol>
  )
}

/** A large plan at a glance: one cell for each step, and each worker's share. */
function StepMap({ steps }: { steps: TaskStepResult[] }) {
  const completed = steps.filter(step => step.status === 'completed')
  const workers = [...new Set(completed.flatMap(step => step.worker ?? []))].sort()
  return (
    <li>
      <span class="cells" aria-hidden="true">{steps.map(step => <i key={step.id} data-status={step.status} title={`${step.id}: ${step.status}`} />)}</span>
      {workers.map(worker => {
        const own = completed.filter(step => step.worker === worker)
        const cost = own.reduce((sum, step) => sum + step.cost, 0)
        return <p key={worker}><Worker id={worker} /> <span class="muted">completed {count(own.length, 'step')}{cost > 0 && ` for ${amount(cost)}`}</span></p>
      })}
    </li>
  )
}

function Attempt({ attempt, step, timeline }: { attempt: TaskAttempt; step: TaskStepResult; timeline: Span }) {
  const span = attempt.startedAt ? spanOf(attempt.startedAt, attempt.endedAt) : undefined
  const percent = (ms: number) => `${(100 * Math.max(0, ms)) / Math.max(1, timeline.end - timeline.start)}%`
  return (
    <section class="attempt">
      <span>{attempt.worker ? <Worker id={attempt.worker} /> : <span class="muted">{step.work === 'approval' ? 'your approval' : 'nested plan'}</span>}</span>
      <span class="track" aria-hidden="true">
        {span && <i class={attempt.error ? 'bad' : attempt.endedAt ? 'good' : ''} style={{ marginLeft: percent(span.start - timeline.start), width: percent(span.end - span.start) }} />}
      </span>
      <span class="number muted">{span && lengthOf(span)}</span>
      <span class="number">{attempt.cost > 0 && amount(attempt.cost)}</span>
      {attempt.error && <p class="error">{attempt.error}</p>}
    </section>
  )
}

function Subtask({ id, timeline }: { id: string; timeline: Span }) {
  const task = useTask(id).data
  return task && <Steps task={task} timeline={timeline} />
}
