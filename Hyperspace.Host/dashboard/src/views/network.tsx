import { useEffect, useRef, useState } from 'preact/hooks'
import type { Neighbour, PeerEvent } from '../../../../sdk/typescript/src/api'
import { callsPerMinute, events, nameOf, names, refreshNames, useQuery } from '../data'
import { count, duration, number, time, toolName } from '../format'
import { Mesh, getRating } from '../mesh'
import { Card, Dialog, Empty, Field, Form, Money, Peer } from '../components'
import { saveNickname } from '../nicknames'
import { listen, peer } from '../peer'
import { useCount, useFilter } from '../route'
import { NoPeers } from './peers'

const maxVisiblePeers = 25
const maxVisibleEvents = 12

const getPath = (peer: Neighbour) => (peer.path === 'lan' ? 'LAN' : peer.limited ? `${peer.path} (limited)` : peer.path)

export function Network() {
  const neighbours = useQuery(() => peer.node.neighbours(), 0, 5000)
  const [selected, select] = useFilter('peer')
  const peers = neighbours.data ?? []
  return (
    <>
      <div class="columns wide-left">
        <Card title="Connections" class="network" note={peers.length > 0 && <Legend />}>
          {neighbours.data?.length === 0 ? <NoPeers /> : <NetworkGraph peers={peers} selected={selected} select={select} />}
        </Card>
        <Activity />
      </div>
      {peers.length > 0 && <Peers peers={peers} selected={selected} select={select} />}
    </>
  )
}

const Legend = () => (
  <ul class="legend" aria-label="Legend">
    <li class="good">good</li>
    <li class="quiet">new</li>
    <li class="warn">poor</li>
    <li class="bad">untrusted</li>
  </ul>
)

interface PeerSelectionProps {
  peers: Neighbour[]
  selected: string
  select(peerId: string): void
}

function NetworkGraph({ peers, selected, select }: PeerSelectionProps) {
  const canvas = useRef<HTMLCanvasElement>(null)
  const mesh = useRef<Mesh | undefined>(undefined)
  const [hovered, setHovered] = useState<Neighbour>()
  useEffect(() => {
    const graph = (mesh.current = new Mesh(canvas.current!))
    const unsubscribe = listen(update => graph.play(update.events))
    return () => {
      unsubscribe()
      graph.stop()
    }
  }, [])
  useEffect(() => mesh.current!.show(peers), [peers, names.value])
  useEffect(() => mesh.current!.select(selected || undefined), [selected])
  const peerAt = (event: MouseEvent) => mesh.current!.at(event.offsetX, event.offsetY)
  return (
    <figure>
      <canvas
        ref={canvas}
        role="img"
        aria-label={`Network graph of this peer and ${peers.length} connected peers. Closer peers have lower latency. The table below lists the same data.`}
        onPointerMove={event => setHovered(peerAt(event))}
        onPointerLeave={() => setHovered(undefined)}
        onClick={event => select(peerAt(event)?.peerId ?? '')}
      />
      <figcaption>
        {hovered ? (
          <>
            <Peer id={hovered.peerId} /> {getPath(hovered)} · {hovered.latencyMs === null ? 'latency unknown' : `latency ${duration(hovered.latencyMs)}`} · {getRating(hovered)}
          </>
        ) : (
          'Peers closer to the center have lower latency. Moving dots are calls.'
        )}
      </figcaption>
    </figure>
  )
}

function Activity() {
  return (
    <Card title="Activity" note={callsPerMinute.value > 0 && <small class="muted">{count(callsPerMinute.value, 'call')} per minute</small>}>
      {events.value.length === 0 ? (
        <Empty title="No activity yet">Tool calls appear here as they happen.</Empty>
      ) : (
        <ol class="activity">
          {events.value.slice(0, maxVisibleEvents).map((event, row) => (
            <Event key={row} of={event} />
          ))}
        </ol>
      )}
    </Card>
  )
}

