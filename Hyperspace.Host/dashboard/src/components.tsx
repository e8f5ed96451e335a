import { signal } from '@preact/signals'
import type { ComponentChildren } from 'preact'
import { useEffect, useId, useRef, useState } from 'preact/hooks'
import { type Query, nameOf, names } from './data'
import { amount, date, number, shortDate, shortPeer } from './format'

/** A titled section of a view. */
export function Card(props: { title: string; note?: ComponentChildren; class?: string; children: ComponentChildren }) {
  const id = useId()
  return (
    <section class={`card ${props.class ?? ''}`} aria-labelledby={id}>
      <header>
        <h2 id={id}>{props.title}</h2>
        {props.note}
      </header>
      {props.children}
    </section>
  )
}

/** An empty-state message. */
export const Empty = (props: { title: string; children?: ComponentChildren }) => (
  <div class="empty">
    <strong>{props.title}</strong>
    {props.children && <p>{props.children}</p>}
  </div>
)

/** Renders a query's result, its error, or a loading placeholder. */
export function QueryResult<T>(props: { of: Query<T>; children(data: T): ComponentChildren }) {
  if (props.of.data !== undefined) return <>{props.children(props.of.data)}</>
  return props.of.error ? <p class="error">{props.of.error}</p> : <div class="waiting" role="progressbar" aria-label="Loading" />
}

/** A row of large figures by their titles. A figure that is zero or missing is left out. */
export function Stats({ of }: { of: Record<string, ComponentChildren> }) {
  return (
    <dl class="stats">
      {Object.entries(of).filter(([, value]) => value).map(([title, value]) => (
        <div key={title}>
          <dt>{title}</dt>
          <dd>{typeof value === 'number' ? number(value) : value}</dd>
        </div>
      ))}
    </dl>
  )
}

/** A peer's initial, in a color that its ID selects. */
export function Avatar({ id }: { id: string }) {
  const hue = [...id].reduce((hash, letter) => (hash * 37 + letter.charCodeAt(0)) % 359, 0)
  return <span class="avatar" aria-hidden="true" style={{ '--hue': String(hue) }} data-initial={/[\p{L}\d]/u.exec(nameOf(id))?.[0]} />
}

