import { batch, signal } from '@preact/signals'
import { useCallback, useEffect, useRef, useState } from 'preact/hooks'
import type { PeerEvent, PeerEvents } from '../../../sdk/typescript/src/api'
import { shortPeer } from './format'
import { loadNicknames } from './nicknames'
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

/** The display names of this peer and its circles' members, and the nicknames in this browser, by peer ID. */
export const names = signal<Record<string, string>>({})

export const nameOf = (peerId: string): string => names.value[peerId] ?? shortPeer(peerId)

/** Reloads the display names. After a failure, the previous names stay until the next attempt. */
export function refreshNames(): void {
  void peer.node.names().then(
    list => {
      const loaded = { ...Object.fromEntries(list.map(({ peerId, name }) => [peerId, name])), ...loadNicknames() }
      if (JSON.stringify(loaded) !== JSON.stringify(names.value)) names.value = loaded
    },
    () => undefined,
  )
}

const maxEvents = 60
const maxFlows = 200
const minute = 60_000
const flushInterval = 1000

/** The most recent events, newest first. */
export const events = signal<PeerEvent[]>([])

/** The number of calls, sold or bought, that completed in the last minute. */
export const callsPerMinute = signal(0)

/** The trade with one peer: its latest event, the latest tool in each direction, and the calls that this page saw in the last minute. */
export interface Flow {
  last: PeerEvent
  sale?: string
  call?: string
  calls: number
}

/** The flows of the latest trading partners, by peer ID. */
export const flows = signal(new Map<string, Flow>())

const partners = new Map<string, Omit<Flow, 'calls'>>()
let counts: { at: number; calls: number; peerId: string | null }[] = []
let latest: PeerEvent[] = []
let lastFlush = -Infinity
let flushTimer: ReturnType<typeof setTimeout> | undefined

/** Publishes buffered events to the UI. Updates are throttled to one per second, because a faster list is unreadable. */
function flush(): void {
  lastFlush = performance.now()
  clearTimeout(flushTimer)
  flushTimer = undefined
  const since = Date.now() - minute
  counts = counts.filter(({ at }) => at > since)
  const byPeer = new Map<string | null, number>()
  for (const { peerId, calls } of counts) byPeer.set(peerId, (byPeer.get(peerId) ?? 0) + calls)
  batch(() => {
    flows.value = new Map([...partners].map(([id, flow]) => [id, { ...flow, calls: byPeer.get(id) ?? 0 }]))
    callsPerMinute.value = counts.reduce((sum, c) => sum + c.calls, 0)
    events.value = latest
  })
}

function countCall(event: PeerEvent): void {
  const { kind, name, peerId } = event
  if (kind !== 'sale' && kind !== 'call') return
  counts.push({ at: Date.parse(event.at), calls: 1, peerId })
  if (!peerId) return
  const flow = { ...partners.get(peerId), last: event, [kind]: name }
  partners.delete(peerId)
  partners.set(peerId, flow)
  if (partners.size > maxFlows) partners.delete(partners.keys().next().value!)
}

function bufferEvents(update: PeerEvents): void {
  counts.push({ at: Date.now(), calls: update.leftOut, peerId: null })
  const lastNumber = latest[0]?.number ?? 0
  const fresh = update.events.filter(e => e.number > lastNumber)
  fresh.forEach(countCall)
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
        latest = []
        counts = []
        bufferEvents(recent)
        flush()
      },
      () => undefined,
    )
  })
}
