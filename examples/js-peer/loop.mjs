// Runs the loop against one peer: node loop.mjs MULTIADDR [QUERY] [--serve]
import { parseArgs } from 'node:util'
import { multiaddr } from '@multiformats/multiaddr'
import { publish, startNode, subscribe, topicsAnnounced } from './connections.mjs'
import { openChannel } from './credit.mjs'
import { announce, put, search } from './discovery.mjs'
import { createIdentity } from './identity.mjs'
import { createLesson, createRating, createRun, openRating, openRun, ratingsTopic, runsTopic } from './learning.mjs'
import { check, hex } from './schemas.mjs'
import { serveWorker } from './tasks.mjs'

const taskType = 'research'
const question = 'What is libp2p?'
const money = (micro, currency) => `${micro / 1e6} ${currency}`

/** Quotes another peer's text on one line. */
const quote = text => JSON.stringify(text.slice(0, 60))

async function loop (me, node, connection, query, topicsKnown) {
  const tool = (await search(connection, query)).find(tool => tool.priceMicro > 0 && tool.peer === connection.remotePeer.toString())
  check(tool, `the index lists no priced tool of this peer for '${query}'`)
  const { id, priceMicro, currency } = tool
  console.log(`DISCOVER ${id} costs ${money(priceMicro, currency)}`)

  const channel = await openChannel(me, connection, currency, priceMicro)
  const { outcome, receipt } = await channel.pay(tool, { query: question }).catch(async error => {
    throw new Error(`${error.message} (${money(await channel.close(), currency)} owed)`)
  })
  console.log(`RUN      ${quote(question)} returned ${quote(outcome.content)}`)
  console.log(`SETTLE   closed the channel, and owes ${money(await channel.close(), currency)}`)

  check(receipt, 'the provider sent no receipt, so the call cannot be rated')
  const rating = createRating(me, receipt, 100)
  const run = createRun(me, { taskType, input: question, reward: 1, steps: [{ kind: 'tool', name: id, ok: true, costMicro: priceMicro, currency }] })
  const text = `Pass ${tool.name} one complete question as its query.`
  const lesson = createLesson(me, { taskType, section: 'strategies', text, sources: [hex(run.id)], tools: [{ id }] })
  console.log(`LEARN    rating 100, run ${hex(run.id)}, lesson ${lesson.slot}`)

  await topicsKnown
  const records = [rating, run, lesson]
  const recipients = await Promise.all(records.map(record => publish(node, record)))
  await put(connection, records)
  console.log(`GOSSIP   sent ${recipients.filter(count => count > 0).length} of 3 records to subscribers, and the index stored all 3`)
}

function watch (me, node) {
  subscribe(node, ratingsTopic(me.id), openRating, ({ peer, value }) => console.log(`Rating ${value.value} from ${peer}`))
  for (const type of ['shout', taskType]) {
    subscribe(node, runsTopic(type), openRun, ({ id, peer, value }) => {
      if (value.retracts.length === 0) console.log(`Run ${hex(id)} of ${type} with reward ${value.reward} from ${peer}`)
    })
  }
}

try {
  const { values, positionals: [address, query = 'web-research'] } = parseArgs({ options: { serve: { type: 'boolean' } }, allowPositionals: true })
  check(address, 'usage: node loop.mjs MULTIADDR [QUERY] [--serve]')
  const me = await createIdentity()
  const node = await startNode(me)

  // A neighbor asks for the capability record as soon as it connects, so the worker starts first.
  const record = values.serve && await serveWorker(me, node)
  if (record) watch(me, node)
  const topicsKnown = topicsAnnounced(node)
  const connection = await node.dial(multiaddr(address))
  console.log(`CONNECT  ${me.id} to ${connection.remotePeer}`)
  await loop(me, node, connection, query, topicsKnown)

  if (record) {
    await announce(me, connection, record)
    setInterval(() => announce(me, connection, record).catch(error => console.error(error.message)), 60 * 60_000)
    console.log(`Serving ${me.id}/${record.value.tools[0].name}`)
  } else {
    await node.stop()
  }
} catch (error) {
  console.error(`Failed: ${error.message}`)
  process.exit(1)
}
