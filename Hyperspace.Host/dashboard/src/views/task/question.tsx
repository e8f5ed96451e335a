import type { VNode } from 'preact'
import { useState } from 'preact/hooks'
import type { OpenQuestion } from '../../../../../sdk/typescript/src/api'
import { Confirm, Dialog, Field, Form } from '../../components'
import { pretty } from '../../format'
import { getMember } from '../../json'
import { peer } from '../../peer'
import { Files } from '../files'

type Action = 'Approve' | 'Deny' | 'Answer'

/** An open question or approval. Key it by step and round, so that a draft ends with its question. */
export function Question({ taskId, question, onDone }: { taskId: string; question: OpenQuestion; onDone: () => void }): VNode {
  const [action, setAction] = useState<Action>()
  const [text, setText] = useState('')
  const answer = (input: unknown): Promise<unknown> => peer.recursive.answer({ taskId, stepId: question.stepId, round: question.round, input, wait: false })
  const close = (): void => setAction(undefined)
  function done(): void {
    close()
    onDone()
  }
  const actions: Action[] = question.approval ? ['Approve', 'Deny'] : ['Answer']
  return (
    <div class="question">
      <p>
        <b>{question.stepId}:</b> {question.text}
      </p>
      {question.data !== null && <pre tabIndex={0}>{pretty(getMember(question, 'data'))}</pre>}
      <Files of={question.data} />
      <div class="controls">
        {actions.map(name => (
          <button key={name} class={name === 'Deny' ? '' : 'primary'} onClick={() => setAction(name)}>
            {name}
          </button>
        ))}
      </div>
      {action === 'Answer' && (
        <Dialog title="Answer the worker" onClose={close}>
          <Form action="Send" submit={() => answer(text)} onDone={done} onCancel={close}>
            <Field
              label={question.text}
              hint="The worker that asked receives the answer, and charges its price again within the task’s budget. An answer cannot be taken back."
            >
              {id => <textarea id={id} required autofocus value={text} onInput={e => setText(e.currentTarget.value)} />}
            </Field>
          </Form>
        </Dialog>
      )}
      {action && question.approval && (
        <Confirm
          title={`${action} this step?`}
          action={action}
          danger={action === 'Deny'}
          subject={<blockquote>{question.text}</blockquote>}
          submit={() => answer(action === 'Approve')}
          onClose={close}
          onDone={done}
        >
          {action === 'Approve'
            ? 'The steps that wait for this approval go to their workers, and are paid within the task’s budget. An approval cannot be taken back.'
            : 'The whole task fails at once, and cannot be resumed. Its running steps are canceled, also on the workers’ peers, and no other step starts. Completed steps stay paid. To keep a running step’s result, wait for it first.'}
        </Confirm>
      )}
    </div>
  )
}
