import type { Neighbour } from '../../../../sdk/typescript/src/api'
import { Avatar, Card, Empty, Peer, QueryResult, Stats, When } from '../components'
import { type Flow, callsPerMinute, flows, nameOf, useQuery } from '../data'
import { duration, number, toolName } from '../format'
import { peer } from '../peer'

const maxRows = 4
const liveMs = 5000

export const NoPeers = () => (
  <Empty title="No connected peers">
    Run <code>hyperspace doctor</code> to find the cause. To connect two machines, create a circle and paste its ticket.
  </Empty>
)

/** The connected peers that this peer trades with most, and the calls between them. */
export function PeersPanel() {
  const neighbours = useQuery(() => peer.node.neighbours(), 0, 5000)
  return (
    <Card title="Peers" note={<a href="#/network">All peers</a>}>
      <QueryResult of={neighbours}>{peers => (peers.length === 0 ? <NoPeers /> : <Flows peers={peers} />)}</QueryResult>
    </Card>
  )
}

function Flows({ peers }: { peers: Neighbour[] }) {
  const getWeight = (id: string) => flows.value.get(id)?.calls ?? -1
  // The order of the chosen peers stays fixed, so that rows do not jump.
  const shown = [...peers].sort((a, b) => getWeight(b.peerId) - getWeight(a.peerId)).slice(0, maxRows).sort((a, b) => nameOf(a.peerId).localeCompare(nameOf(b.peerId)))
  return (
    <>
      <Stats of={{ Connected: peers.length, 'Calls per minute': callsPerMinute.value }} />
      <div class="flows">
        <span class="self">You</span>
        <div class="links" aria-hidden="true">
          <svg viewBox="0 0 100 100" preserveAspectRatio="none">
            {shown.map(({ peerId }, i) => {
              const y = (100 * (i + 0.5)) / shown.length
              return <path key={peerId} class={getLiveKind(flows.value.get(peerId))} d={`M0 50C55 50 45 ${y} 100 ${y}`} />
            })}
          </svg>
        </div>
        <ul>{shown.map(neighbour => <Row key={neighbour.peerId} of={neighbour} flow={flows.value.get(neighbour.peerId)} />)}</ul>
      </div>
    </>
  )
}

const getLiveKind = (flow: Flow | undefined) => (flow && Date.now() - Date.parse(flow.last.at) < liveMs ? flow.last.kind : undefined)

function Row({ of: { peerId, latencyMs }, flow }: { of: Neighbour; flow: Flow | undefined }) {
  const trades = [flow?.call && `runs “${toolName(flow.call)}” for you`, flow?.sale && `calls your “${toolName(flow.sale)}”`].filter(Boolean)
  return (
    <li>
      <Avatar id={peerId} />
      <div>
        <b><Peer id={peerId} /></b> {flow?.last.ok === false && <span class="status bad" title={flow.last.error ?? undefined}>last call failed</span>}
        <small class="muted">{trades.join(' · ') || (latencyMs === null ? 'connected' : `${duration(latencyMs)} away`)}</small>
      </div>
      {flow && <small class="muted number">{flow.calls > 0 ? `${number(flow.calls)} / min` : <When at={flow.last.at} />}</small>}
    </li>
  )
}
