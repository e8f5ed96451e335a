import type { Finding } from '../../../../sdk/typescript/src/api'
import { useQuery } from '../data'
import { bytes, duration, number } from '../format'
import { QueryResult, Bar, Card, Empty } from '../components'
import { peer } from '../peer'

const mebibyte = 1024 ** 2

/** The items of a list of problems, each with its remedy. */
export const Findings = ({ of }: { of: Finding[] }) => (
  <>
    {of.map(finding => (
      <li key={finding.problem}>
        <span class={`status ${finding.severity === 'broken' ? 'bad' : 'warn'}`}>{finding.part}</span> {finding.problem}
        <p class="muted">{finding.remedy}</p>
      </li>
    ))}
  </>
)

export function Health() {
  const health = useQuery(() => peer.node.health(), 0, 5000)
  // A diagnosis contacts other machines, so it repeats early only if a component's health changes.
  const diagnosis = useQuery(() => peer.node.diagnose({ quick: true }), health.data?.status ?? 'ok', 60_000)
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
        <Card title="Problems">
          <QueryResult of={diagnosis}>
            {({ findings }) =>
              findings.length > 0 ? (
                <ul class="problems"><Findings of={findings} /></ul>
              ) : (
                <Empty title="None found">To check your coding agents too, run <code>hyperspace doctor</code>.</Empty>
              )
            }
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
                <dt>Peers in the routing table</dt>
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
                        <td class="long">{row.protocol}</td>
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