/** A lesson's text, with the parts between backticks as code. */
export const LessonText = ({ of }: { of: string }) => <>{of.split(/`([^`]+)`/).map((part, i) => (i % 2 ? <code key={i}>{part}</code> : part))}</>

export const Money = (props: { of: number | string; currency: string; sign?: '+' | '−'; class?: string }) => (
  <span class={`money ${props.class ?? ''}`}>
    {props.sign}
    {amount(props.of)} <small>{props.currency}</small>
  </span>
)

const now = signal(Date.now())
setInterval(() => (now.value = Date.now()), 20_000)

/** A relative time that never wraps. The tooltip shows the full date. */
export const When = (props: { at: string }) => (
  <time dateTime={props.at} title={date(props.at)}>
    {shortDate(props.at, now.value)}
  </time>
)

/** The peers that can read an item: "private", "public" or a circle's name. */
export const Audience = ({ of }: { of: string }) => (
  <span class={`status ${of === 'public' ? 'warn' : of === 'private' ? 'quiet' : 'good'}`}>{of === 'public' || of === 'private' ? of : `circle ${of}`}</span>
)

/** A peer's display name, or the end of its ID if the name is unknown. The tooltip shows the full ID. */
export function Peer(props: { id: string }) {
  const name = names.value[props.id]
  const Tag = name ? 'span' : 'code'
  return (
    <Tag class="peer" title={props.id}>
      {name ?? shortPeer(props.id)}
    </Tag>
  )
}

const tones: Record<string, string> = {
  ok: 'good', active: 'good', completed: 'good', working: 'busy', starting: 'busy', degraded: 'warn', waiting: 'quiet', ended: 'quiet', canceled: 'quiet', down: 'bad', failed: 'bad',
  idle: 'quiet', online: 'good', trusted: 'good', blocked: 'bad', 'input-required': 'warn', accepted: 'good', candidate: 'busy', held: 'warn', 'needs attention': 'bad', withheld: 'warn',
}

export const Status = (props: { of: string }) => <span class={`status ${tones[props.of] ?? 'quiet'}`}>{props.of === 'input-required' ? 'input required' : props.of}</span>

/** A bar that shows a fraction of a total. */
export function Bar(props: { value: number; max: number; label: string }) {
  const share = props.max > 0 ? Math.min(1, props.value / props.max) : 0
  return <meter class="bar" min={0} max={1} value={share} aria-label={props.label} />
}

/** A native modal dialog, which traps focus and closes on Escape. */
export function Dialog(props: { title: string; onClose(): void; children: ComponentChildren }) {
  const dialog = useRef<HTMLDialogElement>(null)
  const id = useId()
  useEffect(() => dialog.current!.showModal(), [])
  return (
    <dialog ref={dialog} aria-labelledby={id} onClose={props.onClose}>
      <h2 id={id}>{props.title}</h2>
      {props.children}
    </dialog>
  )
}

/** A dialog that shows the commands for an action that a dashboard session is not allowed to perform. */
export function Commands(props: { title: string; commands: string[]; onClose(): void }) {
  return (
    <Dialog title={props.title} onClose={props.onClose}>
      <form method="dialog">
        <p>A browser cannot register tools, give access to your peer or change whom it trusts. Use a terminal:</p>
        {props.commands.map(command => <pre key={command} class="command"><code>hyperspace {command}</code></pre>)}
        <footer>
          <button class="primary">Done</button>
        </footer>
      </form>
    </Dialog>
  )
}

/** A form that calls the peer. The submit button is disabled during the call, and the peer's error message is shown on failure. */
export function Form(props: { action: string; dismiss?: string | undefined; danger?: boolean; submit(): Promise<unknown>; onDone(result: unknown): void; onCancel(): void; children: ComponentChildren }) {
  const [state, setState] = useState<{ busy: boolean; error?: string }>({ busy: false })
  // A second click can arrive before the render that disables the button.
  const isSubmitting = useRef(false)
  const submit = async (event: Event) => {
    event.preventDefault()
    if (isSubmitting.current) return
    isSubmitting.current = true
    setState({ busy: true })
    let result: unknown
    try {
      result = await props.submit()
    } catch (error) {
      setState({ busy: false, error: (error as Error).message })
      return
    } finally {
      isSubmitting.current = false
    }
    setState({ busy: false })
    props.onDone(result)
  }
  return (
    <form onSubmit={submit}>
      {props.children}
      <footer>
        {state.error && (
          <p class="error" role="alert">
            {state.error}
          </p>
        )}
        <button type="button" onClick={props.onCancel}>
          {props.dismiss ?? 'Cancel'}
        </button>
        <button type="submit" class={props.danger ? 'danger' : 'primary'} disabled={state.busy}>
          {state.busy ? 'Submitting…' : props.action}
        </button>
      </footer>
    </form>
  )
}

/** The callbacks of a dialog that changes something. */
export interface DialogProps {
  onClose(): void
  onDone(): void
}

/** A dialog that states the consequence of an action and asks for confirmation. */
export function Confirm(props: DialogProps & { title: string; action: string; dismiss?: string; danger?: boolean; subject?: ComponentChildren; submit(): Promise<unknown>; children: string }) {
  return (
    <Dialog title={props.title} onClose={props.onClose}>
      <Form action={props.action} dismiss={props.dismiss} danger={props.danger ?? false} submit={props.submit} onDone={props.onDone} onCancel={props.onClose}>
        {props.subject}
        <p>{props.children}</p>
      </Form>
    </Dialog>
  )
}

export function Field(props: { label: string; hint?: string; children(id: string): ComponentChildren }) {
  const id = useId()
  return (
    <div class="field">
      <label for={id}>{props.label}</label>
      {props.children(id)}
      {props.hint && <small>{props.hint}</small>}
    </div>
  )
}
