import type { WalletChain } from '../../../../sdk/typescript/src/api'
import { Card, Empty, Money, QueryResult } from '../components'
import { useQuery } from '../data'
import { peer } from '../peer'

// Each query sends requests to every chain's node, and public nodes limit the request rate.
const refreshInterval = 120_000

export function Wallet() {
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
      <dl class="figures small funds">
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
