import type { Income, WalletChain } from '../../../../sdk/typescript/src/api'
import { Card, Empty, Money, Peer, QueryResult } from '../components'
import { useQuery } from '../data'
import { amount, day, number } from '../format'
import { peer } from '../peer'
import { useChoice } from '../route'
import { Ledger } from './money'

// Each query sends requests to every chain's node, and public nodes limit the request rate.
const refreshInterval = 120_000
const days = 14
const msPerDay = 86_400_000

export function Wallet() {
  const hasEarned = !!useQuery(() => peer.ledger.income({ limit: 1 }), 0, 5000).data?.length
  const hasSpent = !!useQuery(() => peer.ledger.income({ spending: true, limit: 1 }), 0, 10_000).data?.length
  const wallet = useQuery(() => peer.wallet.get(), 0, refreshInterval)
  const problems = wallet.data ? [...wallet.data.chains.flatMap(chain => chain.problems), ...wallet.data.problems] : []
  return (
    <>
      {problems.length > 0 && (
        <Card title="Needs attention">
          <ul class="problems">
            {problems.map(problem => (
              <li key={problem} class="error">
                {problem}
              </li>
            ))}
          </ul>
        </Card>
      )}
      <Ledger />
      {hasEarned && (
        <div class="columns">
          <DailyEarnings />
          <Buyers />
        </div>
      )}
      {hasSpent && <Spending />}
      <Card title="This peer's wallet" note={<button onClick={wallet.refresh}>Refresh</button>}>
        <QueryResult of={wallet}>
          {({ address, chains }) => (
            <>
              <dl class="facts">
                <dt>Address</dt>
                <dd>
                  <code>{address}</code>
                </dd>
              </dl>
              {chains.length === 0 && (
                <Empty title="No chain is configured">
                  Calls run on credit, and no money moves. To pay in USDC, run <code>hyperspace wallet fund</code>. To get paid, run{' '}
                  <code>hyperspace wallet payout ADDRESS</code>.
                </Empty>
              )}
            </>
          )}
        </QueryResult>
      </Card>
      {wallet.data?.chains.map(chain => <ChainFunds key={chain.chainId} chain={chain} />)}
    </>
  )
}

function ChainFunds({ chain }: { chain: WalletChain }) {
  const figures = [
    ['Balance', chain.balance, 'in the wallet'],
    ['Deposits', chain.channels?.deposits, 'unspent, in escrow'],
    ['Being withdrawn', chain.channels?.withdrawing, 'returning to the wallet'],
    ['Claimable', chain.channels?.claimable, 'earned, still in escrow'],
    ['Paid', chain.channels?.paid, 'earned and claimed'],
    ['Gas', chain.gas, chain.facilitator ? 'facilitator configured' : 'no facilitator', 'ETH'],
  ] as const
  return (
    <Card title={`Funds on ${chain.chain}`} note={chain.testnet ? <span class="status warn">testnet: no value</span> : <small class="muted">chain {chain.chainId}</small>}>
      <dl class="figures funds">
        {figures.map(([title, value, detail, currency]) => (
          <div key={title}>
            <dt>{title}</dt>
            <dd>
              {value == null ? 'Unknown' : <Money of={value} currency={currency ?? chain.currency} />}
              <small class="detail">{detail}</small>
            </dd>
          </div>
        ))}
      </dl>
      <dl class="facts">
        <dt>Payout address</dt>
        <dd>{chain.payout ? <code>{chain.payout}</code> : 'This wallet'}</dd>
      </dl>
    </Card>
  )
}

function DailyEarnings() {
  const since = new Date(Date.now() - (days - 1) * msPerDay).toISOString().slice(0, 10)
  const income = useQuery(() => peer.ledger.income({ by: 'day', since: `${since}T00:00:00Z` }), 0, 10_000)
  return (
    <Card title="Daily earnings" note={<small class="muted">last {days} days</small>}>
      <QueryResult of={income}>
        {sums => {
          const currencies = [...new Set(sums.filter(sum => Number(sum.amount) > 0).map(sum => sum.currency))]
          if (currencies.length === 0) return <Empty title={`No earnings in the last ${days} days`} />
          return currencies.map(currency => <Days key={currency} since={since} currency={currency} sums={sums.filter(sum => sum.currency === currency)} />)
        }}
      </QueryResult>
    </Card>
  )
}

