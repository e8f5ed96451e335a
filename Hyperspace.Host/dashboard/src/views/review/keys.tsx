// No letter is a shortcut, so typed words can neither rate nor skip a run.
import type { JSX } from 'preact'
import { useLayoutEffect, useRef } from 'preact/hooks'

const isInEditor = (event: KeyboardEvent): boolean => event.target instanceof Element && event.target.matches('textarea, input, select')
const hasControl = (event: KeyboardEvent): boolean => event.ctrlKey || event.metaKey
const isBare = (event: KeyboardEvent): boolean => !hasControl(event) && !event.altKey && !event.shiftKey && !isInEditor(event)

const shortcuts = {
  'Control+Enter': { label: 'Ctrl+Enter', matches: event => event.key === 'Enter' && hasControl(event) && !event.shiftKey },
  'Control+Shift+Enter': { label: 'Ctrl+⇧+Enter', matches: event => event.key === 'Enter' && hasControl(event) && event.shiftKey },
  'Control+Z': { label: 'Ctrl+Z', matches: event => event.key.toLowerCase() === 'z' && hasControl(event) && !event.shiftKey && !isInEditor(event) },
  Enter: { label: 'Enter', matches: event => event.key === 'Enter' && isBare(event) && !(event.target as Element).matches('a, button, summary') },
  ArrowLeft: { label: '←', matches: event => event.key === 'ArrowLeft' && isBare(event) },
  ArrowRight: { label: '→', matches: event => event.key === 'ArrowRight' && isBare(event) },
} satisfies Record<string, { label: string; matches(event: KeyboardEvent): boolean }>

/** Handles the page's keys, except while a dialog is open. */
export function useKeys(handle: (event: KeyboardEvent) => void): void {
  const latest = useRef(handle)
  latest.current = handle
  useLayoutEffect(() => {
    function listener(event: KeyboardEvent): void {
      if (!event.defaultPrevented && !document.querySelector('dialog[open]')) latest.current(event)
    }
    document.addEventListener('keydown', listener)
    return () => document.removeEventListener('keydown', listener)
  }, [])
}

/** Returns whether a key starts a text outside an editor. AltGr, Option, dead keys and input methods type too. A space scrolls or presses a button. */
export function startsText(event: KeyboardEvent): boolean {
  const isCommand = hasControl(event) && !event.getModifierState('AltGraph')
  return !isCommand && !isInEditor(event) && /^(\S|Dead|Process)$/u.test(event.key)
}

interface ShortcutProps {
  keys: keyof typeof shortcuts
  class?: string
  disabled?: boolean
  onClick(): void
  children: string
}

/** A button that its keys also press. Holding them down presses it once. */
export function Shortcut({ keys, children, ...props }: ShortcutProps): JSX.Element {
  useKeys(event => {
    if (props.disabled || !shortcuts[keys].matches(event)) return
    event.preventDefault()
    if (!event.repeat) props.onClick()
  })
  return (
    <button type="button" aria-keyshortcuts={keys} {...props}>
      {children} <kbd aria-hidden="true">{shortcuts[keys].label}</kbd>
    </button>
  )
}
