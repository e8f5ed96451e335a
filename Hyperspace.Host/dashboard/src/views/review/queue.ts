// Each run that the page shows is an entry in the browser's history. The run's ID is the entry's state and not its address, so a bookmark opens the queue.
import { useEffect, useLayoutEffect, useRef, useState } from 'preact/hooks'
import type { ReviewQueue } from '../../../../../sdk/typescript/src/api'
import { getRater, isReviewPage } from '../../auth'
import { type CallError, generation, peer } from '../../peer'
import { useFilter } from '../../route'
import { discarded, drafts, findDraft, findSent, type Rating, rememberSent, removeDraft, type StoredDraft, saveDraft } from './storage'

interface Entry {
  /** The run on the screen, or null for the next one that is waiting. */
  runId: string | null
  /** The number of this page's entries before this one. */
  depth: number
}

/** The run on the screen with the reviewer's rating. Its ID is the one that opened it, because a task's run gets another with its first rating. */
export interface Shown extends Entry {
  queue: ReviewQueue
  rating: Rating | null
}

/** The latest rating, and the state that it replaced. */
interface Change {
  runId: string
  rating: Rating
  before: Rating | null
  draft: StoredDraft | undefined
}

export interface Queue {
  shown: Shown | undefined
  /** The failure of the latest load. The next poll that succeeds clears it. */
  loadError: CallError | undefined
  saveError: string
  lastChange: Change | undefined
  rated: number
  skipped: number
  refresh(): void
  open(runId: string | null): void
  openDraft(runId: string, taskType: string): void
  rate(rating: Rating): Promise<void>
  undo(): Promise<void>
  skip(): void
  showSkipped(): void
  setTaskType(taskType: string): void
}

const pollInterval = 3000
const maxSkipped = 1000

const getEntry = (): Entry | null => history.state as Entry | null

function describeFailure(failure: CallError): string {
  return failure.code === 'DISCONNECTED' ? 'Your rating may not be saved, because the peer was unreachable. Send it again.' : failure.message
}

/** Loads the queue of the address's task type, starting with its run or a draft's, and keeps it current across restarts of the peer. */
export function useQueue(): Queue {
  const [taskType, setType] = useFilter('type')
  const [requestedId, setRequestedId] = useFilter('run')
  const [shown, setShown] = useState<Shown>()
  const [loadError, setLoadError] = useState<CallError>()
  const [saveError, setSaveError] = useState('')
  const [lastChange, setLastChange] = useState<Change>()
  const work = useRef({ taskType, skipped: new Set<string>(), rated: new Set<string>(), loads: 0, isLoading: false, isSaving: false, isOpen: true }).current
  work.taskType = taskType

  async function load(): Promise<void> {
    if (!work.isOpen) return
    const ticket = ++work.loads
    const { runId = null, depth = 0 } = getEntry() ?? {}
    work.isLoading = true
    try {
      const queue = await peer.review.next({ taskType: work.taskType || null, runId, skipped: [...work.skipped].slice(-maxSkipped), rater: getRater() })
      if (ticket !== work.loads) return
      const entry = { runId: runId ?? queue.run?.runId ?? null, depth }
      history.replaceState(entry, '')
      setShown({ ...entry, queue, rating: queue.rating ?? findSent(entry.runId ?? '') ?? null })
      setLoadError(undefined)
    } catch (failure) {
      if (ticket === work.loads) setLoadError(failure as CallError)
    } finally {
      if (ticket === work.loads) work.isLoading = false
    }
  }

  function open(runId: string | null): void {
    const entry = getEntry()
    if (entry?.runId && entry.runId !== runId) history.pushState({ runId, depth: entry.depth + 1 }, '')
    else history.replaceState({ runId, depth: entry?.depth ?? 0 }, '')
    setSaveError('')
    void load()
  }

  /** Returns whether the peer has the rating. One is sent at a time. */
  async function send(runId: string, rating: Rating | null): Promise<boolean> {
    if (work.isSaving) return false
    work.isSaving = true
    try {
      const { status } = await peer.learning.feedback({ runId, by: 'reviewer', rater: getRater(), ...(rating ?? { reward: 0.5, withdraw: true }) })
      if (status === 'waiting') rememberSent(runId, rating)
      if (rating) work.rated.add(runId)
      else work.rated.delete(runId)
      work.skipped.delete(runId)
      setShown(current => (current?.runId === runId ? { ...current, rating } : current))
      return true
    } catch (failure) {
      setSaveError(describeFailure(failure as CallError))
      return false
    } finally {
      work.isSaving = false
    }
  }

  // While another run loads, the one on the screen takes no verdict, so a second key press cannot replace the first.
  const isCurrent = (runId: string): boolean => work.isOpen && getEntry()?.runId === runId

  async function rate(rating: Rating): Promise<void> {
    if (!shown?.runId || !isCurrent(shown.runId)) return
    const { runId, rating: before } = shown
    const draft = drafts.value.find(item => item.runId === runId)
    if (!(await send(runId, rating))) return
    // Words that were typed during the call are not saved yet.
    if (findDraft(runId) === draft?.draft) removeDraft(runId)
    discarded.value = undefined
    setLastChange({ runId, rating, before, draft })
    if (isCurrent(runId)) open(null)
  }

  async function undo(): Promise<void> {
    const draft = discarded.value
    if (draft) {
      saveDraft(draft)
      return openDraft(draft.runId, draft.taskType)
    }
    if (!lastChange || !(await send(lastChange.runId, lastChange.before))) return
    if (lastChange.draft && !findDraft(lastChange.runId)) saveDraft(lastChange.draft)
    setLastChange(undefined)
    if (work.isOpen) open(lastChange.runId)
  }

  function skip(): void {
    if (!shown?.runId || !isCurrent(shown.runId)) return
    if (!shown.rating && shown.queue.run) work.skipped.add(shown.runId)
    open(null)
  }

  function openDraft(runId: string, draftType: string): void {
    open(runId)
    if (taskType && taskType !== draftType) setType(draftType)
  }

  function showSkipped(): void {
    work.skipped.clear()
    open(null)
  }

  function setTaskType(changed: string): void {
    history.replaceState({ runId: null, depth: getEntry()?.depth ?? 0 }, '')
    setType(changed)
    setLastChange(undefined)
  }

  useLayoutEffect(() => {
    const draft = drafts.value.find(item => !taskType || item.taskType === taskType)
    if (requestedId || !getEntry()) history.replaceState({ runId: requestedId || (draft?.runId ?? null), depth: 0 }, '')
    if (requestedId) setRequestedId('')
    if (isReviewPage || generation.value > 0) void load()
  }, [taskType, requestedId, generation.value])

  useEffect(() => {
    function onMove(): void {
      setSaveError('')
      void load()
    }
    addEventListener('popstate', onMove)
    const timer = setInterval(() => document.hidden || work.isLoading || work.isSaving || load(), pollInterval)
    return () => {
      removeEventListener('popstate', onMove)
      clearInterval(timer)
    }
  }, [])

  // A late reply must not change the history entry of another view.
  useLayoutEffect(
    () => () => {
      work.isOpen = false
      work.loads++
    },
    [],
  )

  const counts = { rated: work.rated.size, skipped: work.skipped.size }
  return { shown, loadError, saveError, lastChange, ...counts, refresh: load, open, openDraft, rate, undo, skip, showSkipped, setTaskType }
}
