// JSON.parse turns 10.50 into 10.5, and rounds a 20-digit order number. These functions keep a number's text beside its value, for display.

declare global {
  interface JSON {
    rawJSON(text: string): unknown
  }
}

const sources = new WeakMap<object, Map<string, string>>()

function rememberSource(this: object, key: string, value: unknown, context?: { source?: string }): unknown {
  if (typeof value === 'number' && context?.source !== undefined && context.source !== String(value)) {
    sources.set(this, (sources.get(this) ?? new Map<string, string>()).set(key, context.source))
  }
  return value
}

function restoreSource(this: object, key: string, value: unknown): unknown {
  const source = sources.get(this)?.get(key)
  return source === undefined ? value : JSON.rawJSON(source)
}

/** Parses JSON, and remembers the text of each number that JavaScript would write differently. */
export const parseJson = (text: string): unknown => JSON.parse(text, rememberSource)

/** Writes a value from `parseJson` with its numbers as they were sent. */
export const stringifyJson = (value: unknown, indent = 0): string => JSON.stringify(value, restoreSource, indent)

/** Returns a member for `stringifyJson`. A number needs this, because its text is stored with the object that holds it. */
export const getMember = <T extends object>(holder: T, key: keyof T & string): unknown => restoreSource.call(holder, key, holder[key])
