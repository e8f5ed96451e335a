import { stringifyJson } from './json'

const amounts = new Intl.NumberFormat(undefined, { minimumFractionDigits: 2, maximumFractionDigits: 6 })
const numbers = new Intl.NumberFormat()
const compactNumbers = new Intl.NumberFormat(undefined, { notation: 'compact' })
const clock = new Intl.DateTimeFormat(undefined, { hour: '2-digit', minute: '2-digit', second: '2-digit', hourCycle: 'h23' })
const dates = new Intl.DateTimeFormat(undefined, { dateStyle: 'medium', timeStyle: 'short' })
const relative = new Intl.RelativeTimeFormat(undefined, { numeric: 'always', style: 'short' })
const oldDates = new Intl.DateTimeFormat(undefined, { dateStyle: 'medium' })
const days = new Intl.DateTimeFormat(undefined, { day: 'numeric', month: 'short', timeZone: 'UTC' })

// The peer sends a very large amount as a string, which Intl formats without rounding.
export const amount = (value: number | string): string => amounts.format(value as number)
export const number = (value: number): string => numbers.format(value)
export const compact = (value: number): string => compactNumbers.format(value)
export const count = (value: number, noun: string): string => `${number(value)} ${noun}${value === 1 ? '' : 's'}`
export const time = (at: string): string => clock.format(new Date(at))
export const date = (at: string): string => dates.format(new Date(at))
export const day = (iso: string): string => days.format(new Date(iso))

/** Formats a time for a list: its distance from now, or the date if that is over a month away. */
export function shortDate(at: string, now: number): string {
  const minutes = (Date.parse(at) - now) / 60_000
  const distance = Math.abs(minutes)
  if (distance < 1) return 'just now'
  if (distance < 60) return relative.format(Math.round(minutes), 'minute')
  if (distance < 48 * 60) return relative.format(Math.round(minutes / 60), 'hour')
  if (distance < 31 * 1440) return relative.format(Math.round(minutes / 1440), 'day')
  return oldDates.format(new Date(at))
}

/** Returns today's date in UTC. The ledger also groups by UTC day. */
export const today = (): string => new Date().toISOString().slice(0, 10)

/** Shortens a peer ID to its last characters, because all peer IDs share a prefix. */
export const shortPeer = (id: string): string => (id.length > 12 ? '…' + id.slice(-6) : id)

/** Returns the name part of a tool ID (PEER/NAME), or a worker's task type. */
export const toolName = (id: string): string => id.slice(id.indexOf('/') + 1).replace(/^task\./, '')

/** Formats a size with decimal units, as the command line does. */
export function bytes(count: number): string {
  const power = Math.min(4, Math.floor(Math.log10(Math.max(1, count)) / 3))
  return `${number(Math.round((count / 1000 ** power) * 10) / 10)} ${['B', 'kB', 'MB', 'GB', 'TB'][power]}`
}

export function duration(ms: number): string {
  if (ms < 1) return '< 1 ms'
  if (ms < 1000) return `${Math.round(ms)} ms`
  if (ms < 60_000) return `${(ms / 1000).toFixed(1)} s`
  return ms < 3_600_000 ? `${Math.round(ms / 60_000)} min` : ms < 172_800_000 ? `${Math.round(ms / 3_600_000)} h` : `${Math.round(ms / 86_400_000)} days`
}

/** Formats a value as JSON, on one line if it is short. Strings are returned unchanged. */
export function pretty(value: unknown): string {
  if (typeof value === 'string') return value
  const line = stringifyJson(value)
  return line.length < 80 ? line : stringifyJson(value, 2)
}
