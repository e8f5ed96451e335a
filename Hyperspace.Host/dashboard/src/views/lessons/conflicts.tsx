import type { JSX } from 'preact'
import type { Lesson, LessonConflict } from '../../../../../sdk/typescript/src/api'
import { Confirm, Dialog, Form, LessonText, QueryResult } from '../../components'
import { useQuery } from '../../data'
import { peer } from '../../peer'
import type { OpenDialog } from './actions'
import type { FormProps } from './forms'
import { shortId } from './labels'

function ReplaceDialog({ lesson, old, onClose, onDone }: FormProps & { lesson: Lesson; old: LessonConflict }): JSX.Element {
  const query = useQuery(() => peer.lessons.get({ id: old.id }), old.id)
  async function submit(): Promise<Lesson> {
    const { audience } = await peer.lessons.get({ id: old.id })
    return await peer.lessons.add({ text: lesson.text, replaces: old.id, audience: audience === 'public' ? audience : null, before: lesson.before ?? [] })
  }
  return (
    <Dialog title="Replace the earlier lesson?" onClose={onClose}>
      <Form action="Replace" submit={submit} onDone={saved => onDone(saved as Lesson)} onCancel={onClose}>
        <blockquote>{old.text}</blockquote>
        <p>Its new text:</p>
        <blockquote>{lesson.text}</blockquote>
        <QueryResult of={query}>{({ actions }) => <p>{actions?.find(action => action.name === 'edit')?.effect}</p>}</QueryResult>
      </Form>
    </Dialog>
  )
}

function KeepDialog({ lesson, onClose, onDone }: FormProps & { lesson: Lesson }): JSX.Element {
  const approval = lesson.status === 'active' ? undefined : lesson.actions?.find(action => action.name === 'approve')
  return (
    <Confirm
      title="Confirm that the lesson is right?"
      action="Confirm"
      subject={<blockquote>{lesson.text}</blockquote>}
      submit={() => peer.lessons.review({ ids: [lesson.id], decision: 'confirm' })}
      onClose={onClose}
      onDone={() => onDone()}
    >
      {`The similar lessons stay, and this warning ends for everyone who has the lesson. ${approval?.effect ?? 'You can still edit or delete any of them.'}`}
    </Confirm>
  )
}

/** The earlier lessons that a lesson may contradict, and the two ways to resolve that. */
export function Conflicts({ of: lesson, open }: { of: Lesson; open: (dialog: OpenDialog) => void }): JSX.Element | null {
  const conflicts = lesson.conflicts ?? []
  const [first] = conflicts
  if (first === undefined) return null
  const button = (label: string, dialog: OpenDialog): JSX.Element => (
    <button aria-label={`${label} lesson ${shortId(lesson.id)}`} onClick={() => open(dialog)}>
      {label}
    </button>
  )
  return (
    <div class="question">
      {conflicts.map(other => (
        <p key={other.id}>
          <b>May contradict:</b> <LessonText of={other.text} />
        </p>
      ))}
      <span class="lesson-actions">
        {button(conflicts.length > 1 ? 'Replace the first' : 'Replace it', callbacks => (
          <ReplaceDialog {...callbacks} lesson={lesson} old={first} />
        ))}
        {button('Keep both', callbacks => (
          <KeepDialog {...callbacks} lesson={lesson} />
        ))}
      </span>
    </div>
  )
}
