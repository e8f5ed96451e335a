import { useState } from 'preact/hooks'
import type { ListedSession, Session } from '../../../../sdk/typescript/src/api'
import { useQuery } from '../data'
import { count, duration, number, pretty, time, toolName } from '../format'
import { QueryResult, Bar, Card, Confirm, Empty, Money, Status, When } from '../components'
import { peer } from '../peer'
import { BatchProgress, Failures, countOpen } from './batches'
import { FilteredTasks } from './tasks'

const idleAfterMs = 15 * 60_000
const shownSteps = 200
const filters = { All: undefined, Asking: 'input-required', Failed: 'failed' } as const

/** An agent that crashes or is killed never ends its session. */
function statusOf({ status, budget, tasks }: Session | ListedSession, lastUsedAt: string): string {
  const isIdle = status === 'active' && budget.reserved + countOpen(tasks) === 0 && Date.now() - Date.parse(lastUsedAt) > idleAfterMs
  return isIdle ? 'idle' : status
}

/** A worker gets a session for every step that it serves, and rarely spends from it. */
const isUnusedWork = ({ id, steps, budget }: ListedSession) => id.startsWith('ses_work_') && steps + budget.reserved === 0

export function Sessions({ rest: [selected] }: { rest: string[] }) {
  const query = useQuery(() => peer.state.list({ limit: 100 }), 0, 5000)
  const sessions = { ...query, data: query.data?.filter(session => !isUnusedWork(session)) }
  const hidden = query.data?.filter(isUnusedWork).length ?? 0
  return (
    <>
      {selected && <Trace id={selected} />}
      <Card title={selected ? 'All sessions' : 'Sessions'} note={hidden > 0 && <small class="muted">{count(hidden, 'unused session')} of workers hidden</small>}>
        <QueryResult of={sessions}>
          {list =>
            list.length === 0 ? (
              <Empty title="No recent sessions">When an agent starts a session with a budget, its calls and payments appear here.</Empty>
            ) : (
              <div class="scroll" tabIndex={0} role="region" aria-label="Sessions">
                <table class="sessions stack">
                  <thead>
                    <tr>
                      <th>Agent</th>
                      <th>Started</th>
                      <th>Status</th>
                      <th class="number">Steps</th>
                      <th class="number spending">Spent</th>
                      <th class="spending">Budget used</th>
                    </tr>
                  </thead>
                  <tbody>
                    {list.map(s => (
                      <tr key={s.id} class={s.id === selected ? 'selected' : ''}>
                        <td>
                          <a href={`#/sessions/${s.id}`}>{s.agentId ?? (s.id.startsWith('ses_task_') ? `Task …${s.id.slice(-6)}` : 'Unnamed agent')}</a>
                        </td>
                        <td data-name="Started">
                          <When at={s.startedAt} />
                        </td>
                        <td data-name="Status">
                          <Status of={statusOf(s, s.lastUsedAt)} />
                        </td>
                        <td class="number" data-name="Steps">{number(s.steps)}</td>
                        <td class="number spending" data-name="Spent" data-used={s.budget.spent + s.budget.reserved > 0}>
                          <Money of={s.budget.spent} currency={s.budget.currency} />
                        </td>
                        <td class="spending">
                          <Bar value={s.budget.spent + s.budget.reserved} max={s.budget.max} label={`${s.budget.spent} of ${s.budget.max} ${s.budget.currency}`} />
                        </td>
                      </tr>
                    ))}
                  </tbody>
                </table>
              </div>
            )
          }
        </QueryResult>
      </Card>
    </>
  )
}

function Trace({ id }: { id: string }) {
  const session = useQuery(() => peer.state.get({ sessionId: id, from: -shownSteps, taskText: false }), id, 3000, s => s.status !== 'active' && s.runningTasks + s.runningCalls === 0)
  return (
    <Card title={session.data?.agentId ?? 'Session'} note={session.data && <Status of={statusOf(session.data, (session.data.trace.at(-1) ?? session.data).startedAt)} />}>
      <QueryResult of={session}>
        {s => (
          <>
            <Running session={s} onCanceled={session.refresh} />
            <Budget session={s} />
            {s.tasks.total > 0 && <SessionTasks key={id} session={s} />}
            <Steps session={s} />
          </>
        )}
      </QueryResult>
    </Card>
  )
}

