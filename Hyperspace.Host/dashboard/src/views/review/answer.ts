// Derives the editor's contents, and the correction that they make, from an answer, its saved correction and a draft.
import { indent, isJson, listFields, type Member, replaceFields, toDisplay } from '../../json-text'
import type { Draft, Rating } from './storage'

/** A field of an answer that is a JSON object. */
export interface AnswerField {
  name: string
  value: string
  isBoolean: boolean
  /** The agent's value, if it differs. */
  original: string | undefined
  /** The reason that the value cannot be saved. */
  problem: string | undefined
}

export interface Answer {
  /** The fields of an answer that is a JSON object. Any other answer has none, and is edited as text. */
  fields: AnswerField[]
  text: string
  remark: string
  /** Whether the editor holds the agent's own answer. */
  isOriginal: boolean
  /** Whether the draft holds anything that is not saved. */
  isChanged: boolean
  /** The rating to save, or null if the editor holds nothing new and valid. */
  rating: Rating | null
}

/** The answer in the editor. Its correction is null if it is the agent's, and undefined if it is invalid. */
interface Edit extends Pick<Answer, 'fields' | 'text' | 'isChanged'> {
  correction: string | null | undefined
}

// A text area normalizes line ends, which must not count as an edit.
const normalize = (text: string): string => text.replace(/\r\n?/g, '\n')
const toValue = (field: Member): string => normalize(toDisplay(field.json))
const isSameText = (a: string, b: string): boolean => a.trim() === b.trim()

/** Converts a typed value to JSON of its field's type. A null field has no type, so it takes any JSON value, or else a string. */
function toJson(field: Member, value: string): string {
  if (value === toValue(field)) return field.json
  if (field.json.startsWith('"')) return JSON.stringify(value)
  return field.json === 'null' && !isJson(value) ? JSON.stringify(value) : value.trim()
}

function validate(field: Member, value: string): string | undefined {
  const json = toJson(field, value)
  if (json === 'null' || field.json === 'null') return undefined
  if (/^[-\d]/.test(field.json)) return /^[-\d]/.test(json) && isJson(json) ? undefined : 'Enter a number, such as 1234.50, or null.'
  if (isJson(json) && (!/^[{[]/.test(field.json) || json[0] === field.json[0])) return undefined
  return field.json.startsWith('[') ? 'Enter a JSON list, such as ["a", "b"], or null.' : 'Enter a JSON object, such as {"a": 1}, or null.'
}

/** Appends empty fields to a JSON object that has at least one. */
const addFields = (json: string, names: string[]): string => json.replace(/\}\s*$/, end => names.map(name => `,${JSON.stringify(name)}:null`).join('') + end)

function readObject(output: string, saved: string, draft: Draft): Edit {
  const typed = new Map(Object.entries(draft.fields ?? {}))
  const known = new Set(listFields(saved).map(field => field.name))
  const base = addFields(
    saved,
    [...typed.keys()].filter(name => !known.has(name)),
  )
  const getValue = (field: Member): string => typed.get(field.name) ?? toValue(field)
  const originals = new Map(listFields(output).map(field => [field.name, toValue(field)]))
  const fields = listFields(base).map(field => ({
    name: field.name,
    value: getValue(field),
    isBoolean: field.json === 'true' || field.json === 'false',
    original: originals.get(field.name) === getValue(field) ? undefined : originals.get(field.name),
    problem: validate(field, getValue(field)),
  }))
  const json = replaceFields(base, field => toJson(field, getValue(field)))
  const isOriginal = fields.length === originals.size && fields.every(field => originals.get(field.name) === field.value)
  const valid = fields.some(field => field.problem) ? undefined : json
  return { fields, text: '', isChanged: json !== saved, correction: isOriginal ? null : valid }
}

function readText(output: string, saved: string | null, draft: Draft): Edit {
  const original = normalize(indent(output))
  const base = saved === null ? original : normalize(saved)
  const text = draft.text ?? base
  const valid = text.trim() ? text : undefined
  return { fields: [], text, isChanged: !isSameText(text, base), correction: isSameText(text, original) ? null : valid }
}

export function readAnswer(output: string, saved: Rating | null, draft: Draft = {}): Answer {
  const base = saved?.correction ?? output
  const hasFields = listFields(output).length > 0 && listFields(base).length > 0
  const { correction, ...edit } = hasFields ? readObject(output, base, draft) : readText(output, saved?.correction ?? null, draft)
  const savedRemark = normalize(saved?.remark ?? '')
  const remark = draft.remark ?? savedRemark
  const isChanged = edit.isChanged || !isSameText(remark, savedRemark)
  const isValid = isChanged && correction !== undefined && (correction !== null || remark.trim() !== '')
  const rating = isValid ? { reward: 0, correction, remark: remark.trim() || null } : null
  return { ...edit, remark, isOriginal: correction === null, isChanged, rating }
}
