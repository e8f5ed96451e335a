import type { AvailableModel, Income, OfferedModel } from '../../../../sdk/typescript/src/api'
import { useQuery } from '../data'
import { Audience, Card, Empty, Money, Peer, QueryResult } from '../components'
import { peer } from '../peer'

export function Models({ income }: { income: Income[] | undefined }) {
  const catalog = useQuery(() => peer.models.list(), 0, 15_000)
  return (
    <Card title="Models" note={<small class="muted">prices per million tokens</small>}>
      <QueryResult of={catalog}>
        {({ sold, available }) =>
          sold.length + available.length === 0 ? (
            <Empty title="No models yet">
              Run <code>hyperspace models sell</code> on this peer or on a circle member to share the models of Ollama, llama.cpp or vLLM.
            </Empty>
          ) : (
            <div class="scroll" tabIndex={0} role="region" aria-label="Models">
              <table class="stack">
                <thead>
                  <tr>
                    <th>Model</th>
                    <th>Seller</th>
                    <th class="number">Input</th>
                    <th class="number">Output</th>
                    <th class="number">Earned</th>
                  </tr>
                </thead>
                <tbody>
                  {sold.map(model => <Row key={model.name} model={model} income={income?.filter(i => i.name === `model:${model.name}`)} />)}
                  {available.filter(model => model.trust !== 'own').map(model => <Row key={`${model.seller} ${model.name}`} model={model} />)}
                </tbody>
              </table>
            </div>
          )
        }
      </QueryResult>
    </Card>
  )
}

function Row({ model, income }: { model: OfferedModel | AvailableModel; income?: Income[] | undefined }) {
  const price = (usdc: number) => (usdc === 0 ? 'free' : <Money of={usdc} currency="USDC" />)
  return (
    <tr>
      <td>
        <b>{model.name}</b> {'audience' in model && model.audience && <Audience of={model.audience} />}
      </td>
      <td data-name="Seller">{'seller' in model ? <Peer id={model.seller} /> : 'This peer'}</td>
      <td class="number" data-name="Input">{price(model.priceIn)}</td>
      <td class="number" data-name="Output">{price(model.priceOut)}</td>
      <td class="number" data-name="Earned">{income?.length ? income.map(i => <Money key={i.currency} of={i.amount} currency={i.currency} />) : '–'}</td>
    </tr>
  )
}
