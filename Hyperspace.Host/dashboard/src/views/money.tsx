import { useState } from 'preact/hooks'
import type { AccountBalance, StatementLine } from '../../../../sdk/typescript/src/api'
import { Avatar, Card, Empty, Money, Peer, QueryResult, Stats } from '../components'
import { nameOf, useQuery } from '../data'
import { amount, count, date, number, today } from '../format'
import { peer } from '../peer'
import { useCount, useFilter } from '../route'

const prefix = 'peer:'
const pollInterval = 5000
const maxPanelDebts = 4
const maxLines = 1000
const pageSize = 10

/** Returns the balances of all counterparties, largest first. A positive balance is owed to this peer. */
async function loadBalances(): Promise<AccountBalance[]> {
  const balances: AccountBalance[] = []
  let after: string | null = null
  do {
    const page = await peer.ledger.balances({ prefix, after, limit: 1000 })
    balances.push(...page.balances)
    after = page.next as string | null
  } while (after)
  return balances.sort((a, b) => sizeOf(b) - sizeOf(a))
}

async function loadBooks() {
  const [balances, income, usage] = await Promise.all([loadBalances(), peer.ledger.income({ by: 'day' }), peer.ledger.today()])
  return { balances, income, usage, isEmpty: balances.length + income.length + usage.spent === 0 }
}

type Books = Awaited<ReturnType<typeof loadBooks>>

const sizeOf = (account: AccountBalance) => Math.abs(Number(account.balance))

const isDebt = (account: AccountBalance) => sizeOf(account) > 0

/** Returns one sum for each currency that has positive amounts, or null if none has. */
function sum(amounts: [currency: string, amount: number][]) {
  const sums = new Map<string, number>()
  for (const [currency, value] of amounts) if (value > 0) sums.set(currency, (sums.get(currency) ?? 0) + value)
  return sums.size === 0 ? null : [...sums].map(([currency, total]) => <Money key={currency} of={total} currency={currency} />)
}

const getFigures = ({ balances, income, usage }: Books) => ({
  'Earned today': sum(income.filter(day => day.name === today()).map(day => [day.currency, Number(day.amount)])),
  'Spent today': sum([['USDC', usage.spent]]),
  'Owed to you': sum(balances.map(account => [account.currency, Number(account.balance)])),
  'You owe': sum(balances.map(account => [account.currency, -Number(account.balance)])),
})

export function MoneyPanel() {
  const books = useQuery(loadBooks, 0, pollInterval)
  return (
    <Card title="Money" note={<a href="#/wallet">History</a>}>
      <QueryResult of={books}>
        {data =>
          data.isEmpty ? (
            <Empty title="No payments yet">Give a tool a price, or call a paid one. Calls run on credit until you fund a wallet.</Empty>
          ) : (
            <>
              <Stats of={getFigures(data)} />
              <Debts of={data.balances.slice(0, maxPanelDebts)} />
              {data.usage.spent > 0 && <small class="muted footnote">This peer pays at most {amount(data.usage.dailyLimit)} USDC per day.</small>}
            </>
          )
        }
      </QueryResult>
    </Card>
  )
}

/** The debts and their history. Renders nothing before the first payment. */
export function Ledger() {
  const { data, error } = useQuery(loadBooks, 0, pollInterval)
  const [shown, setShown] = useCount('debts', pageSize)
  if (!data || data.isEmpty) return error && <p class="banner">{error}</p>
  const accounts = [...new Set([...data.balances.map(balance => balance.account), ...(data.income.length > 0 ? ['income'] : [])])]
  return (
    <>
      <Card title="Who owes what">
        <Stats of={getFigures(data)} />
        <Debts of={data.balances.slice(0, shown)} />
        {data.balances.filter(isDebt).length > shown && <button class="more" onClick={() => setShown(shown + pageSize)}>Show more</button>}
      </Card>
      {accounts[0] && <History accounts={accounts} />}
    </>
  )
}

function Debts({ of: balances }: { of: AccountBalance[] }) {
  const debts = balances.filter(isDebt)
  if (debts.length === 0) return <Empty title="Nothing is owed" />
  return (
    <ul class="rows debts">
      {debts.map(debt => {
        const id = debt.account.slice(prefix.length)
        const isOwed = Number(debt.balance) > 0
        return (
          <li key={`${id} ${debt.currency}`}>
            <Avatar id={id} />
            <a class="title" href={`#/wallet?account=${encodeURIComponent(debt.account)}`}>{isOwed ? <><Peer id={id} /> owes you</> : <>You owe <Peer id={id} /></>}</a>
            <span class="track" aria-hidden="true"><i class={isOwed ? 'good' : ''} style={{ width: `${(100 * sizeOf(debt)) / sizeOf(debts[0]!)}%` }} /></span>
            <Money of={sizeOf(debt)} currency={debt.currency} sign={isOwed ? '+' : '−'} class={isOwed ? 'in' : ''} />
          </li>
        )
      })}
    </ul>
  )
}

