import type { JSX } from 'preact'
import type { AcceptedRun, ReviewedCorrection } from '../../../../../sdk/typescript/src/api'
import { Card, Empty } from '../../components'
import { summarize } from '../../json-text'
import { TaughtLesson } from '../taught'
import { type Draft, discardDraft, drafts } from './storage'

const describeDraft = ({ text = '', fields = {}, remark = '' }: Draft): string =>
  [text, ...Object.entries(fields).map(([name, value]) => `${name}: ${value}`), remark].filter(Boolean).join(', ') || 'An emptied answer'

/** The drafts of the runs that are not on the screen. Renders nothing without any. */
export function Drafts({ except, onOpen }: { except: string | null; onOpen(runId: string, taskType: string): void }): JSX.Element | null {
  const others = drafts.value.filter(item => item.runId !== except)
  if (others.length === 0) return null
  return (
    <Card title="Your unsaved drafts">
      <ul class="lessons">
        {others.map(({ runId, taskType, draft }) => (
          <li key={runId}>
            <div>
              <p class="draft">{describeDraft(draft)}</p>
              <small>
                <span>#{taskType}</span>
                <button type="button" class="plain" onClick={() => onOpen(runId, taskType)}>
                  Continue
                </button>
                <button type="button" class="plain" onClick={() => discardDraft(runId)}>
                  Discard draft
                </button>
              </small>
            </div>
          </li>
        ))}
      </ul>
    </Card>
  )
}

const RunButton = ({ task, onClick }: { task: string; onClick(): void }): JSX.Element => (
  <p>
    <button type="button" class="plain" title="Show or change your rating" onClick={onClick}>
      {summarize(task).split('\n')[0] || 'Run without a task description'}
    </button>
  </p>
)

/** The answers that the reviewer accepted last. Renders nothing without any. */
export function Accepted({ of: runs, onOpen }: { of: AcceptedRun[]; onOpen(runId: string): void }): JSX.Element | null {
  if (runs.length === 0) return null
  return (
    <Card title="You accepted">
      <div class="runs">
        {runs.map(({ runId, task }) => (
          <RunButton key={runId} task={task} onClick={() => onOpen(runId)} />
        ))}
      </div>
    </Card>
  )
}

/** The reviewer's latest corrections, with the lessons that they taught. */
export const Corrections = (props: { of: ReviewedCorrection[]; onOpen(runId: string): void; onChanged(): void }): JSX.Element => (
  <Card title="Your corrections">
    {props.of.length === 0 && <Empty title="None yet">Correct an answer to see the lesson that the agent draws from it.</Empty>}
    <ul class="lessons">
      {props.of.map(({ runId, task, text, remark, redaction, explanation, lessons }) => (
        <li key={runId}>
          <div>
            <div class="runs">
              <RunButton task={task} onClick={() => props.onOpen(runId)} />
              <p>
                <b>You:</b> {[summarize(text), remark].filter(Boolean).join('\n') || 'marked it as wrong'}
              </p>
            </div>
            {redaction && <small>{redaction}</small>}
            {explanation && <small>{explanation}</small>}
            {lessons.map(lesson => (
              <TaughtLesson key={lesson.id} of={lesson} onChanged={props.onChanged} />
            ))}
          </div>
        </li>
      ))}
    </ul>
  </Card>
)
