// The work that a reviewer's browser stores: unsaved drafts, and ratings that only another peer can read.
import { signal } from '@preact/signals'
import type { ReviewerRating } from '../../../../../sdk/typescript/src/api'
import { link } from '../../review-link'

export type Rating = ReviewerRating

/** The unsaved changes to a run's answer. A part is absent if the reviewer has not changed it. */
export interface Draft {
  text?: string
  /** The typed values of a JSON object's changed fields, by name. */
  fields?: Record<string, string>
  remark?: string
}

/** A draft with its run's ID and task type. */
export interface StoredDraft {
  runId: string
  taskType: string
  draft: Draft
}

const maxDrafts = 50
const maxDraftsLength = 1_000_000
const maxSent = 200
const owner = link?.id ?? 'dashboard'
const draftsKey = `hyperspace-drafts-${owner}`
const sentKey = `hyperspace-sent-${owner}`

const read = <T>(key: string): T[] => JSON.parse(localStorage.getItem(key) ?? '[]') as T[]

/** Returns false if the browser's storage is full. */
function write(key: string, items: unknown[]): boolean {
  try {
    if (items.length > 0) localStorage.setItem(key, JSON.stringify(items))
    else localStorage.removeItem(key)
    return true
  } catch (error) {
    if (error instanceof DOMException && error.name === 'QuotaExceededError') return false
    throw error
  }
}

/** This reviewer's drafts, newest first. */
export const drafts = signal(read<StoredDraft>(draftsKey))

/** The reason that the latest changes would not survive a reload, or an empty string. */
export const draftProblem = signal('')

addEventListener('storage', event => {
  if (event.key === draftsKey && !draftProblem.value) drafts.value = read(draftsKey)
})

export const findDraft = (runId: string): Draft | undefined => drafts.value.find(item => item.runId === runId)?.draft

// At the limit, the page keeps the drafts and warns. It never drops one to make room.
function setDrafts(changed: StoredDraft[]): void {
  drafts.value = changed
  const fits = changed.length <= maxDrafts && JSON.stringify(changed).length <= maxDraftsLength && write(draftsKey, changed)
  draftProblem.value = fits
    ? ''
    : `A reload would lose your latest changes, because this browser stores at most ${maxDrafts} drafts and 1 million characters. Save or discard some.`
}

export function saveDraft(item: StoredDraft): void {
  if (discarded.value?.runId === item.runId) discarded.value = undefined
  setDrafts([item, ...drafts.value.filter(other => other.runId !== item.runId)])
}

export function removeDraft(runId: string): void {
  setDrafts(drafts.value.filter(item => item.runId !== runId))
}

/** The draft that the reviewer discarded last, until the next rating. Undo restores it. */
export const discarded = signal<StoredDraft | undefined>(undefined)

export function discardDraft(runId: string): void {
  discarded.value = drafts.value.find(item => item.runId === runId)
  removeDraft(runId)
}

type Sent = Rating & { runId: string }

/** Returns the rating that this browser sent to a member's peer, which does not return it. */
export const findSent = (runId: string): Rating | undefined => read<Sent>(sentKey).find(item => item.runId === runId)

/** Remembers one of the latest ratings of members' runs, or forgets a withdrawn one. */
export function rememberSent(runId: string, rating: Rating | null): void {
  const others = read<Sent>(sentKey).filter(item => item.runId !== runId)
  write(sentKey, (rating ? [{ ...rating, runId }, ...others] : others).slice(0, maxSent))
}
