import type { VNode } from 'preact'
import { useRef } from 'preact/hooks'
import type { Session } from '../../../../sdk/typescript/src/api'
import { Field } from '../components'
import { useQuery } from '../data'
import { amount } from '../format'
import { peer } from '../peer'

const decimals = 6
const maxTimeoutSeconds = 604_800
export const msPerSecond = 1000

/** Returns an amount as a person would type it, without the error of binary fractions. */
export const toTyped = (value: number): string =>
  Math.max(0, value)
    .toFixed(decimals)
    .replace(/0{1,4}$/, '')

/** Returns a typed amount, or undefined if the text is not an amount. */
export const parseAmount = (text: string): number | undefined => (/^\d*\.?\d+$/.test(text.trim()) ? Number(text) : undefined)

interface AmountFieldProps {
  label: string
  hint: string
  value: string
  isOptional?: boolean
  onChange: (value: string) => void
}

export function AmountField({ label, hint, value, isOptional = false, onChange }: AmountFieldProps): VNode {
  return (
    <Field label={label} hint={hint}>
      {id => (
        <input
          id={id}
          inputMode="decimal"
          autocomplete="off"
          pattern="\s*\d*\.?\d+\s*"
          title="An amount, such as 0.50"
          required={!isOptional}
          autofocus={!isOptional}
          value={value}
          onInput={e => onChange(e.currentTarget.value)}
        />
      )}
    </Field>
  )
}

/** Returns typed seconds as milliseconds, or null for an empty field. */
export const toTimeoutMs = (seconds: string): number | null => (seconds === '' ? null : Math.round(Number(seconds) * msPerSecond))

export function TimeoutField({ label, hint, value, isOptional = false, onChange }: AmountFieldProps): VNode {
  return (
    <Field label={label} hint={hint}>
      {id => (
        <input
          id={id}
          type="number"
          min={0.001}
          max={maxTimeoutSeconds}
          step="any"
          required={!isOptional}
          value={value}
          onInput={e => onChange(e.currentTarget.value)}
        />
      )}
    </Field>
  )
}

/**
 * Returns a function that rejects a new total if the session's budget is no longer the one that the dialog was based on. The next attempt is accepted, because
 * the person has then been warned.
 */
export function useBudgetCheck(session: Session | undefined): (total: number) => Promise<void> {
  const known = useRef(session?.budget.max)
  return async total => {
    if (!session) return
    const { max, currency } = (await peer.state.get({ sessionId: session.id, from: -1, taskText: false })).budget
    const earlier = known.current
    known.current = max
    if (max === earlier || max === total) return
    throw new Error(
      `The session’s budget has changed to ${amount(max)} ${currency} since this dialog opened, so nothing was resumed. Check the amounts, and press Resume again.`,
    )
  }
}

/** The rest of the peer's daily limit, which no budget can exceed and which a browser cannot change. */
export function DailyLimit({ cost }: { cost: number }): VNode | null {
  const usage = useQuery(() => peer.ledger.today()).data
  if (!usage) return null
  const left = Number(toTyped(usage.dailyLimit - usage.spent))
  return (
    <p class={cost > left ? 'warn' : 'muted'}>
      The daily limit applies too: {amount(left)} of {amount(usage.dailyLimit)} USDC is left today.
      {cost > left && (
        <>
          {' '}
          Work beyond it fails unpaid. Resume it after midnight UTC, or restart the peer with a higher <code>--daily-limit</code>.
        </>
      )}
    </p>
  )
}
