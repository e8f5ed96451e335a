import type { JSX, RefObject } from 'preact'
import { useId } from 'preact/hooks'
import type { Answer, AnswerField } from './answer'
import type { Draft } from './storage'

interface EditorProps {
  of: Answer
  draft: Draft | undefined
  remarkArea: RefObject<HTMLTextAreaElement | null>
  onChange(draft: Draft): void
}

/** Edits an answer as text, or field by field if it is a JSON object. The remark has its own box, so that no remark becomes a table's answer. */
export function Editor({ of: answer, draft, remarkArea, onChange }: EditorProps): JSX.Element {
  const id = useId()
  const change = (name: string, value: string): void => onChange({ ...draft, fields: { ...draft?.fields, [name]: value } })
  return (
    <div class="editor">
      <b id={id}>Answer</b>
      {answer.fields.length > 0 ? (
        <fieldset aria-labelledby={id}>
          {answer.fields.map((field, i) => (
            <FieldEditor key={i} of={field} onInput={value => change(field.name, value)} />
          ))}
        </fieldset>
      ) : (
        <textarea aria-labelledby={id} rows={1} value={answer.text} onInput={event => onChange({ ...draft, text: event.currentTarget.value })} />
      )}
      {answer.fields.length > 0 && <AddField known={answer.fields} onAdd={name => change(name, '')} />}
      <b id={`${id}-remark`}>Remark</b>
      <textarea
        ref={remarkArea}
        aria-labelledby={`${id}-remark`}
        rows={1}
        placeholder="What is wrong, and what to do instead"
        value={answer.remark}
        onInput={event => onChange({ ...draft, remark: event.currentTarget.value })}
      />
    </div>
  )
}

/** Adds a field that the agent left out. */
function AddField({ known, onAdd }: { known: AnswerField[]; onAdd(name: string): void }): JSX.Element {
  function submit(event: Event & { currentTarget: HTMLFormElement }): void {
    event.preventDefault()
    const name = (new FormData(event.currentTarget).get('name') as string).trim()
    if (name && !known.some(field => field.name === name)) onAdd(name)
    event.currentTarget.reset()
  }
  return (
    <details class="add-field">
      <summary>Add a field</summary>
      <form class="search" onSubmit={submit}>
        <input name="name" aria-label="Name of the field" placeholder="Name" required />
        <button type="submit">Add</button>
      </form>
    </details>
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
