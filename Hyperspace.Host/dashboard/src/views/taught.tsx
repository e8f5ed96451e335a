import { useState } from 'preact/hooks'
import type { ReviewedLesson } from '../../../../sdk/typescript/src/api'
import { Confirm, Dialog, type DialogProps, Field, Form, LessonText, Status } from '../components'
import { peer } from '../peer'

/** A lesson that a correction taught, with the reviewer's actions. */
export function TaughtLesson({ of: lesson, onChanged }: { of: ReviewedLesson; onChanged(): void }) {
  const [action, setAction] = useState<'approve' | 'reword' | 'reject'>()
  const dialog = { onClose: () => setAction(undefined), onDone: () => (setAction(undefined), onChanged()) }
  return (
    <div class="taught">
      <p>
        <LessonText of={lesson.text} />
      </p>
      <small>
        <Status of={lesson.status} />
        {lesson.explanation && <span>because {lesson.explanation}</span>}
        {lesson.status === 'held' && (
          <button class="plain" onClick={() => setAction('approve')}>
            Approve
          </button>
        )}
        {lesson.status !== 'retired' && (
          <button class="plain" onClick={() => setAction('reword')}>
            Reword
          </button>
        )}
        {lesson.status !== 'retired' && (
          <button class="plain" onClick={() => setAction('reject')}>
            Reject
          </button>
        )}
      </small>
      {action === 'approve' && (
        <Confirm
          title="Approve the lesson"
          action="Approve"
          subject={<blockquote>{lesson.text}</blockquote>}
          submit={() => peer.review.decide({ id: lesson.id, text: lesson.text })}
          {...dialog}
        >
          Agents and workers then receive it with any customer’s task.
        </Confirm>
      )}
      {action === 'reword' && <Reword lesson={lesson} {...dialog} />}
      {action === 'reject' && (
        <Confirm
          title="Reject the lesson"
          action="Reject"
          danger
          subject={<blockquote>{lesson.text}</blockquote>}
          submit={() => peer.review.decide({ id: lesson.id, reject: true })}
          {...dialog}
        >
          This peer’s agents stop receiving it, and so do the circle’s if this peer is an admin. Only the operator can restore it.
        </Confirm>
      )}
    </div>
  )
}

function Reword({ lesson, onClose, onDone }: DialogProps & { lesson: ReviewedLesson }) {
  const [text, setText] = useState(lesson.text)
  return (
    <Dialog title="Reword the lesson" onClose={onClose}>
      <Form action="Save" submit={() => peer.review.decide({ id: lesson.id, text })} onDone={onDone} onCancel={onClose}>
        <Field label="Lesson" hint="Saving approves it. Agents receive your wording with any customer’s task.">
          {id => <textarea id={id} rows={4} required autofocus value={text} onInput={e => setText(e.currentTarget.value)} />}
        </Field>
      </Form>
    </Dialog>
  )
}
