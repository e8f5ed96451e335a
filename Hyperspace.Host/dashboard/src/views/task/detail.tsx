import type { VNode } from 'preact'
import type { TaskResult } from '../../../../../sdk/typescript/src/api'
import { Card, QueryResult, Status, When } from '../../components'
import { amount, pretty } from '../../format'
import { getMember } from '../../json'
import { Progress } from '../batches'
import { Files } from '../files'
import { TaskActions } from './actions'
import { lengthOf, spanOf, statusOfTask, useProgress, useTask } from './queries'
import { Question } from './question'
import { Steps } from './steps'

export function Task({ id }: { id: string }): VNode {
  const task = useTask(id)
  const steps = useProgress(id)
  return (
    <Card title="Task" note={task.data && <Status of={statusOfTask(task.data.status, steps)} />}>
      <QueryResult of={task}>
        {t => (
          <>
            <h3>Request</h3>
            <pre tabIndex={0}>{pretty(getMember(t, 'input') ?? null)}</pre>
            <Files of={t.input} />
            {t.error && <p class="error outcome">{t.error}</p>}
            {!t.endedAt && steps?.waitReason && <p class="warn outcome">{steps.waitReason}</p>}
            {t.questions.map(question => (
              <Question key={`${question.stepId} ${question.round}`} taskId={id} question={question} onDone={task.refresh} />
            ))}
            <TaskActions task={t} onChanged={task.refresh} />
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
                <dd>
                  <When at={t.startedAt} />
                </dd>
              </div>
              <div>
                <dt>Duration</dt>
                <dd>{lengthOf(spanOf(t.startedAt, t.endedAt))}</dd>
              </div>
            </dl>
            {steps && steps.total > 1 && <Progress of={steps} isRunning={!t.endedAt} />}
            <h3>Timeline</h3>
            <Steps task={t} timeline={spanOf(t.startedAt, t.endedAt)} />
            <Output task={t} />
          </>
        )}
      </QueryResult>
    </Card>
  )
}

function Output({ task }: { task: TaskResult }): VNode | null {
  const texts = [task.text, getMember(task, 'output')].filter(part => part !== null).map(pretty)
  return texts.length === 0 ? null : (
    <>
      <h3>Output</h3>
      {texts.map(text => (
        <pre key={text} tabIndex={0}>
          {text}
        </pre>
      ))}
      <Files of={task.output} />
    </>
  )
}
