import { useState } from 'preact/hooks'
import type { ReviewedLesson } from '../../../../sdk/typescript/src/api'
import { Confirm, Dialog, type DialogProps, Field, Form, LessonText, Status } from '../components'
import { peer } from '../peer'

const reach = 'An active lesson goes with any customer’s task.'

/** A lesson that a correction taught, with the reviewer's actions. */
export function TaughtLesson({ of: lesson, onChanged }: { of: ReviewedLesson; onChanged(): void }) {
  const [action, setAction] = useState<'approve' | 'reword' | 'reject'>()
  const dialog = { onClose: () => setAction(undefined), onDone: () => (setAction(undefined), onChanged()) }
  const { effects } = lesson
  return (
    <div class="taught">
      <p>
        <LessonText of={lesson.text} />
      </p>
      <small>
        <Status of={lesson.status} />
        {lesson.explanation && <span>because {lesson.explanation}</span>}
        {effects && lesson.status !== 'active' && (
          <button class="plain" onClick={() => setAction('approve')}>
            Approve
          </button>
        )}
        {effects && (
          <button class="plain" onClick={() => setAction('reword')}>
            Reword
          </button>
        )}
        {effects && (
          <button class="plain" onClick={() => setAction('reject')}>
            Reject
          </button>
        )}
      </small>
      {effects && action === 'approve' && (
        <Confirm
          title="Approve the lesson"
          action="Approve"
          subject={<blockquote>{lesson.text}</blockquote>}
          submit={() => peer.review.decide({ id: lesson.id, text: lesson.text })}
          {...dialog}
        >
          {`${effects.reword} ${reach}`}
        </Confirm>
      )}
      {effects && action === 'reword' && <Reword lesson={lesson} effect={effects.reword} {...dialog} />}
      {effects && action === 'reject' && (
        <Confirm
          title="Reject the lesson"
          action="Reject"
          danger
          subject={<blockquote>{lesson.text}</blockquote>}
          submit={() => peer.review.decide({ id: lesson.id, reject: true })}
          {...dialog}
        >
          {effects.reject}
        </Confirm>
      )}
    </div>
  )
}

function Reword({ lesson, effect, onClose, onDone }: DialogProps & { lesson: ReviewedLesson; effect: string }) {
  const [text, setText] = useState(lesson.text)
  return (
    <Dialog title="Reword the lesson" onClose={onClose}>
      <Form action="Save" submit={() => peer.review.decide({ id: lesson.id, text })} onDone={onDone} onCancel={onClose}>
        <Field label="Lesson" hint={`${effect} ${reach}`}>
          {id => <textarea id={id} rows={4} required autofocus value={text} onInput={e => setText(e.currentTarget.value)} />}
        </Field>
      </Form>
    </Dialog>
  )
}
