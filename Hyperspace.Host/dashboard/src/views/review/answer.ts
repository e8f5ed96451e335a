// Derives the editor's contents, and the correction that they make, from an answer, its saved correction and a draft.
import { indent, isJson, listFields, type Member, replaceFields, toDisplay } from '../../json-text'
import type { Draft } from './storage'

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
  /** Whether the agent's answer is a JSON object. */
  hasFields: boolean
  /** Whether the editor shows the fields. Otherwise it shows the text. */
  showsFields: boolean
  fields: AnswerField[]
  text: string
  /** Whether the editor holds the agent's own answer. */
  isOriginal: boolean
  /** Whether the draft holds anything that is not saved. */
  isChanged: boolean
  /** The correction to save, or null if the editor holds nothing new and valid. */
  correction: string | null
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

function readObject(output: string, saved: string | null, draft: Draft): Answer {
  const savedRemark = saved !== null && listFields(saved).length === 0 ? normalize(saved) : ''
  const base = saved === null || savedRemark ? output : saved
  const typed = new Map(Object.entries(draft.fields ?? {}))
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
  const text = draft.text ?? savedRemark
  const isNewRemark = !isSameText(text, savedRemark)
  const showsFields = !(draft.isRemark ?? savedRemark !== '')
  const isOriginal = showsFields && fields.length === originals.size && fields.every(field => originals.get(field.name) === field.value)
  const object = json !== base && !isOriginal && fields.every(field => !field.problem) ? json : null
  const remark = isNewRemark && text.trim() ? text : null
  return { hasFields: true, showsFields, fields, text, isOriginal, isChanged: json !== base || isNewRemark, correction: showsFields ? object : remark }
}

export function readAnswer(output: string, saved: string | null, draft: Draft = {}): Answer {
  if (listFields(output).length > 0) return readObject(output, saved, draft)
  const original = normalize(indent(output))
  const base = saved === null ? original : normalize(saved)
  const text = draft.text ?? base
  const isChanged = !isSameText(text, base)
  const isOriginal = isSameText(text, original)
  const correction = isChanged && !isOriginal && text.trim() ? text : null
  return { hasFields: false, showsFields: false, fields: [], text, isOriginal, isChanged, correction }
}
