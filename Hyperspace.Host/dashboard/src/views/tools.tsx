import { useEffect, useState } from 'preact/hooks'
import type { Income, IncomingCall, Tool } from '../../../../sdk/typescript/src/api'
import { type Query, useQuery } from '../data'
import { count, number } from '../format'
import { Audience, QueryResult, Card, Commands, Dialog, Empty, Field, Form, Money, Peer, When } from '../components'
import { peer } from '../peer'
import { useFilter } from '../route'
import { Models } from './models'

type Change = { kind: 'offer' } | { kind: 'price' | 'remove'; tool: Tool }

const maxCalls = 200
const maxFoundTools = 20

export function Tools() {
  const tools = useQuery(() => peer.tool.list(), 0, 5000)
  const income = useQuery(() => peer.ledger.income({ by: 'tool', limit: 1000 }), 0, 5000)
  const calls = useQuery(() => peer.tool.calls({ limit: maxCalls }), 0, 5000)
  const hasEarned = !!income.data?.length
  const [change, setChange] = useState<Change>()
  const close = () => setChange(undefined)
  const done = () => {
    close()
    tools.refresh()
  }
  return (
    <>
      <NetworkTools />
      <Card title="Your tools" note={<button class="primary" onClick={() => setChange({ kind: 'offer' })}>Offer a tool</button>}>
        <QueryResult of={tools}>
          {list =>
            list.length === 0 ? (
              <Empty title="No tools yet">
                Offer an HTTP endpoint, an MCP server or a folder of documents. Other peers can discover and call your tools, free or at your price.
              </Empty>
            ) : (
              <div class="scroll" tabIndex={0} role="region" aria-label="Your tools">
                <table class="tools stack">
                  <thead>
                    <tr>
                      <th>Tool</th>
                      <th class="number">Price</th>
                      {hasEarned && <th class="number">Calls sold</th>}
                      {hasEarned && <th class="number">Earned</th>}
                      <th>
                        <span class="sr-only">Actions</span>
                      </th>
                    </tr>
                  </thead>
                  <tbody>
                    {list.map(tool => (
                      <Row key={tool.id} tool={tool} income={hasEarned ? income.data?.filter(i => i.name === tool.name) : undefined} setChange={setChange} />
                    ))}
                  </tbody>
                </table>
              </div>
            )
          }
        </QueryResult>
      </Card>
      <Callers calls={calls} />
      <Models income={income.data} />
      {change?.kind === 'offer' && <Commands title="Offer a tool" commands={['tools import -- COMMAND', 'tools --help']} onClose={close} />}
      {change?.kind === 'price' && <Price tool={change.tool} onClose={close} onDone={done} />}
      {change?.kind === 'remove' && <Remove tool={change.tool} onClose={close} onDone={done} />}
    </>
  )
}

function Row({ tool, income, setChange }: { tool: Tool; income: Income[] | undefined; setChange(change: Change): void }) {
  return (
    <tr>
      <td>
        <b>{tool.name}</b> {tool.audience && <Audience of={tool.audience} />}
        <p>{tool.description}</p>
      </td>
      <PriceCell tool={tool} />
      {income && <td class="number" data-name="Calls sold">{number(income.reduce((sum, i) => sum + i.calls, 0))}</td>}
      {income && <td class="number" data-name="Earned">{income.length === 0 ? '–' : income.map(i => <Money key={i.currency} of={i.amount} currency={i.currency} />)}</td>}
      <td class="actions">
        <button aria-label={`Change price of ${tool.name}`} onClick={() => setChange({ kind: 'price', tool })}>
          Change price
        </button>
        <button aria-label={`Remove tool ${tool.name}`} onClick={() => setChange({ kind: 'remove', tool })}>
          Remove tool
        </button>
      </td>
    </tr>
  )
}

const PriceCell = ({ tool }: { tool: Tool }) => (
  <td class="number" data-name="Price">
    {tool.price === 0 ? 'free' : <Money of={tool.price} currency={tool.currency} />}
    {tool.perTokens > 0 && <small> per {number(tool.perTokens)} tokens</small>}
    {tool.noRefunds && ', no refunds'}
    {tool.unavailable && ', unavailable'}
  </td>
)

