// A paid function, written as the SDK guide shows it.
import { setTimeout as delay } from 'node:timers/promises'

const { sdk, data, price, audience } = JSON.parse(process.argv[2])
const { Hyperspace } = await import(sdk)
const hyperspace = new Hyperspace({ data })

async function convert({ text, ms, ticket }) {
  if (ticket) process.send({ ticket })
  if (ms) await delay(ms)
  return text
}

process.once('SIGTERM', () => hyperspace.close())
const { id } = await hyperspace.tool.offer(convert, { description: 'Converts a text.', price, audience })
process.send({ id })