function Days({ since, currency, sums }: { since: string; currency: string; sums: Income[] }) {
  const byDay = new Map(sums.map(sum => [sum.name, Number(sum.amount)]))
  const bars = Array.from({ length: days }, (_, i) => new Date(Date.parse(since) + i * msPerDay).toISOString().slice(0, 10))
  const max = Math.max(...byDay.values())
  return (
    <>
      <p><Money of={[...byDay.values()].reduce((total, earned) => total + earned)} currency={currency} /> <span class="muted">in total, net of refunds</span></p>
      <ol class="days">
        {bars.map((name, i) => {
          const earned = byDay.get(name) ?? 0
          return (
            <li key={name} title={`${day(name)}: ${amount(earned)} ${currency}`}>
              <span class="sr-only">{`${day(name)}: ${amount(earned)} ${currency}`}</span>
              <i style={{ height: `${(100 * Math.max(0, earned)) / max}%` }} />
              {(i % 4 === 1 || i === days - 1) && <small aria-hidden="true">{day(name)}</small>}
            </li>
          )
        })}
      </ol>
    </>
  )
}

function Buyers() {
  const income = useQuery(() => peer.ledger.income({ by: 'buyer', limit: 8 }), 0, 10_000)
  return (
    <Card title="Top customers" note={<small class="muted">all time, net of refunds</small>}>
      <QueryResult of={income}>
        {buyers =>
          buyers.length === 0 ? (
            <Empty title="No customers yet">The peers that spend the most on your tools appear here.</Empty>
          ) : (
            <table>
              <thead>
                <tr>
                  <th>Peer</th>
                  <th class="number">Paid calls</th>
                  <th class="number">Earned</th>
                </tr>
              </thead>
              <tbody>
                {buyers.map(buyer => (
                  <tr key={`${buyer.name} ${buyer.currency}`}>
                    <td class="long">
                      <Peer id={buyer.name ?? '–'} />
                    </td>
                    <td class="number">{number(buyer.calls)}</td>
                    <td class="number">
                      <Money of={buyer.amount} currency={buyer.currency} />
                    </td>
                  </tr>
                ))}
              </tbody>
            </table>
          )
        }
      </QueryResult>
    </Card>
  )
}

const groups = { tool: 'Tool', seller: 'Seller', session: 'Session' }
const maxGroups = 20

/** Returns the first and last UTC day of a month, counted back from the current month. */
function getMonth(back: number) {
  const [year, month] = [new Date().getUTCFullYear(), new Date().getUTCMonth() - back]
  return { since: new Date(Date.UTC(year, month, 1)).toISOString(), until: new Date(Date.UTC(year, month + 1, 0)).toISOString() }
}

function Spending() {
  const [by, setBy] = useChoice('by', Object.keys(groups) as (keyof typeof groups)[])
  const [month, setMonth] = useChoice('month', ['this', 'last'])
  const spending = useQuery(() => peer.ledger.income({ spending: true, by, limit: maxGroups, ...getMonth(month === 'last' ? 1 : 0) }), `${by} ${month}`, 10_000)
  const choices = (
    <div class="choices">
      <select aria-label="Group" value={by} onChange={e => setBy(e.currentTarget.value)}>
        {Object.keys(groups).map(name => <option key={name} value={name}>By {name}</option>)}
      </select>
      <select aria-label="Period" value={month} onChange={e => setMonth(e.currentTarget.value)}>
        <option value="this">This month</option>
        <option value="last">Last month</option>
      </select>
    </div>
  )
  return (
    <Card title="Top spending" note={choices}>
      <QueryResult of={spending}>
        {sums =>
          sums.length === 0 ? (
            <Empty title={`No spending ${month} month`} />
          ) : (
            <div class="scroll" tabIndex={0} role="region" aria-label="Spending">
              <table class="stack">
                <thead>
                  <tr>
                    <th>{groups[by]}</th>
                    <th class="number">Paid calls</th>
                    <th class="number">Spent, net of refunds</th>
                  </tr>
                </thead>
                <tbody>
                  {sums.map(sum => (
                    <tr key={`${sum.name} ${sum.currency}`}>
                      <td class="long">{by === 'seller' && sum.name ? <Peer id={sum.name} /> : (sum.name ?? 'Other')}</td>
                      <td class="number" data-name="Paid calls">{number(sum.calls)}</td>
                      <td class="number" data-name="Spent">
                        <Money of={sum.amount} currency={sum.currency} />
                      </td>
                    </tr>
                  ))}
                </tbody>
              </table>
            </div>
          )
        }
      </QueryResult>
    </Card>
  )
}
