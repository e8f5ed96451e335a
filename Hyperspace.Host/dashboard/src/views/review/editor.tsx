import type { JSX, RefObject } from 'preact'
import { useId } from 'preact/hooks'
import type { Answer, AnswerField } from './answer'
import type { Draft } from './storage'

interface EditorProps {
  of: Answer
  draft: Draft | undefined
  textArea: RefObject<HTMLTextAreaElement | null>
  onChange(draft: Draft): void
}

/** Edits an answer: a JSON object field by field or as a remark, and any other answer as text. */
export function Editor({ of: answer, draft, textArea, onChange }: EditorProps): JSX.Element {
  const id = useId()
  const label = answer.hasFields && !answer.showsFields ? 'Remark' : 'Answer'
  const hint = answer.hasFields ? 'A remark is saved instead of corrected fields.' : 'If it is wrong, edit it, or type the right answer or a remark.'
  const change = (name: string, value: string): void => onChange({ ...draft, fields: { ...draft?.fields, [name]: value } })
  return (
    <div class="editor">
      <header>
        <b id={id}>{label}</b>
        {answer.hasFields && (
          <button type="button" class="plain" onClick={() => onChange({ ...draft, isRemark: answer.showsFields })}>
            {answer.showsFields ? 'Write a remark instead' : 'Edit the fields instead'}
          </button>
        )}
      </header>
      {answer.showsFields && (
        <fieldset aria-labelledby={id}>
          {answer.fields.map((field, i) => (
            <FieldEditor key={i} of={field} onInput={value => change(field.name, value)} />
          ))}
        </fieldset>
      )}
      {/* The text area always exists, so that it can receive the key that starts a remark. */}
      <div class={answer.showsFields ? 'sr-only' : 'field'} aria-hidden={answer.showsFields}>
        <textarea
          ref={textArea}
          aria-label={answer.hasFields ? 'Remark' : 'Answer'}
          tabIndex={answer.showsFields ? -1 : 0}
          rows={3}
          value={answer.text}
          onInput={event => onChange({ ...draft, text: event.currentTarget.value, isRemark: true })}
        />
        <small>{hint}</small>
      </div>
    </div>
  )
}

function FieldEditor({ of: field, onInput }: { of: AnswerField; onInput(value: string): void }): JSX.Element {
  const id = useId()
  const note = field.problem ?? (field.original === undefined ? '' : `Was: ${field.original || 'empty'}`)
  const control = { id, value: field.value, 'aria-invalid': field.problem !== undefined, 'aria-describedby': `${id}-note` }
  return (
    <div>
      <label for={id}>{field.name || 'Field without a name'}</label>
      {field.isBoolean ? (
        <select {...control} onChange={event => onInput(event.currentTarget.value)}>
          <option value="true">true</option>
          <option value="false">false</option>
        </select>
      ) : (
        <textarea {...control} rows={1} onInput={event => onInput(event.currentTarget.value)} />
      )}
      <small id={`${id}-note`} class={field.problem ? 'error' : 'muted'}>
        {note}
      </small>
    </div>
  )
}
