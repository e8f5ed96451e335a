import { useQuery } from '../data'
import { bytes, duration, number } from '../format'
import { QueryResult, Bar, Card, Status } from '../components'
import { peer } from '../peer'

const mebibyte = 1024 ** 2

export function Health() {
  const health = useQuery(() => peer.node.health(), 0, 5000)
  const info = useQuery(() => peer.node.info(), 0, 5000)
  return (
    <>
      {info.data && info.data.underway.length > 0 && (
        <Card title="In progress">
          <ul class="in-progress">
            {info.data.underway.map(work => (
              <li key={work.what}>
                {work.what}{' '}
                <span class="muted">
                  {work.total > 0 && `${number(work.done)} of ${number(work.total)}, `}
                  {duration(work.seconds * 1000)}
                </span>
                {work.total > 0 && <Bar value={work.done} max={work.total} label={work.what} />}
                {work.said && <p class="muted">{work.said}</p>}
              </li>
            ))}
          </ul>
        </Card>
      )}
      <div class="columns">
        <Card title="Components" note={health.data && <Status of={health.data.status} />}>
          <QueryResult of={health}>
            {({ parts }) => (
              <ul class="components">
                {Object.entries(parts ?? {}).sort(([, a], [, b]) => Number(a.status === 'ok') - Number(b.status === 'ok')).map(([name, part]) => (
                  <li key={name} class={part.reason ? 'wide' : ''}>
                    {name} <Status of={part.status} />
                    {part.reason && <p>{part.reason}</p>}
                  </li>
                ))}
              </ul>
            )}
          </QueryResult>
        </Card>
        <Card title="This peer">
          <QueryResult of={info}>
            {i => (
              <dl class="facts">
                <dt>Peer ID</dt>
                <dd>
                  <code>{i.peerId}</code>
                </dd>
                <dt>Wallet</dt>
                <dd>
                  <code>{i.walletAddress}</code>
                </dd>
                <dt>Addresses</dt>
                <dd>
                  {i.listen.map(address => (
                    <code key={address}>{address}</code>
                  ))}
                </dd>
                <dt>Network mode</dt>
                <dd>{i.network.loopbackOnly ? `${i.network.mode} (not joined: loopback only)` : i.network.mode}</dd>
                <dt>Version</dt>
                <dd>{i.agentVersion}</dd>
                <dt>Profile</dt>
                <dd>{i.profile}</dd>
                <dt>Uptime</dt>
                <dd>{duration(i.uptimeSeconds * 1000)}</dd>
                <dt>Memory</dt>
                <dd>{number(Math.round(i.memoryBytes / mebibyte))} MiB</dd>
                <dt>Known peers</dt>
                <dd>{number(i.dhtPeers)}</dd>
              </dl>
            )}
          </QueryResult>
        </Card>
      </div>
      <Card title="Traffic since the start">
        <QueryResult of={info}>
          {({ traffic }) => (
            <>
              <p class={traffic.capReached ? '' : 'muted'}>
                Background traffic: {bytes(traffic.backgroundBytes)}, {traffic.maxBytesPerDay ? `capped at ${bytes(traffic.maxBytesPerDay)} per day` : 'no cap'}.
                {traffic.capReached && ' The cap is reached, so background work for strangers is paused. Raise --max-traffic, or wait.'}
              </p>
              {traffic.protocols.length > 0 && (
                <table>
                  <thead>
                    <tr>
                      <th>Protocol</th>
                      <th class="number">Sent</th>
                      <th class="number">Received</th>
                    </tr>
                  </thead>
                  <tbody>
                    {traffic.protocols.map(row => (
                      <tr key={row.protocol}>
                        <td>{row.protocol}</td>
                        <td class="number">{bytes(row.sent)}</td>
                        <td class="number">{bytes(row.received)}</td>
                      </tr>
                    ))}
                  </tbody>
                </table>
              )}
            </>
          )}
        </QueryResult>
      </Card>
    </>
  )
}
