import { batch, signal } from '@preact/signals'
import { useCallback, useEffect, useRef, useState } from 'preact/hooks'
import type { PeerEvent, PeerEvents } from '../../../sdk/typescript/src/api'
import { CallError, generation, listen, peer } from './peer'

/** The state of a query: its result or its error. */
export interface Query<T> {
  data: T | undefined
  error: string | undefined
  refresh(): void
}

/**
 * Runs a query when the view mounts, after each reconnect, and every `intervalMs` milliseconds while the page is visible. Responses to superseded
 * queries are discarded. Polling stops when `isFinal` returns true.
 */
export function useQuery<T>(load: () => Promise<T>, key: unknown = 0, intervalMs = 0, isFinal: (data: T) => boolean = () => false): Query<T> {
  const [state, setState] = useState<{ key: unknown; data?: T; error?: string }>({ key })
  const [revision, setRevision] = useState(0)
  const latest = useRef(load)
  latest.current = load
  const connected = generation.value
  useEffect(() => {
    if (connected === 0) return
    let isCurrent = true
    let timer: ReturnType<typeof setInterval> | undefined
    const read = () =>
      latest.current().then(
        data => {
          if (!isCurrent) return
          setState({ key, data })
          if (isFinal(data)) clearInterval(timer)
        },
        (error: CallError) => isCurrent && error.code !== 'DISCONNECTED' && setState({ key, error: error.message }),
      )
    if (intervalMs > 0) timer = setInterval(() => document.hidden || read(), intervalMs)
    void read()
    return () => {
      isCurrent = false
      clearInterval(timer)
    }
  }, [connected, key, intervalMs, revision])
  const refresh = useCallback(() => setRevision(t => t + 1), [])
  return { data: state.key === key ? state.data : undefined, error: state.key === key ? state.error : undefined, refresh }
}

/** The display names of this peer and its circles' members, by peer ID. */
export const names = signal<Record<string, string>>({})

/** Reloads the display names. After a failure, the previous names stay until the next attempt. */
export function refreshNames(): void {
  void peer.node.names().then(
    list => {
      const loaded = Object.fromEntries(list.map(({ peerId, name }) => [peerId, name]))
      if (JSON.stringify(loaded) !== JSON.stringify(names.value)) names.value = loaded
    },
    () => undefined,
  )
}

const maxEvents = 60
const minute = 60_000
const flushInterval = 1000

/** The most recent events, newest first. */
export const events = signal<PeerEvent[]>([])

/** The number of calls, sold or bought, that completed in the last minute. */
export const callsPerMinute = signal(0)

const counts: { at: number; calls: number }[] = []
let latest: PeerEvent[] = []
let lastFlush = -Infinity
let flushTimer: ReturnType<typeof setTimeout> | undefined

/** Publishes buffered events to the UI. Updates are throttled to one per second, because a faster list is unreadable. */
function flush(): void {
  const now = (lastFlush = performance.now())
  clearTimeout(flushTimer)
  flushTimer = undefined
  while (counts[0] && now - counts[0].at > minute) counts.shift()
  batch(() => {
    callsPerMinute.value = counts.reduce((sum, c) => sum + c.calls, 0)
    events.value = latest
  })
}

function bufferEvents(update: PeerEvents): void {
  const calls = update.leftOut + update.events.filter(e => e.kind === 'sale' || e.kind === 'call').length
  if (calls > 0) counts.push({ at: performance.now(), calls })
  const lastNumber = latest[0]?.number ?? 0
  const fresh = update.events.filter(e => e.number > lastNumber)
  latest = [...fresh.reverse(), ...latest].slice(0, maxEvents)
  flushTimer ??= setTimeout(flush, Math.max(0, lastFlush + flushInterval - performance.now()))
}

/** Subscribes to the peer's events, and resubscribes after each reconnect. */
export function watch(): void {
  listen(bufferEvents)
  setInterval(flush, 5000)
  setInterval(() => document.hidden || refreshNames(), 5000)
  generation.subscribe(connected => {
    if (connected === 0) return
    refreshNames()
    void peer.node.watch().then(
      recent => {
        latest = [...recent.events].reverse().slice(0, maxEvents)
        flush()
      },
      () => undefined,
    )
  })
}