function Running({ session: { id, runningTasks, runningCalls }, onCanceled }: { session: Session; onCanceled(): void }) {
  const [isOpen, setOpen] = useState(false)
  const close = () => setOpen(false)
  if (runningTasks + runningCalls === 0 || id.startsWith('ses_task_')) return null
  return (
    <div class="actions">
      <span>Unfinished: {count(runningTasks, 'task')} and {count(runningCalls, 'call')}</span>
      <button onClick={() => setOpen(true)}>Cancel session</button>
      {isOpen && (
        <Confirm title="Cancel this session?" action="Cancel session" danger submit={() => peer.state.cancel({ sessionId: id, from: -1 })} onClose={close} onDone={() => (close(), onCanceled())}>
          The session ends, and its tasks and calls stop. A worker that has started keeps its price.
        </Confirm>
      )}
    </div>
  )
}

function Budget({ session: { budget } }: { session: Session }) {
  return (
    <dl class="figures spending" data-used={budget.spent + budget.reserved > 0}>
      <div>
        <dt>Spent</dt>
        <dd>
          <Money of={budget.spent} currency={budget.currency} />
        </dd>
      </div>
      <div>
        <dt>Reserved</dt>
        <dd>
          <Money of={budget.reserved} currency={budget.currency} />
        </dd>
      </div>
      <div>
        <dt>Remaining</dt>
        <dd>
          <Money of={budget.remaining} currency={budget.currency} />
        </dd>
      </div>
    </dl>
  )
}

function SessionTasks({ session: { id, tasks } }: { session: Session }) {
  const [filter, setFilter] = useState<keyof typeof filters>('All')
  return (
    <>
      <h3>Tasks</h3>
      <BatchProgress of={tasks} />
      {tasks.waitReason && <p><span class="status warn">blocked</span> {tasks.waitReason}</p>}
      <Failures of={tasks} />
      <div class="actions">
        {(Object.keys(filters) as (keyof typeof filters)[]).map(name => (
          <button key={name} class={name === filter ? 'primary' : ''} aria-pressed={name === filter} onClick={() => setFilter(name)}>{name}</button>
        ))}
      </div>
      <FilteredTasks sessionId={id} status={filters[filter]} />
    </>
  )
}

function Steps({ session: { id, budget, trace, steps, tasks } }: { session: Session }) {
  const calls = trace.filter(step => step.kind !== 'task')
  const earlier = steps - trace.length
  return (
    <>
      {calls.length === 0 ? (
        tasks.total === 0 && <Empty title="No steps yet" />
      ) : (
        <ol class="trace">
          {[...calls].reverse().map(step => (
            <li key={step.index} class={step.ok ? '' : 'failed'}>
              <details>
                <summary>
                  <time dateTime={step.startedAt}>{time(step.startedAt)}</time>
                  <b>{toolName(step.name)}</b>
                  <span class="muted">{duration(step.durationMs)}</span>
                  {step.cost > 0 && <Money of={step.cost} currency={budget.currency} />}
                </summary>
                {step.error && <p class="error">{step.error}</p>}
                {step.input != null && <pre>{pretty(step.input)}</pre>}
                {step.output != null && <pre>{pretty(step.output)}</pre>}
              </details>
            </li>
          ))}
        </ol>
      )}
      {earlier > 0 && steps > tasks.total && <p class="muted">For {count(earlier, 'earlier step')}, run <code>hyperspace session get {id} --from 0</code></p>}
      <p class="muted">
        <code>{id}</code> {id.startsWith('ses_task_') && <a href={`#/tasks/${id.slice('ses_'.length)}`}>Show the task</a>}
      </p>
    </>
  )
}