function Event({ of: event }: { of: PeerEvent }) {
  const isTrade = event.kind === 'sale' || event.kind === 'call'
  return (
    <li class={event.ok ? '' : 'failed'}>
      <time dateTime={event.at}>{time(event.at)}</time>
      <span class="description">
        {isTrade && <b>{toolName(event.name)}</b>}
        {event.peerId && (
          <>
            {isTrade && (event.kind === 'sale' ? ' called by ' : ' on ')}
            <Peer id={event.peerId} />
          </>
        )}
        {!isTrade && ` ${event.kind}`}
        {!event.ok && <em> failed</em>}
      </span>
      {isTrade && event.amount > 0 && (
        <Money of={event.amount} currency={event.currency ?? ''} sign={event.kind === 'sale' ? '+' : '−'} class={event.kind === 'sale' ? 'in' : ''} />
      )}
    </li>
  )
}

function Peers({ peers, selected, select }: PeerSelectionProps) {
  const [shown, setShown] = useCount('shown', maxVisiblePeers)
  const [query, setQuery] = useFilter('query')
  const [named, setNamed] = useState<string>()
  const found = peers
    .filter(p => query === '' || `${p.peerId} ${names.value[p.peerId] ?? ''}`.toLowerCase().includes(query.toLowerCase()) || p.agentVersion?.toLowerCase().includes(query.toLowerCase()))
    .sort((a, b) => Number(b.peerId === selected) - Number(a.peerId === selected) || (a.latencyMs ?? Infinity) - (b.latencyMs ?? Infinity) || (a.peerId < b.peerId ? -1 : 1))
  return (
    <Card
      title="Peers"
      note={(peers.length > maxVisiblePeers || query !== '') && <input type="search" placeholder="Find a peer" aria-label="Find a peer" value={query} onInput={e => setQuery(e.currentTarget.value)} />}
    >
      <div class="scroll" tabIndex={0} role="region" aria-label="Peers">
        <table class="stack">
          <thead>
            <tr>
              <th>Peer</th>
              <th>Path</th>
              <th class="number">Round trip</th>
              <th>Rating</th>
              <th class="number">Reputation</th>
              <th>Client</th>
              <th><span class="sr-only">Actions</span></th>
            </tr>
          </thead>
          <tbody>
            {found.slice(0, shown).map(p => (
              <tr key={p.peerId} class={p.peerId === selected ? 'selected' : ''}>
                <td>
                  <button class="plain" aria-pressed={p.peerId === selected} onClick={() => select(p.peerId === selected ? '' : p.peerId)}>
                    <Peer id={p.peerId} />
                  </button>
                </td>
                <td data-name="Path">
                  <span>
                    {getPath(p)}
                    {p.relay && <span class="muted"> via <Peer id={p.relay} /></span>}
                  </span>
                </td>
                <td class="number" data-name="Round trip">{p.latencyMs === null ? '–' : duration(p.latencyMs)}</td>
                <td data-name="Rating">{getRating(p)}</td>
                <td class="number" data-name="Reputation">{Math.round(p.reputation * 100)} %</td>
                <td class="muted" data-name="Client">{p.agentVersion ?? '–'}</td>
                <td class="actions"><button aria-label={`Rename ${nameOf(p.peerId)}`} onClick={() => setNamed(p.peerId)}>Rename</button></td>
              </tr>
            ))}
          </tbody>
        </table>
      </div>
      {named && <Rename id={named} onClose={() => setNamed(undefined)} />}
      {found.length > shown && (
        <button class="more" onClick={() => setShown(found.length)}>
          Show all {number(found.length)}
        </button>
      )}
    </Card>
  )
}

function Rename({ id, onClose }: { id: string; onClose(): void }) {
  const [name, setName] = useState(names.value[id] ?? '')
  return (
    <Dialog title={`Rename ${nameOf(id)}`} onClose={onClose}>
      <Form action="Save" submit={async () => saveNickname(id, name)} onDone={() => (refreshNames(), onClose())} onCancel={onClose}>
        <Field label="Nickname" hint="Only this browser shows it, and it grants the peer nothing. To remove it, save an empty field.">
          {field => <input id={field} maxLength={32} autofocus value={name} onInput={e => setName(e.currentTarget.value)} />}
        </Field>
      </Form>
    </Dialog>
  )
}
