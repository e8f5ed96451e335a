import type { VNode } from 'preact'
import { useState } from 'preact/hooks'
import type { Resumption, Session, TaskResult } from '../../../../../sdk/typescript/src/api'
import { Confirm, Dialog, Form, QueryResult } from '../../components'
import { useQuery } from '../../data'
import { amount } from '../../format'
import { peer } from '../../peer'
import { belongsToWork, findOwnerTask } from '../batches'
import { AmountField, DailyLimit, TimeoutField, msPerSecond, parseAmount, toTimeoutMs, toTyped, useBudgetCheck } from '../budget'
import { TableCommand, isTable } from '../session/table'

const pollInterval = 3000

type Facts = Resumption & { session: Session | undefined }

async function loadResumption(taskId: string): Promise<Facts> {
  const resumption = (await peer.recursive.get({ taskId, progressOnly: true, withResumption: true })).resumption!
  const { sessionId } = resumption
  const session = sessionId && !belongsToWork(sessionId) ? await peer.state.get({ sessionId, from: -1, taskText: false }) : undefined
  return { ...resumption, session }
}

/** The next step for a task in its current state, and the links to its session and its other attempts. */
export function TaskActions({ task, onChanged }: { task: TaskResult; onChanged: () => void }): VNode {
  const query = useQuery(() => loadResumption(task.taskId), task.status, task.endedAt && task.status !== 'completed' ? pollInterval : 0)
  return (
    <div class="controls">
      {!task.endedAt && <Cancel taskId={task.taskId} onDone={onChanged} />}
      <QueryResult of={query}>
        {facts => {
          const { sessionId, session, resumedBy } = facts
          const parent = findOwnerTask(sessionId)
          const isUnfinished = (task.status === 'failed' || task.status === 'canceled') && !resumedBy
          return (
            <>
              {isUnfinished && <NextStep task={task} facts={facts} />}
              {resumedBy && <a href={`#/tasks/${resumedBy}`}>Later attempt</a>}
              {task.resumedFrom && <a href={`#/tasks/${task.resumedFrom}`}>Earlier attempt</a>}
              {session && <a href={`#/sessions/${session.id}`}>Show the {session.tasks.total > 1 ? 'batch' : 'session'}</a>}
              {parent && <a href={`#/tasks/${parent}`}>Show the parent task</a>}
            </>
          )
        }}
      </QueryResult>
    </div>
  )
}

function NextStep({ task, facts }: { task: TaskResult; facts: Facts }): VNode {
  const { sessionId, session, obstacle, stepLimit } = facts
  const [isOpen, setOpen] = useState(false)
  if (obstacle) return <p>{obstacle}</p>
  if (sessionId && belongsToWork(sessionId)) return <p>This is a subtask. It runs again when the caller of its parent task resumes that task.</p>
  if (session && isTable(session)) return <TableCommand session={session} />
  return (
    <>
      {stepLimit && <p>{stepLimit} Another try helps only with a cheaper or faster worker.</p>}
      <button class={stepLimit ? '' : 'primary'} onClick={() => setOpen(true)}>
        {stepLimit ? 'Try with the same limit' : 'Resume'}
      </button>
      {isOpen && <ResumeDialog task={task} facts={facts} onClose={() => setOpen(false)} />}
    </>
  )
}

function ResumeDialog({ task, facts: { session, timeoutMs }, onClose }: { task: TaskResult; facts: Facts; onClose: () => void }): VNode {
  // A limit that has proved too small is no useful default.
  const [budget, setBudget] = useState(
    task.error?.includes('BUDGET_EXCEEDED') ? '' : toTyped(Math.min(task.budget - task.spent, session?.budget.remaining ?? Infinity)),
  )
  const [seconds, setSeconds] = useState(timeoutMs && !task.error?.startsWith('TIMEOUT') ? String(timeoutMs / msPerSecond) : '')
  const checkBudget = useBudgetCheck(session)
  const cost = parseAmount(budget)
  const currency = session?.budget.currency ?? 'USDC'
  const total = session && toTyped(Math.max(session.budget.max, session.budget.spent + session.budget.reserved + (cost ?? 0)))
  async function resume(): Promise<void> {
    await checkBudget(Number(total))
    const next = await peer.recursive.resume({
      taskId: task.taskId,
      budget: toTyped(cost!),
      timeoutMs: toTimeoutMs(seconds),
      sessionBudget: total,
      once: true,
      wait: false,
    })
    location.hash = `#/tasks/${next.taskId}`
  }
  return (
    <Dialog title="Resume this task?" onClose={onClose}>
      <Form action="Resume" submit={resume} onDone={onClose} onCancel={onClose}>
        {task.error && <p class="error">{task.error}</p>}
        <p>
          Its unfinished steps go to workers again. Completed steps are not run or paid again. You can cancel it, but a worker that has started keeps its price.
        </p>
        <AmountField
          label={`Budget for the remaining steps, in ${currency}`}
          hint={`Spent so far: ${amount(task.spent)} ${currency}.`}
          value={budget}
          onChange={setBudget}
        />
        {cost !== undefined && (
          <p>
            <b>
              This may cost up to {amount(cost)} {currency} more.
            </b>
          </p>
        )}
        {session && total && (
          <p>
            {session.status === 'ended' ? 'Its session reopens and pays.' : 'Its session pays.'}
            {Number(total) > session.budget.max && ` The session’s budget rises from ${amount(session.budget.max)} to ${amount(total)} ${currency}.`}
            {session.tasks.total > 1 && ' No other task is resumed.'}
          </p>
        )}
        {timeoutMs && (
          <TimeoutField
            label="Time limit for the remaining steps, in seconds"
            hint={`The last attempt had ${timeoutMs / msPerSecond} s.`}
            value={seconds}
            onChange={setSeconds}
          />
        )}
        <DailyLimit cost={cost ?? 0} />
      </Form>
    </Dialog>
  )
}

function Cancel({ taskId, onDone }: { taskId: string; onDone: () => void }): VNode {
  const [isOpen, setOpen] = useState(false)
  const close = (): void => setOpen(false)
  function done(): void {
    close()
    onDone()
  }
  return (
    <>
      <button onClick={() => setOpen(true)}>Cancel task</button>
      {isOpen && (
        <Confirm
          title="Cancel this task?"
          action="Cancel task"
          dismiss="Keep it"
          danger
          submit={() => peer.recursive.cancel({ taskId })}
          onClose={close}
          onDone={done}
        >
          Its steps and subtasks stop, also on the workers’ peers. A worker that has started keeps its price. A canceled task can be resumed.
        </Confirm>
      )}
    </>
  )
}
