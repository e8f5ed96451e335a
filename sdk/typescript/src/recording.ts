import { inspect } from '#node'
import { writeBigInt } from './json.js'

type Fields = Record<string, unknown>

const maxBytes = 4_000_000
const maxTextLength = 65_536
const minTextLength = 32
const maxWordLength = 1000
const textFields = ['input', 'output', 'thought', 'error']

/** Returns a copy of a run that fits into a request. The peer shortens it further, and returns the warning. */
export function fitRun(run: Fields): Fields {
  let fitted = mapValues(run, toRecordable)
  for (let length = maxTextLength; length >= minTextLength && new Blob([JSON.stringify(fitted, writeBigInt)]).size > maxBytes; length /= 2) {
    fitted = mapValues(fitted, value => truncate(value, length))
  }
  return fitted
}

function mapValues(part: Fields, convert: (value: unknown) => unknown): Fields {
  const copy = { ...part }
  for (const name of textFields) copy[name] = convert(copy[name])
  if (Array.isArray(copy.steps)) copy.steps = copy.steps.map(step => (step instanceof Object ? mapValues(step, convert) : step))
  return copy
}

function toRecordable(value: unknown): unknown {
  try {
    JSON.stringify(value, writeBigInt)
    return value
  } catch {
    return `[not JSON: ${inspect(value)}]`
  }
}

function truncate(value: unknown, length: number): unknown {
  const text = typeof value === 'string' ? value : (JSON.stringify(value, writeBigInt) ?? '')
  if (text.length <= length) return value
  // The last word is dropped, because the peer would not recognize a part of a secret.
  const end = Math.max(...[' ', '"', '\n'].map(separator => text.lastIndexOf(separator, length) + 1), length - maxWordLength)
  return `${text.slice(0, end)}[truncated]`
}
