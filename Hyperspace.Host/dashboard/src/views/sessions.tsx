import type { ListedSession } from '../../../../sdk/typescript/src/api'
import { useQuery } from '../data'
import { count, number } from '../format'
import { QueryResult, Bar, Card, Empty, Money, Status, When } from '../components'
import { peer } from '../peer'
import { useFilter } from '../route'
import { statusOfSession } from './batches'
import { SessionDetail } from './session/detail'

const pageSize = 100

/** A worker gets a session for every step that it serves, and rarely spends from it. */
const isUnusedWork = ({ id, steps, budget }: ListedSession) => id.startsWith('ses_work_') && steps + budget.reserved === 0

/** Returns a page of sessions. The payments of open tasks count as spent, as they do on a session's page. */
async function loadPage(before: string): Promise<(ListedSession & { outlay: number })[]> {
  const sessions = await peer.state.list({ limit: pageSize, before: before || null })
  const readOutlay = async ({ id, budget }: ListedSession) => (budget.reserved > 0 ? (await peer.state.get({ sessionId: id, from: -1, taskText: false, withOutlay: true })).outlay : null)
  return Promise.all(sessions.map(async session => ({ ...session, outlay: (await readOutlay(session)) ?? session.budget.spent })))
}

export function Sessions({ rest: [selected] }: { rest: string[] }) {
  const [before, setBefore] = useFilter('before')
  const query = useQuery(() => loadPage(before), before, 5000)
  const last = query.data?.[pageSize - 1]
  const sessions = { ...query, data: query.data?.filter(session => !isUnusedWork(session)) }
  const hidden = query.data?.filter(isUnusedWork).length ?? 0
  return (
    <>
      {selected && <SessionDetail key={selected} id={selected} />}
      <Card title={selected ? 'All sessions' : 'Sessions'} note={hidden > 0 && <small class="muted">{count(hidden, 'unused session')} of workers hidden</small>}>
        <QueryResult of={sessions}>
          {list =>
            list.length === 0 ? (
              <Empty title={before ? 'No older sessions' : 'No recent sessions'}>When an agent starts a session with a budget, its calls and payments appear here.</Empty>
            ) : (
              <div class="scroll" tabIndex={0} role="region" aria-label="Sessions">
                <table class="sessions stack">
                  <thead>
                    <tr>
                      <th>Agent</th>
                      <th>Started</th>
                      <th>Status</th>
                      <th class="number">Steps</th>
                      <th class="number spending">Spent</th>
                      <th class="spending">Budget used</th>
                    </tr>
                  </thead>
                  <tbody>
                    {list.map(s => (
                      <tr key={s.id} class={s.id === selected ? 'selected' : ''}>
                        <td>
                          <a href={`#/sessions/${s.id}`} onClick={() => scrollTo(0, 0)}>{s.agentId ?? 'Unnamed agent'}</a>
                        </td>
                        <td data-name="Started">
                          <When at={s.startedAt} />
                        </td>
                        <td data-name="Status">
                          <Status of={statusOfSession(s, s.lastUsedAt)} />
                        </td>
                        <td class="number" data-name="Steps">{number(s.steps)}</td>
                        <td class="number spending" data-name="Spent" data-used={s.budget.spent + s.budget.reserved > 0}>
                          <Money of={s.outlay} currency={s.budget.currency} />
                        </td>
                        <td class="spending">
                          <Bar value={s.budget.spent + s.budget.reserved} max={s.budget.max} label={`${s.budget.spent} of ${s.budget.max} ${s.budget.currency}`} />
                        </td>
                      </tr>
                    ))}
                  </tbody>
                </table>
              </div>
            )
          }
        </QueryResult>
        <div class="controls">
          {before && <button onClick={() => setBefore('')}>Newest sessions</button>}
          {last && <button onClick={() => setBefore(last.id)}>Older sessions</button>}
        </div>
      </Card>
    </>
  )
}
