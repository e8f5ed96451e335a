import type { JSX } from 'preact'
import type { Run, TurnCalls } from '../../../../sdk/typescript/src/api'
import { duration, pretty, toolName } from '../format'
import { indent, listFields, listMembers, toDisplay } from '../json-text'

type Step = Run['steps'][number]

const isSame = (a: unknown, b: unknown): boolean => JSON.stringify(a) === JSON.stringify(b)

/** Returns the steps without the texts that only repeat the run's own, as the step of a task does. */
const withoutRepeats = (run: Run): Step[] =>
  run.steps.map(step => (isSame(step.input, run.input) ? { ...step, input: null, output: isSame(step.output, run.output) ? null : step.output } : step))

/** A run up to its answer: the input or the conversation, and then the calls. With `isOpen`, calls show their texts, and calls without any are left out. */
export function Transcript(props: { of: Run; input: string; earlier?: TurnCalls[]; isOpen?: boolean }): JSX.Element {
  const { of: run, input, earlier = [], isOpen = false } = props
  const isRepeat = (step: Step): boolean => step.ok && step.input !== null && isSame(step.input, run.input) && isSame(step.output, run.output)
  const steps = isOpen && run.steps.every(isRepeat) ? [] : withoutRepeats(run)
  const turns = run.turns ?? [{ role: 'user', text: indent(input) }]
  const first = turns[0]?.text ?? ''
  return (
    <>
      {turns.length === 1 && listFields(first).length > 0 ? (
        <Message of={first} />
      ) : (
        <dl class="facts run">
          {turns.map((turn, i) => (
            <div key={i} class={turn.role === 'user' ? 'turn' : 'turn agent'}>
              <dt>{turn.role === 'user' ? 'User' : 'Agent'}</dt>
              <dd>
                <blockquote tabIndex={0}>{turn.text}</blockquote>
              </dd>
              {earlier
                .filter(calls => calls.turn === i)
                .map(calls => (
                  <dd key={i}>
                    <Calls of={calls.steps} isOpen={false} />
                  </dd>
                ))}
            </div>
          ))}
        </dl>
      )}
      <Calls of={steps} isOpen={isOpen} />
    </>
  )
}

/** An input's fields. A message of several parts shows its data first, because its text is the same prompt for every row. */
function Message({ of: text }: { of: string }): JSX.Element {
  const parts = listFields(text).find(field => field.name === '$parts' && field.json.startsWith('['))
  if (!parts) return <Value of={text} />
  const contents = listMembers(parts.json).map(part => listFields(part.json).find(field => field.name === 'content')?.json ?? part.json)
  const ordered = [...contents.filter(content => !content.startsWith('"')), ...contents.filter(content => content.startsWith('"'))]
  return (
    <div class="parts">
      {ordered.map((content, i) => (
        <Value key={i} of={toDisplay(content)} />
      ))}
    </div>
  )
}

/** A text, or a JSON object as its fields. */
export function Value({ of: text }: { of: string }): JSX.Element {
  const fields = listFields(text)
  if (fields.length === 0) return <p class="run">{indent(text)}</p>
  return (
    <dl class="row-fields run">
      {fields.map(({ name, json, start }) => (
        <div key={start}>
          <dt>{name}</dt>
          <dd>{toDisplay(json)}</dd>
        </div>
      ))}
    </dl>
  )
}

const Calls = ({ of: steps, isOpen }: { of: Step[]; isOpen: boolean }): JSX.Element => (
  <ol class="trace">
    {steps.map((step, i) => (
      <li key={i} class={step.ok ? '' : 'failed'}>
        <details open={isOpen || !step.ok}>
          <summary>
            <b>{toolName(step.name)}</b>
            {step.durationMs > 0 && <span class="muted">{duration(step.durationMs)}</span>}
          </summary>
          {step.thought && <p class="muted">{step.thought}</p>}
          {step.input !== null && <pre tabIndex={0}>{pretty(step.input)}</pre>}
          {step.error && <p class="error">{step.error}</p>}
          {step.output !== null && <pre tabIndex={0}>{pretty(step.output)}</pre>}
        </details>
      </li>
    ))}
  </ol>
)
