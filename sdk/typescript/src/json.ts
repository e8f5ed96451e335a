// JSON without rounding. The library of the build's target does not declare these parts of the standard.
const { rawJSON } = JSON as unknown as { rawJSON(text: string): object }
type Reviver = (name: string, value: unknown, context?: { source?: string }) => unknown

const longNumber = /[:,[]\s*-?(?:[\d.]{16}|[\d.]+e[+-]?\d{3})/i

/** A decimal with more digits than a number holds. It is sent and printed with all of them. Arithmetic uses the nearest number. */
export class LongDecimal extends Number {
  readonly #text: string

  /** Creates a decimal from a JSON number, such as '0.12345678901234567890'. */
  constructor(text: string) {
    super(text)
    this.#text = text
  }

  override toString(): string {
    return this.#text
  }

  toJSON(): object {
    return rawJSON(this.#text)
  }
}

/** Parses JSON. An integer beyond 2^53 becomes a bigint, and any other number that would be rounded a `LongDecimal`. */
export function parseJson(json: string, revive?: (value: unknown) => unknown): unknown {
  if (!revive && !longNumber.test(`[${json}`)) return JSON.parse(json)
  const read: Reviver = (_, value, context) => {
    if (typeof value === 'number') return readNumber(value, context?.source ?? String(value))
    return revive ? revive(value) : value
  }
  return JSON.parse(json, read)
}

/** Returns a value as JSON, with the digits of each bigint. Throws a TypeError for a value that JSON would change, such as NaN or a Map. */
export function stringifyJson(value: unknown): string {
  return JSON.stringify(value, function (this: Record<string, unknown>, name, member: unknown) {
    // The member is the result of toJSON, which is null for an invalid Date.
    if (member === null && this[name] instanceof Date) throw new TypeError('JSON cannot hold an invalid Date. Use a valid one, or null.')
    if (typeof member === 'number' && !Number.isFinite(member)) throw new TypeError(`JSON cannot hold ${member}. Use null or a string.`)
    if (member instanceof Map || member instanceof Set) throw new TypeError('JSON cannot hold a Map or a Set. Use an object or an array.')
    return writeBigInt(name, member)
  })
}

/** The replacer with which `JSON.stringify` accepts a bigint. */
export function writeBigInt(_: string, value: unknown): unknown {
  return typeof value === 'bigint' ? rawJSON(String(value)) : value
}

function readNumber(value: number, source: string): number | bigint | LongDecimal {
  if (/^-?\d+$/.test(source)) return Number.isSafeInteger(value) ? value : BigInt(source)
  // A rounded number is so near that it cannot have the same digits at another position.
  return Number.isFinite(value) && digitsOf(source) === digitsOf(String(value)) ? value : new LongDecimal(source)
}

function digitsOf(number: string): string {
  const digits = number.replace(/e.*|[-.]/gi, '')
  return /[1-9](?:\d*[1-9])?/.exec(digits)?.[0] ?? ''
}
