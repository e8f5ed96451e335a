import type { VNode } from 'preact'
import type { Session } from '../../../../../sdk/typescript/src/api'
import { Card, Empty, Money, QueryResult, Status } from '../../components'
import { useQuery } from '../../data'
import { count, duration, pretty, time, toolName } from '../../format'
import { getMember } from '../../json'
import { peer } from '../../peer'
import { BatchProgress, Failures, findLastUse, statusOfSession } from '../batches'
import { toTyped } from '../budget'
import { TaskList } from '../tasks'
import { SessionActions } from './actions'

const shownSteps = 200
const pollInterval = 3000

/** A session's budget, tasks and calls. An ended session is polled too, because a command can resume it. */
export function SessionDetail({ id }: { id: string }): VNode {
  const session = useQuery(() => peer.state.get({ sessionId: id, from: -shownSteps, taskText: false, withOutlay: true }), id, pollInterval)
  return (
    <Card title={session.data?.agentId ?? 'Session'} note={session.data && <Status of={statusOfSession(session.data, findLastUse(session.data))} />}>
      <QueryResult of={session}>
        {s => (
          <>
            <SessionActions session={s} onChanged={session.refresh} />
            <Budget session={s} />
            {s.tasks.total > 0 && <SessionTasks session={s} />}
            <Steps session={s} />
          </>
        )}
      </QueryResult>
    </Card>
  )
}

function Budget({ session: { budget, outlay } }: { session: Session }): VNode {
  const spent = outlay ?? budget.spent
  const figures = { Budget: budget.max, Spent: spent, Reserved: toTyped(budget.spent + budget.reserved - spent), Remaining: budget.remaining }
  return (
    <dl class="figures spending" data-used={budget.spent + budget.reserved > 0}>
      {Object.entries(figures).map(([title, value]) => (
        <div key={title}>
          <dt>{title}</dt>
          <dd>
            <Money of={value} currency={budget.currency} />
          </dd>
        </div>
      ))}
    </dl>
  )
}

function SessionTasks({ session: { id, tasks } }: { session: Session }): VNode {
  return (
    <>
      <h3>Tasks</h3>
      <BatchProgress of={tasks} />
      {tasks.waitReason && (
        <p>
          <span class="status warn">blocked</span> {tasks.waitReason}
        </p>
      )}
      <Failures of={tasks} />
      <TaskList sessionId={id} />
    </>
  )
}

function Steps({ session: { id, budget, trace, steps, tasks } }: { session: Session }): VNode {
  const calls = trace.filter(step => step.kind !== 'task')
  const earlier = steps - trace.length
  return (
    <>
      {calls.length === 0 ? (
        tasks.total === 0 && <Empty title="No steps yet" />
      ) : (
        <ol class="trace">
          {calls.toReversed().map(step => (
            <li key={step.index} class={step.ok ? '' : 'failed'}>
              <details>
                <summary>
                  <time dateTime={step.startedAt}>{time(step.startedAt)}</time>
                  <b class="long">{toolName(step.name)}</b>
                  <span class="muted">{duration(step.durationMs)}</span>
                  {step.cost > 0 && <Money of={step.cost} currency={budget.currency} />}
                </summary>
                {step.error && <p class="error">{step.error}</p>}
                {step.input !== null && <pre>{pretty(getMember(step, 'input'))}</pre>}
                {step.output !== null && <pre>{pretty(getMember(step, 'output'))}</pre>}
              </details>
            </li>
          ))}
        </ol>
      )}
      {earlier > 0 && steps > tasks.total && (
        <p class="muted">
          For {count(earlier, 'earlier step')}, run <code>hyperspace session get {id} --from 0</code>
        </p>
      )}
      <p class="muted">
        <code>{id}</code>
      </p>
    </>
  )
}