// The ledger books income as a credit, which is negative.
const getSign = (account: string) => (account === 'income' ? -1 : 1)

function getNoun({ kind, account, amount, memo }: StatementLine): string {
  const isGain = getSign(account) * Number(amount) > 0
  if (account === 'income' || kind === 'earned') {
    if (isGain) return 'sale'
    return memo.startsWith('lost:') ? 'lost payment' : 'refund'
  }
  const nouns: Record<string, string> = { paid: isGain ? 'refund' : 'payment', settled: 'settlement', funded: 'escrow transfer', charged: 'x402 transaction' }
  return nouns[kind] ?? 'transaction'
}

/** Returns the call that a line sold, if any. A metered stream has a line for each increment, and all have the call's ID as their memo. */
const findSale = (line: StatementLine): string | undefined => (getNoun(line) === 'sale' && /^[\da-f]{32}$/.test(line.memo) ? line.memo : undefined)

/** Sums the lines of each minute, because a job makes hundreds. Returns the newest first. */
function summarize(lines: StatementLine[]) {
  const groups = new Map<string, { last: StatementLine; entries: Map<string, number>; total: number }>()
  const minutesOfSales = new Map<string, string>()
  for (const line of lines) {
    const key = [line.time.slice(0, 16), line.currency].join()
    const { entries = new Map<string, number>(), total = 0 } = groups.get(key) ?? {}
    const sale = findSale(line)
    const earlier = sale && minutesOfSales.get(sale)
    const noun = earlier ? 'continued sale' : getNoun(line)
    if (earlier !== key) entries.set(noun, (entries.get(noun) ?? 0) + 1)
    if (sale) minutesOfSales.set(sale, key)
    groups.set(key, { last: line, entries, total: total + Number(line.amount) })
  }
  return [...groups.values()].reverse()
}

function History({ accounts }: { accounts: string[] }) {
  // The largest debt can change while a person reads its history.
  const [first] = useState(accounts[0]!)
  const [chosen, choose] = useFilter('account')
  const account = accounts.includes(chosen) ? chosen : first
  const statement = useQuery(() => peer.ledger.statement({ account, latest: true, limit: maxLines }), account, pollInterval)
  const [shown, setShown] = useCount('entries', pageSize)
  const sign = getSign(account)
  const signed = (value: number, currency: string) => <Money of={Math.abs(value)} currency={currency} sign={value < 0 ? '−' : '+'} class={value > 0 ? 'in' : ''} />
  const choice = (
    <select aria-label="Account" value={account} onChange={e => choose(e.currentTarget.value)}>
      {accounts.map(name => <option key={name} value={name}>{name === 'income' ? 'All income' : `With ${nameOf(name.slice(prefix.length))}`}</option>)}
    </select>
  )
  return (
    <Card title="History" note={<div class="choices">{choice}</div>}>
      <QueryResult of={statement}>
        {({ lines }) => {
          const groups = summarize(lines)
          return (
            <>
              <table class="stack">
                <thead>
                  <tr>
                    <th>Entries</th>
                    <th>Time</th>
                    <th class="number">Amount</th>
                    <th class="number">Balance</th>
                  </tr>
                </thead>
                <tbody>
                  {groups.slice(0, shown).map(({ last, entries, total }) => (
                    <tr key={last.cursor}>
                      <td>{[...entries].map(([noun, times]) => count(times, noun)).join(', ')}</td>
                      <td data-name="Time"><time dateTime={last.time}>{date(last.time)}</time></td>
                      <td class="number" data-name="Amount">{signed(sign * total, last.currency)}</td>
                      <td class="number" data-name="Balance">{signed(sign * Number(last.balance), last.currency)}</td>
                    </tr>
                  ))}
                </tbody>
              </table>
              {groups.length > shown && <button class="more" onClick={() => setShown(shown + pageSize)}>Show older entries</button>}
              {lines.length === maxLines && <small class="muted footnote">For more than the latest {number(maxLines)} entries, run <code>hyperspace ledger export</code>.</small>}
            </>
          )
        }}
      </QueryResult>
    </Card>
  )
}
