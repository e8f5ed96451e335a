// Reads and edits JSON as text. JSON.parse would round numbers, drop trailing zeros and reorder fields.

/** A member of a JSON object, or an item of an array, with the position of its value in the text. */
export interface Member {
  name: string
  json: string
  start: number
}

const tokens = /"(?:[^"\\]|\\.)*"|[{}[\],:]|[^\s{}[\],:"]+/g
const maxLineLength = 80
const maxIndentation = 16

export function isJson(text: string): boolean {
  try {
    JSON.parse(text)
    return true
  } catch {
    return false
  }
}

/** Returns the members of a valid JSON object or array. An array's items have no name. */
export function listMembers(json: string): Member[] {
  const members: Member[] = []
  const isObject = json.trimStart().startsWith('{')
  let depth = 0
  let name: string | undefined
  let start: number | undefined
  for (const { 0: token, index } of json.matchAll(tokens)) {
    if (depth === 1 && /^[,}\]]$/.test(token)) {
      if (start !== undefined) members.push({ name: name ?? '', json: json.slice(start, index).trimEnd(), start })
      name = undefined
      start = undefined
    } else if (depth === 1 && isObject && name === undefined) name = JSON.parse(token) as string
    else if (depth === 1 && token !== ':') start ??= index
    if (token === '{' || token === '[') depth++
    if (token === '}' || token === ']') depth--
  }
  return members
}

/** Returns the fields of a JSON object. Any other text has none. */
export const listFields = (text: string): Member[] => (text.trimStart().startsWith('{') && isJson(text) ? listMembers(text) : [])

/** Replaces the values of an object's fields, and keeps every other character. */
export const replaceFields = (json: string, getValue: (field: Member) => string): string =>
  listFields(json).reduceRight((text, field) => text.slice(0, field.start) + getValue(field) + text.slice(field.start + field.json.length), json)

/** Indents a long JSON object or array. Any other text is unchanged. */
export function indent(text: string): string {
  if (text.length < maxLineLength || !/^\s*[{[]/.test(text) || !isJson(text)) return text
  let depth = 0
  const newLine = (change: number): string => {
    depth += change
    return `\n${'  '.repeat(Math.min(depth, maxIndentation))}`
  }
  const parts = Array.from(text.matchAll(tokens), ([token]) => {
    if (token === '{' || token === '[') return token + newLine(1)
    if (token === '}' || token === ']') return newLine(-1) + token
    if (token === ',') return token + newLine(0)
    return token === ':' ? ': ' : token
  })
  return parts.join('')
}

/** Returns a JSON value for a reader: a string without its quotes, and any other value as it is written. */
export const toDisplay = (json: string): string => (json.startsWith('"') ? (JSON.parse(json) as string) : indent(json))

/** Returns a JSON object as "name: value" pairs. Any other text is unchanged. */
export const summarize = (text: string): string =>
  listFields(text)
    .map(({ name, json }) => `${name}: ${toDisplay(json)}`)
    .join(', ') || text
