import type { VNode } from 'preact'
import { useRef, useState } from 'preact/hooks'
import type { Session } from '../../../../../sdk/typescript/src/api'
import { Confirm, Dialog, type DialogProps, Form } from '../../components'
import { amount, count } from '../../format'
import { peer } from '../../peer'
import { Failures, belongsToWork, findOwnerTask } from '../batches'
import { AmountField, DailyLimit, TimeoutField, parseAmount, toTimeoutMs, toTyped, useBudgetCheck } from '../budget'
import { TableCommand, isTable } from './table'

type Props = DialogProps & { session: Session }

const nounOf = (session: Session): string => (session.tasks.total > 1 ? 'batch' : 'session')

const countResumable = ({ tasks }: Session): number => tasks.failed - tasks.denied + tasks.canceled

const describeRunning = ({ runningTasks, runningCalls }: Session): string =>
  [runningTasks > 0 && count(runningTasks, 'task'), runningCalls > 0 && count(runningCalls, 'call')].filter(Boolean).join(' and ')

/** The next steps for a session: resuming its failed and canceled tasks, and canceling its open work. */
export function SessionActions({ session, onChanged }: { session: Session; onChanged: () => void }): VNode {
  const [action, setAction] = useState<'resume' | 'cancel'>()
  const onClose = (): void => setAction(undefined)
  function onDone(): void {
    onClose()
    onChanged()
  }
  const owner = findOwnerTask(session.id)
  const running = owner ? '' : describeRunning(session)
  const isResumable = countResumable(session) > 0 && !belongsToWork(session.id)
  return (
    <div class="controls">
      {isResumable && isTable(session) && <TableCommand session={session} />}
      {isResumable && !isTable(session) && (
        <button class="primary" onClick={() => setAction('resume')}>
          Resume {nounOf(session)}
        </button>
      )}
      {session.tasks.denied > 0 && <p>{count(session.tasks.denied, 'task')} with a denied approval cannot be resumed. Start new tasks instead.</p>}
      {running && <button onClick={() => setAction('cancel')}>Cancel {nounOf(session)}</button>}
      {running && <span>Unfinished: {running}</span>}
      {owner && <a href={`#/tasks/${owner}`}>Show the task</a>}
      {action === 'resume' && <ResumeDialog session={session} onClose={onClose} onDone={onDone} />}
      {action === 'cancel' && <CancelDialog session={session} onClose={onClose} onDone={onDone} />}
    </div>
  )
}

async function findLatestStart(sessionId: string): Promise<string | null> {
  const starts = (await peer.recursive.list({ sessionId, limit: 1000 })).map(task => task.startedAt)
  return starts.reduce<string | null>((latest, start) => (latest !== null && Date.parse(latest) > Date.parse(start) ? latest : start), null)
}

function ResumeDialog({ session, onClose, onDone }: Props): VNode {
  const { tasks, budget } = session
  const [total, setTotal] = useState(toTyped(budget.max))
  const [each, setEach] = useState('')
  const [seconds, setSeconds] = useState('')
  const checkBudget = useBudgetCheck(session)
  const max = parseAmount(total)
  const cost = Math.max(0, (max ?? 0) - budget.spent)
  const startedUntil = useRef<string | null>(null)
  async function resume(): Promise<void> {
    await checkBudget(max!)
    // The time is read once, so that a retry after a lost reply does not resume the attempts that the first request started.
    startedUntil.current ??= await findLatestStart(session.id)
    await peer.state.resume({
      sessionId: session.id,
      budget: total.trim(),
      taskBudget: each.trim() || null,
      taskTimeoutMs: toTimeoutMs(seconds),
      startedUntil: startedUntil.current,
      from: -1,
    })
  }
  return (
    <Dialog title={`Resume this ${nounOf(session)}?`} onClose={onClose}>
      <Form action="Resume" submit={resume} onDone={onDone} onCancel={onClose}>
        <Failures of={{ ...tasks, failures: tasks.failures.slice(0, 1) }} />
        <p>
          Workers receive {count(countResumable(session), 'failed or canceled task')} again. Completed work is not run or paid again. You can cancel the{' '}
          {nounOf(session)}, but a worker that has started keeps its price.
        </p>
        <AmountField
          label={`New total budget, in ${budget.currency}`}
          hint={`Spent so far: ${amount(budget.spent)} of ${amount(budget.max)} ${budget.currency}.`}
          value={total}
          onChange={setTotal}
        />
        {max !== undefined && (
          <p>
            <b>
              This may cost up to {amount(cost)} {budget.currency} more.
            </b>
            {max < budget.max && ` It lowers the budget from ${amount(budget.max)} ${budget.currency}.`}
          </p>
        )}
        <DailyLimit cost={cost} />
        <AmountField
          label="Budget for each task’s remaining steps (optional)"
          hint="Each task may spend this much more, on top of its cost so far. A step’s own budget in a plan does not change."
          isOptional
          value={each}
          onChange={setEach}
        />
        {tasks.failures.some(failure => failure.reason.startsWith('TIMEOUT')) && (
          <TimeoutField
            label="Time limit for each task, in seconds (optional)"
            hint="Some tasks timed out. Without a new limit, they have the same one again. A step’s own limit in a plan does not change."
            isOptional
            value={seconds}
            onChange={setSeconds}
          />
        )}
      </Form>
    </Dialog>
  )
}

function CancelDialog({ session, ...dialog }: Props): VNode {
  const noun = nounOf(session)
  const undo = belongsToWork(session.id) ? 'This cannot be undone.' : 'Canceled tasks can be resumed, but calls cannot.'
  return (
    <Confirm
      {...dialog}
      title={`Cancel this ${noun}?`}
      action={`Cancel ${noun}`}
      dismiss="Keep it"
      danger
      submit={() => peer.state.cancel({ sessionId: session.id, from: -1 })}
    >
      {`Its tasks and calls stop, also on the workers’ peers, and the program that began it can add no more work. A worker that has started keeps its price. ${undo}`}
    </Confirm>
  )
}