/** The tools of circle members, or the results of a search of the network. */
function NetworkTools() {
  const [query, setQuery] = useFilter('query')
  const [text, setText] = useState(query)
  useEffect(() => setText(query), [query])
  const search = async () => (await peer.tool.discover({ query, limit: maxFoundTools })) as Tool[]
  const listMembers = async () => (await peer.tool.list({ includeCircles: true })).filter(tool => tool.trust === 'circle')
  const tools = useQuery(query ? search : listMembers, query, query ? 0 : 5000)
  function submit(event: Event) {
    event.preventDefault()
    setQuery(text.trim())
    tools.refresh()
  }
  const total = tools.data?.length ?? 0
  const isSearching = query !== '' && !tools.data && !tools.error
  return (
    <Card title="Find tools" note={total > maxFoundTools && <small class="muted">first {maxFoundTools} of {number(total)}</small>}>
      <form class="search" role="search" onSubmit={submit}>
        <input type="search" aria-label="Search tools" placeholder="Describe what you need" value={text} onInput={e => setText(e.currentTarget.value)} />
        <button class="primary" disabled={isSearching}>{isSearching ? 'Searching…' : 'Search the network'}</button>
      </form>
      <QueryResult of={tools}>
        {matches =>
          matches.length === 0 ? (
            query && <Empty title="No matching tools">Try other words, or check that peers are connected.</Empty>
          ) : (
            <table class="tools stack">
              <thead>
                <tr>
                  <th>Tool</th>
                  <th>From</th>
                  <th class="number">Reputation</th>
                  <th class="number">Price</th>
                </tr>
              </thead>
              <tbody>
                {matches.slice(0, maxFoundTools).map(tool => (
                  <tr key={tool.id}>
                    <td>
                      <b>{tool.name}</b> <Audience of={tool.audience} />
                      <p>{tool.description}</p>
                    </td>
                    <td data-name="From"><Peer id={tool.provider} /> {tool.trust === 'stranger' && <span class="status">stranger</span>}</td>
                    <td class="number" data-name="Reputation">{Math.round(tool.reputation * 100)} %</td>
                    <PriceCell tool={tool} />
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

interface ToolDialogProps {
  tool: Tool
  onClose(): void
  onDone(): void
}

function Price({ tool, onClose, onDone }: ToolDialogProps) {
  const [price, setPrice] = useState(String(tool.price))
  return (
    <Dialog title={`Price of ${tool.name}`} onClose={onClose}>
      <Form action="Change price" submit={() => peer.tool.price({ name: tool.name, price })} onDone={onDone} onCancel={onClose}>
        <Field label={`${tool.currency} per ${tool.perTokens > 0 ? `${number(tool.perTokens)} tokens` : 'call'}`} hint="Enter 0 for a free tool. The price applies to all callers from their next call, and you can change it again. After a rise, tasks pay the new price if their budgets cover it. A direct call fails unpaid if its caller has approved only a lower price.">
          {id => <input id={id} inputMode="decimal" required autofocus value={price} onInput={e => setPrice(e.currentTarget.value)} />}
        </Field>
      </Form>
    </Dialog>
  )
}

function Remove({ tool, onClose, onDone }: ToolDialogProps) {
  return (
    <Dialog title={`Remove ${tool.name}?`} onClose={onClose}>
      <Form action="Remove tool" danger submit={() => peer.tool.unregister({ name: tool.name })} onDone={onDone} onCancel={onClose}>
        <p>No peer or agent can discover or call this tool any more. You keep its earnings. The dashboard cannot undo this: offer the tool again from a terminal or its program.</p>
      </Form>
    </Dialog>
  )
}

/** The free and paid calls that this peer served, by caller. */
function Callers({ calls }: { calls: Query<IncomingCall[]> }) {
  return (
    <Card title="Callers" note={!!calls.data?.length && <small class="muted">last {count(calls.data.length, 'call')}</small>}>
      <QueryResult of={calls}>
        {list =>
          list.length === 0 ? (
            <Empty title="No recent calls">The peers that call your tools appear here.</Empty>
          ) : (
            <ul class="rows">
              {[...new Set(list.map(call => call.caller))].map(caller => {
                const made = list.filter(call => call.caller === caller)
                const failed = made.filter(call => call.error !== null).length
                return (
                  <li key={caller}>
                    <div class="long">
                      <Peer id={caller} /> made {count(made.length, 'call')} to {[...new Set(made.map(call => call.tool))].join(', ')}
                      {failed > 0 && <span class="error"> ({number(failed)} failed)</span>}
                    </div>
                    <small class="muted"><When at={made[0]!.at} /></small>
                  </li>
                )
              })}
            </ul>
          )
        }
      </QueryResult>
    </Card>
  )
}
