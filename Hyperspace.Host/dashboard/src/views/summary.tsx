import type { AccountBalance } from '../../../../sdk/typescript/src/api'
import { Card, Figure, Money, Status } from '../components'
import { type Query, useQuery } from '../data'
import { amount, count, today } from '../format'
import { peer } from '../peer'
import { Findings } from './health'
import { Evidence } from './evidence'
import { Playbooks } from './playbook'

/** Returns the balances of all counterparties. A positive balance is owed to this peer. */
async function loadBalances(): Promise<AccountBalance[]> {
  const balances: AccountBalance[] = []
  let after: string | null = null
  do {
    const page = await peer.ledger.balances({ prefix: 'peer:', after, limit: 1000 })
    balances.push(...page.balances)
    after = page.next as string | null
  } while (after)
  return balances
}

/** The problems that need attention, the evidence about lessons, and the figures for money if this peer has ever paid or earned any. */
export function Summary() {
  const stats = useQuery(() => peer.playbook.status({ days: 30 }).then(({ playbooks, statistics }) => ({ playbooks, ...statistics! })), 0, 30_000)
  const accounts = useQuery(() => peer.ledger.balances({ limit: 1 }), 0, 5000)
  const { held = 0, conflicting = 0 } = stats.data ?? {}
  const diagnosis = useQuery(() => peer.node.diagnose(), 0, 60_000)
  const tasks = useQuery(() => peer.recursive.list({ limit: 100 }), 0, 5000)
  const waiting = tasks.data?.filter(task => task.status === 'input-required' && !task.sessionId?.startsWith('ses_task_')) ?? []
  const findings = diagnosis.data?.findings ?? []
  return (
    <>
      {findings.length + waiting.length + held + conflicting > 0 && (
        <Card title="Needs attention">
          <ul class="problems">
            <Findings of={findings} />
            {waiting[0] && (
              <li>
                <Status of="input-required" /> <a href={`#/tasks/${waiting[0].taskId}`}>{count(waiting.length, 'task')} waiting for your answer</a>
              </li>
            )}
            {held + conflicting > 0 && (
              <li class="links">
                <span class="status warn">lessons</span>
                {held > 0 && <a href="#/lessons/held">{count(held, 'held lesson')} to review</a>}
                {conflicting > 0 && <a href="#/lessons/conflicting">{count(conflicting, 'lesson')} may contradict an earlier one</a>}
              </li>
            )}
          </ul>
        </Card>
      )}
      <Playbooks of={stats.data?.playbooks ?? []} />
      <Evidence stats={stats} />
      {!!accounts.data?.balances.length && <Payments />}
    </>
  )
}

function Payments() {
  const income = useQuery(() => peer.ledger.income({ by: 'day', since: today() }), 0, 5000)
  const usage = useQuery(() => peer.ledger.today(), 0, 5000)
  const balances = useQuery(loadBalances, 0, 5000)
  return (
    <dl class="figures">
      <Figure title="Earned today" of={income} detail={sums => `${count(sums.reduce((sum, i) => sum + i.calls, 0), 'call')} sold`}>
        {sums => <Totals of={sums.map(i => [i.currency, Number(i.amount)])} />}
      </Figure>
      <Figure title="Spent today" of={usage} detail={u => `limit ${amount(u.dailyLimit)} per day`}>
        {u => <Money of={u.spent} currency="USDC" />}
      </Figure>
      <Debts title="Owed to you" balances={balances} sign={1} />
      <Debts title="You owe" balances={balances} sign={-1} />
    </dl>
  )
}

function Debts({ title, balances, sign }: { title: string; balances: Query<AccountBalance[]>; sign: 1 | -1 }) {
  const select = (all: AccountBalance[]) => all.filter(account => sign * Number(account.balance) > 0)
  const detail = (all: AccountBalance[]) => {
    const peers = new Set(select(all).map(b => b.account)).size
    return peers === 0 ? 'nothing outstanding' : `${sign > 0 ? 'by' : 'to'} ${count(peers, 'peer')}`
  }
  return (
    <Figure title={title} of={balances} detail={detail}>
      {all => <Totals of={select(all).map(b => [b.currency, sign * Number(b.balance)])} />}
    </Figure>
  )
}

/** Shows one sum for each currency. */
function Totals({ of }: { of: [currency: string, amount: number][] }) {
  const sums = new Map<string, number>(of.length === 0 ? [['USDC', 0]] : [])
  for (const [currency, value] of of) sums.set(currency, (sums.get(currency) ?? 0) + value)
  return <>{[...sums].map(([currency, sum]) => <Money key={currency} of={sum} currency={currency} />)}</>
}
