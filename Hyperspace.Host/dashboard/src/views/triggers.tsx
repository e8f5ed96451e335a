import type { LessonTrigger } from '../../../../sdk/typescript/src/api'
import { Field } from '../components'

const maxTriggers = 8

const kinds = {
  command: { action: 'Running a command', label: 'Words of the command', example: 'helm upgrade' },
  edit: { action: 'Editing a file', label: 'Path', example: 'gen/**' },
  tool: { action: 'Calling a tool', label: 'Name of the tool', example: 'close_ticket' },
}

type Kind = keyof typeof kinds

/** Edits the actions before which a lesson stops an agent. */
export function TriggerFields({ value, onChange }: { value: readonly LessonTrigger[]; onChange(value: LessonTrigger[]): void }) {
  return (
    <>
      {value.map((trigger, index) => (
        <Trigger key={index} value={trigger} onChange={changed => onChange(value.flatMap((other, i) => (i === index ? (changed ?? []) : other)))} />
      ))}
      {value.length < maxTriggers && (
        <p>
          <button type="button" onClick={() => onChange([...value, { command: '' }])}>Add a trigger</button>{' '}
          <small class="muted">A trigger stops an agent once before the action.</small>
        </p>
      )}
    </>
  )
}

function Trigger({ value, onChange }: { value: LessonTrigger; onChange(value: LessonTrigger | null): void }) {
  const kind = (Object.keys(kinds) as Kind[]).find(name => value[name] != null) ?? 'command'
  const { label, example } = kinds[kind]
  return (
    <>
      <Field label="Stop before">
        {id => (
          <select id={id} value={kind} onChange={e => onChange({ ...value, [kind]: null, [e.currentTarget.value]: value[kind] ?? '' })}>
            {Object.entries(kinds).map(([name, { action }]) => <option key={name} value={name}>{action}</option>)}
          </select>
        )}
      </Field>
      <Field label={label} hint="* is a wildcard.">
        {id => <input id={id} autocomplete="off" placeholder={example} value={value[kind] ?? ''} onInput={e => onChange({ ...value, [kind]: e.currentTarget.value })} />}
      </Field>
      <Field label="Only if it contains (optional)">
        {id => <input id={id} autocomplete="off" value={value.contains ?? ''} onInput={e => onChange({ ...value, contains: e.currentTarget.value })} />}
      </Field>
      <Field label="Unless it contains (optional, one per line)">
        {id => <textarea id={id} rows={2} value={value.unless?.join('\n') ?? ''} onInput={e => onChange({ ...value, unless: e.currentTarget.value.split('\n') })} />}
      </Field>
      <p>
        <button type="button" onClick={() => onChange(null)}>Remove the trigger</button>
      </p>
    </>
  )
}
