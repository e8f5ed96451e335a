// Sends each kind of content from each provider through each interface. Prints a JSON array with one result per cell.
// Usage: node run.mjs SDK-FOLDER BUYER SELLER PRICE EXCLUDED
// BUYER and SELLER are {"url":…,"token":…}. EXCLUDED is a JSON array of "PROVIDER: KIND".
import { createRequire } from 'node:module'
import { setTimeout as delay } from 'node:timers/promises'
import { kinds } from './content.mjs'
import { interfaces } from './interfaces.mjs'
import { providers, served } from './providers.mjs'

const { Hyperspace } = createRequire(`${process.argv[2]}/`)('@hyperspace/sdk')
const [buyer, seller, price, excluded] = process.argv.slice(3).map((argument) => JSON.parse(argument))
buyer.sdk = new Hyperspace({ ...buyer })
seller.sdk = new Hyperspace({ ...seller })

const tools = {}
for (const [provider, offer] of Object.entries(providers)) {
  const id = (tools[provider] = await offer(seller.sdk, price))
  while (!(await buyer.sdk.tool.discover({ query: 'content', limit: 50 })).some((tool) => tool.id === id)) await delay(20)
}

const count = async () => [served, (await seller.sdk.micropayments.channel.list()).reduce((sum, channel) => sum + channel.spent, 0)]
const cells = []
let before = await count()
for (const [via, connect] of Object.entries(interfaces)) {
  const call = await connect(buyer)
  for (const [provider, tool] of Object.entries(tools)) {
    for (const [kind, sent] of Object.entries(kinds).filter(([kind]) => !excluded.includes(`${provider}: ${kind}`))) {
      const received = await call(tool, kind).catch((error) => ({ error: error.message }))
      const after = await count()
      cells.push({ via, provider, kind, sent, received, calls: after[0] - before[0], paid: +(after[1] - before[1]).toFixed(6) })
      before = after
    }
  }
}
process.stdout.write(JSON.stringify(cells), () => process.exit(0))
