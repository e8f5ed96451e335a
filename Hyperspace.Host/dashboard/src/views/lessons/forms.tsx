import type { JSX } from 'preact'
import { useState } from 'preact/hooks'
import type { Circle, Lesson, LessonTrigger } from '../../../../../sdk/typescript/src/api'
import { Dialog, Field, Form } from '../../components'
import { peer } from '../../peer'
import { TriggerFields } from '../triggers'
import { describeAudience } from './labels'

/** The callbacks of a dialog. A form that saves a lesson passes it to `onDone`. */
export interface FormProps {
  onClose: () => void
  onDone: (saved?: Lesson) => void
}

function TextField(props: { hint: string; value: string; onInput: (value: string) => void }): JSX.Element {
  return (
    <Field label="Lesson" hint={props.hint}>
      {id => <textarea id={id} required autofocus rows={4} maxLength={2048} value={props.value} onInput={e => props.onInput(e.currentTarget.value)} />}
    </Field>
  )
}

function AudienceField(props: { choices: string[]; value: string; onChange: (value: string) => void }): JSX.Element {
  return (
    <Field label="Audience" hint={props.value === 'public' ? 'Anyone can read a public lesson and its task type, and keep a copy.' : ''}>
      {id => (
        <select id={id} value={props.value} onChange={e => props.onChange(e.currentTarget.value)}>
          {props.choices.map(choice => (
            <option key={choice} value={choice}>
              {describeAudience(choice).replace('t', 'T')}
            </option>
          ))}
        </select>
      )}
    </Field>
  )
}

export function AddDialog({ circles, draft, onClose, onDone }: FormProps & { circles: Circle[]; draft: string }): JSX.Element {
  const [text, setText] = useState(draft)
  const [taskType, setTaskType] = useState('')
  const [before, setBefore] = useState<LessonTrigger[]>([])
  const [chosen, setAudience] = useState<string>()
  const audience = chosen ?? circles.find(circle => circle.isDefault)?.name ?? 'private'
  const submit = (): Promise<Lesson> => peer.lessons.add({ text, taskType: taskType.trim() || null, audience, before })
  return (
    <Dialog title="Add a lesson" onClose={onClose}>
      <Form action="Add" submit={submit} onDone={saved => onDone(saved as Lesson)} onCancel={onClose}>
        <TextField hint="Name the situation or the error, and the fix." value={text} onInput={setText} />
        <TriggerFields value={before} onChange={setBefore} />
        <Field label="Task type (optional)">
          {id => <input id={id} autocomplete="off" maxLength={64} value={taskType} onInput={e => setTaskType(e.currentTarget.value)} />}
        </Field>
        <AudienceField choices={['private', ...circles.map(circle => circle.name)]} value={audience} onChange={setAudience} />
      </Form>
    </Dialog>
  )
}

export function EditDialog({ lesson, effect, onClose, onDone }: FormProps & { lesson: Lesson; effect: string }): JSX.Element {
  const [text, setText] = useState(lesson.text)
  const [before, setBefore] = useState<LessonTrigger[] | null>(null)
  const isPublic = lesson.audience === 'public'
  async function submit(): Promise<Lesson> {
    if (text === lesson.text && before === null) throw new Error('Nothing was saved, because the lesson is unchanged. Change it, or press Cancel.')
    return await peer.lessons.add({ text, replaces: lesson.id, audience: isPublic ? 'public' : null, before })
  }
  return (
    <Dialog title="Edit the lesson" onClose={onClose}>
      <Form action={isPublic ? 'Save and publish' : 'Save'} submit={submit} onDone={saved => onDone(saved as Lesson)} onCancel={onClose}>
        <TextField hint={effect} value={text} onInput={setText} />
        {!lesson.generated && <TriggerFields value={before ?? lesson.before ?? []} onChange={setBefore} />}
      </Form>
    </Dialog>
  )
}

export function PublishDialog({ lesson, effect, circles, onClose, onDone }: FormProps & { lesson: Lesson; effect: string; circles: Circle[] }): JSX.Element {
  const choices = [...circles.map(circle => circle.name).filter(name => name !== lesson.audience), 'public']
  const [audience, setAudience] = useState(choices[0] ?? 'public')
  return (
    <Dialog title="Publish the lesson?" onClose={onClose}>
      <Form action="Publish" submit={() => peer.lessons.publish({ id: lesson.id, audience })} onDone={saved => onDone(saved as Lesson)} onCancel={onClose}>
        <blockquote>
          {lesson.text}{' '}
          <small class="muted">
            {[`#${lesson.taskType}`, ...lesson.tools].join(' ')} {lesson.before && lesson.stops}
          </small>
        </blockquote>
        <AudienceField choices={choices} value={audience} onChange={setAudience} />
        <p>{effect}</p>
      </Form>
    </Dialog>
  )
}

/** Deletes or hides a lesson. If both are possible, the user chooses, and a generated lesson is hidden by default. */
export function DeleteDialog({ lesson, onClose, onDone }: FormProps & { lesson: Lesson }): JSX.Element {
  const choices = (lesson.actions ?? []).filter(action => action.name === 'hide' || action.name === 'delete')
  const [chosen, setChosen] = useState(choices.at(lesson.generated ? 0 : -1))
  const submit = (): Promise<unknown> => peer.lessons.delete({ id: lesson.id, hide: chosen?.name === 'hide' })
  return (
    <Dialog title="Delete the lesson?" onClose={onClose}>
      <Form action="Delete" danger submit={submit} onDone={() => onDone()} onCancel={onClose}>
        <blockquote>{lesson.text}</blockquote>
        {choices.length > 1 && (
          <Field label="Delete it">
            {id => (
              <select id={id} value={chosen?.name} onChange={e => setChosen(choices.find(choice => choice.name === e.currentTarget.value))}>
                <option value="hide">On this peer only</option>
                <option value="delete">Everywhere, permanently</option>
              </select>
            )}
          </Field>
        )}
        <p aria-live="polite">{chosen?.effect}</p>
      </Form>
    </Dialog>
  )
}
