import type { JSX } from 'preact'
import type { Circle, LessonsListParams } from '../../../../../sdk/typescript/src/api'
import { names } from '../../data'
import { useFilter } from '../../route'

const keys = ['query', 'status', 'evidence', 'sort', 'audience', 'author', 'taskType', 'project', 'offset'] as const
type Key = (typeof keys)[number]
type Values = Record<Key, string>

const statuses = { active: 'Active', candidate: 'Candidate', held: 'Held', retired: 'Retired or taken down', hidden: 'Hidden on this peer' }
const evidence = { helpful: 'Helpful', failing: 'Failing', unused: 'Not delivered', conflicting: 'Conflicting' }
const orders = { useful: 'Best evidence', failing: 'Worst evidence', shown: 'Most delivered', author: 'By author', audience: 'By circle' }
const presets: Record<string, Partial<Values>> = { helpful: { evidence: 'helpful', sort: 'useful' }, conflicting: { evidence: 'conflicting' } }

/** The list's filters, which the address holds. */
export interface Filters {
  values: Values
  params: LessonsListParams & { offset: number }
  isFiltered: boolean
  /** Changes some filters, and returns to the first page unless the change names another. */
  select: (changed: Partial<Values>) => void
}

/** Reads the filters. A link's path sets their defaults: a preset, or a status and a task type. */
export function useFilters(preset: string, taskType: string): Filters {
  const defaults: Partial<Values> = Object.hasOwn(statuses, preset) ? { status: preset, taskType } : (presets[preset] ?? {})
  const filters = keys.map(key => [key, ...useFilter(key, defaults[key])] as const)
  const values = Object.fromEntries(filters.map(([key, value]) => [key, value])) as Values
  const chosen = Object.entries(values).filter(([, value]) => value.trim() !== '')
  return {
    values,
    params: { ...Object.fromEntries(chosen), offset: Math.max(0, Math.trunc(Number(values.offset)) || 0) },
    isFiltered: chosen.some(([key]) => key !== 'sort'),
    select: changed => {
      const next: Partial<Values> = { offset: '', ...changed }
      for (const [key, , change] of filters) {
        const value = next[key]
        if (value !== undefined) change(value)
      }
    },
  }
}

export function FilterBar({ of: { values, select }, circles }: { of: Filters; circles: Circle[] }): JSX.Element {
  const choice = (label: string, key: Key, none: string, options: Record<string, string>): JSX.Element => (
    <select aria-label={label} value={values[key]} onChange={e => select({ [key]: e.currentTarget.value })}>
      <option value="">{none}</option>
      {Object.entries(options).map(([value, text]) => (
        <option key={value} value={value}>
          {text}
        </option>
      ))}
    </select>
  )
  const chip = (noun: string, key: Key, prefix = ''): JSX.Element | null =>
    values[key] === '' ? null : (
      <button aria-label={`Clear the ${noun} ${values[key]}`} onClick={() => select({ [key]: '' })}>
        {`${prefix}${values[key]} ×`}
      </button>
    )
  const audiences = { ...Object.fromEntries(circles.map(({ name }) => [name, `Circle ${name}`])), private: 'Private', public: 'Public' }
  return (
    <div class="search filters lesson-filters" role="search">
      <input
        type="search"
        aria-label="Search lessons"
        placeholder="Words, a task or an error"
        maxLength={16_384}
        value={values.query}
        onInput={e => select({ query: e.currentTarget.value })}
      />
      {choice('Circle', 'audience', 'All circles', audiences)}
      {choice('Author', 'author', 'All authors', names.value)}
      {choice('Evidence', 'evidence', 'Any evidence', evidence)}
      {choice('Status', 'status', 'All statuses', statuses)}
      {choice('Order', 'sort', values.query.trim() === '' ? 'Newest first' : 'Best match first', orders)}
      {chip('task type', 'taskType', '#')}
      {chip('project', 'project')}
    </div>
  )
}
