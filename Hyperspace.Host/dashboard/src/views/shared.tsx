import type { SharedItem, SharedListParams } from '../../../../sdk/typescript/src/api'
import { Audience, Card, Empty, Peer, QueryResult, When } from '../components'
import { useQuery } from '../data'
import { date, number } from '../format'
import { peer } from '../peer'
import { useChoice, useCount, useFilter } from '../route'

type Kind = NonNullable<SharedListParams['kind']>

const kinds: Record<Kind, string> = {
  run: 'Runs', outline: 'Run outlines', lesson: 'Lessons', note: 'Notes', retraction: 'Retractions', tool: 'Tool descriptions', call: 'Tool calls',
  result: 'Tool results', task: 'Tasks', search: 'Searches', vote: 'Votes', rating: 'Ratings', payment: 'Payments', fetch: 'HTTP requests',
  message: 'Gossip messages', subscription: 'Subscriptions', record: 'Other records', sync: 'Routine traffic',
}

const pageSize = 100

export function Shared() {
  const [query, setQuery] = useFilter('query')
  const [kind, setKind] = useChoice('kind', ['', ...Object.keys(kinds)] as (Kind | '')[])
  const [to, setTo] = useFilter('to')
  const [offset, setOffset] = useCount('offset', 0)
  const filter = { query, kind, to, offset }
  function change(set: (value: string) => void, value: string) {
    set(value)
    setOffset(0)
  }
  const circles = useQuery(() => peer.circle.list())
  const items = useQuery(() => peer.shared.list({ ...filter, kind: filter.kind || null, to: filter.to || null, limit: pageSize }), JSON.stringify(filter), 5000)
  return (
    <Card title="Data that has left this peer">
      <div class="search" role="search">
        <input type="search" aria-label="Search shared data" placeholder="Search" maxLength={256} value={filter.query} onInput={e => change(setQuery, e.currentTarget.value)} />
        <select aria-label="Kind" value={filter.kind} onChange={e => change(setKind, e.currentTarget.value)}>
          <option value="">All but routine traffic</option>
          {Object.entries(kinds).map(([kind, title]) => <option key={kind} value={kind}>{title}</option>)}
        </select>
        <select aria-label="Recipient" value={filter.to} onChange={e => change(setTo, e.currentTarget.value)}>
          <option value="">All recipients</option>
          <option value="public">The public</option>
          {circles.data?.map(({ name }) => <option key={name} value={name}>Circle {name}</option>)}
          <option value="peer">Single peers</option>
          <option value="url">Servers</option>
        </select>
      </div>
      <QueryResult of={items}>
        {list =>
          list.length === 0 ? (
            <Empty title="No matching data">Runs, notes, calls and payments appear here when they leave this peer.</Empty>
          ) : (
            <div class="scroll" tabIndex={0} role="region" aria-label="Shared data">
              <table class="shared">
                <thead>
                  <tr>
                    <th>Time</th>
                    <th>Kind</th>
                    <th>Recipient</th>
                    <th>Summary</th>
                    <th class="number">Count</th>
                  </tr>
                </thead>
                <tbody>
                  {list.map((item, row) => (
                    <tr key={row}>
                      <td class="muted"><When at={item.at} /></td>
                      <td>{item.kind}</td>
                      <td><Recipient of={item} /></td>
                      <td class="summary">
                        {item.summary}
                        {item.id && <small class="muted"><code>{item.id}</code></small>}
                      </td>
                      <td class="number count" title={`Since ${date(item.firstAt)}`}>{number(item.count)}</td>
                    </tr>
                  ))}
                </tbody>
              </table>
            </div>
          )
        }
      </QueryResult>
      {filter.offset > 0 && <button class="more" onClick={() => setOffset(Math.max(0, offset - pageSize))}>Newer</button>}{' '}
      {items.data?.length === pageSize && <button class="more" onClick={() => setOffset(offset + pageSize)}>Older</button>}
    </Card>
  )
}

function Recipient({ of: { recipientType, recipient } }: { of: SharedItem }) {
  if (recipientType === 'peer') return <Peer id={recipient} />
  if (recipientType === 'url') return <>{recipient}</>
  return <Audience of={recipientType === 'public' ? 'public' : recipient} />
}
