// The peer lists each lesson's actions and words their effects, so these components decide nothing.
import type { JSX } from 'preact'
import { useState } from 'preact/hooks'
import type { Circle, Lesson, LessonAction } from '../../../../../sdk/typescript/src/api'
import { Confirm } from '../../components'
import { peer } from '../../peer'
import { DeleteDialog, EditDialog, type FormProps, PublishDialog } from './forms'
import { shortId } from './labels'

const labels: Record<string, string> = {
  approve: 'Approve',
  restore: 'Restore',
  takedown: 'Take down',
  publish: 'Publish',
  edit: 'Edit',
  hide: 'Delete',
  delete: 'Delete',
}

/** An open dialog. It holds its subject, so that a refresh of the list cannot close it or discard its text. */
export type OpenDialog = (callbacks: FormProps) => JSX.Element

/** Returns the open dialog, if any, and a function that opens one. */
export function useDialog(onDone: FormProps['onDone']): [dialog: JSX.Element | undefined, open: (dialog: OpenDialog) => void] {
  const [shown, setShown] = useState<{ render: OpenDialog }>()
  const dialog = shown?.render({
    onClose: () => setShown(undefined),
    onDone: saved => {
      setShown(undefined)
      onDone(saved)
    },
  })
  return [dialog, render => setShown({ render })]
}

interface Subject {
  id: string
  text: string
}

function DecisionDialog({ subject, action, onClose, onDone }: FormProps & { subject: Subject; action: LessonAction }): JSX.Element {
  const label = labels[action.name] ?? action.name
  const decision = action.name as 'approve' | 'takedown' | 'restore'
  return (
    <Confirm
      title={`${label} this text?`}
      action={label}
      danger={decision === 'takedown'}
      subject={
        <blockquote>
          {subject.text} <code class="muted">{shortId(subject.id)}</code>
        </blockquote>
      }
      submit={() => peer.lessons.review({ ids: [subject.id], decision })}
      onClose={onClose}
      onDone={() => onDone()}
    >
      {action.effect}
    </Confirm>
  )
}

function Buttons({
  noun,
  id,
  actions,
  onPress,
}: {
  noun: string
  id: string
  actions: readonly LessonAction[]
  onPress: (action: LessonAction) => void
}): JSX.Element {
  const distinct = new Map(actions.map(action => [labels[action.name] ?? action.name, action]))
  return (
    <span class="lesson-actions">
      {[...distinct].map(([label, action]) => (
        <button key={label} aria-label={`${label} ${noun} ${shortId(id)}`} onClick={() => onPress(action)}>
          {label}
        </button>
      ))}
    </span>
  )
}

/** The buttons of a record that can only be approved, taken down or restored. */
export function Decisions(props: { noun: string; of: Subject; actions: readonly LessonAction[]; open: (dialog: OpenDialog) => void }): JSX.Element {
  const onPress = (action: LessonAction): void => props.open(callbacks => <DecisionDialog {...callbacks} subject={props.of} action={action} />)
  return <Buttons noun={props.noun} id={props.of.id} actions={props.actions} onPress={onPress} />
}

export function LessonActions({ of: lesson, circles, open }: { of: Lesson; circles: Circle[]; open: (dialog: OpenDialog) => void }): JSX.Element {
  function render(action: LessonAction, callbacks: FormProps): JSX.Element {
    switch (action.name) {
      case 'edit':
        return <EditDialog {...callbacks} lesson={lesson} effect={action.effect} />
      case 'publish':
        return <PublishDialog {...callbacks} lesson={lesson} effect={action.effect} circles={circles} />
      case 'hide':
      case 'delete':
        return <DeleteDialog {...callbacks} lesson={lesson} />
      default:
        return <DecisionDialog {...callbacks} subject={lesson} action={action} />
    }
  }
  return <Buttons noun="lesson" id={lesson.id} actions={lesson.actions ?? []} onPress={action => open(callbacks => render(action, callbacks))} />
}
