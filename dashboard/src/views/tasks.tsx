import type { ListedTask, TaskResult } from '../../../sdk/typescript/src/api'
import { useQuery } from '../data'
import { amount, date, duration, pretty, toolName } from '../format'
import { QueryResult, Card, Empty, Peer, Status } from '../components'
import { peer } from '../peer'

// Each task pays for its subtasks from a dedicated session, whose ID is derived from the task ID.
const sessionOf = (taskId: string): string => `ses_${taskId}`
const isSubtask = (task: ListedTask): boolean => task.sessionId?.startsWith(sessionOf('task_')) === true

export function Tasks({ rest: [selected] }: { rest: string[] }) {
  const tasks = useQuery(async () => (await peer.recursive.list({ limit: 100 })).filter(t => !isSubtask(t)), 0, 3000)
  return (
    <>
      {selected && <Task id={selected} />}
      <Card title={selected ? 'All tasks' : 'Tasks'}>
        <QueryResult of={tasks}>
          {list =>
            list.length === 0 ? (
              <Empty title="No tasks yet">
                Delegate a task to agents on other peers: <code>hyperspace task run "…"</code>
              </Empty>
            ) : (
              <div class="scroll" tabIndex={0} role="region" aria-label="Tasks">
                <table>
                  <thead>
                    <tr>
                      <th>Started</th>
                      <th>Type</th>
                      <th>Status</th>
                      <th class="number">Duration</th>
                    </tr>
                  </thead>
                  <tbody>
                    {list.map(t => (
                      <tr key={t.taskId} class={t.taskId === selected ? 'selected' : ''}>
                        <td>
                          <a href={`#/tasks/${t.taskId}`}>{date(t.startedAt)}</a>
                        </td>
                        <td>{t.taskType ?? <span class="muted">any</span>}</td>
                        <td>
                          <Status of={t.status} />
                        </td>
                        <td class="number">{duration((t.endedAt ? Date.parse(t.endedAt) : Date.now()) - Date.parse(t.startedAt))}</td>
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

function Task({ id }: { id: string }) {
  const task = useQuery(() => peer.recursive.get({ taskId: id }), id, 2000, t => Boolean(t.endedAt))
  return (
    <Card title="Task" note={task.data && <Status of={task.data.status} />}>
      <QueryResult of={task}>
        {t => (
          <>
            <dl class="figures small">
              <div>
                <dt>Spent</dt>
                <dd>{amount(t.spent)}</dd>
              </div>
              <div>
                <dt>Budget</dt>
                <dd>{amount(t.budget)}</dd>
              </div>
              <div>
                <dt>Duration</dt>
                <dd>{duration((t.endedAt ? Date.parse(t.endedAt) : Date.now()) - Date.parse(t.startedAt))}</dd>
              </div>
            </dl>
            <ul class="tree">
              <Steps task={t} />
            </ul>
          </>
        )}
      </QueryResult>
    </Card>
  )
}

/** Renders a task's steps with their nested plans, followed by the subtasks that its workers started. */
function Steps({ task }: { task: TaskResult }) {
  const children = useQuery(() => peer.recursive.list({ sessionId: sessionOf(task.taskId) }), task.taskId, task.endedAt ? 0 : 2000)
  const subtasks = [...(children.data ?? [])].reverse().filter(subtask => !task.steps.some(step => step.taskId === subtask.taskId))
  return (
    <>
      {task.steps.map(step => (
        <li key={step.id}>
          <div>
            <Status of={step.status} /> <b>{step.id}</b> <span class="muted">{step.worker ? <>{toolName(step.worker)} on <Peer id={step.worker.split('/')[0]!} /></> : step.work}</span>
            {step.cost > 0 && <span class="money">{amount(step.cost)}</span>}
          </div>
          {(step.error ?? step.progress) && <p class={step.error ? 'error' : 'muted'}>{step.error ?? step.progress}</p>}
          {step.taskId && <Subtask id={step.taskId} />}
        </li>
      ))}
      {subtasks.map(subtask => (
        <li key={subtask.taskId}>
          <div>
            <Status of={subtask.status} /> <b>{subtask.taskType ?? 'subtask'}</b>
          </div>
          <Subtask id={subtask.taskId} />
        </li>
      ))}
      {task.output != null && (
        <li>
          <details>
            <summary>Output</summary>
            <pre>{pretty(task.output)}</pre>
          </details>
        </li>
      )}
    </>
  )
}

function Subtask({ id }: { id: string }) {
  const task = useQuery(() => peer.recursive.get({ taskId: id }), id, 2000, t => Boolean(t.endedAt))
  return (
    task.data && (
      <ul class="tree">
        <Steps task={task.data} />
      </ul>
    )
  )
}
