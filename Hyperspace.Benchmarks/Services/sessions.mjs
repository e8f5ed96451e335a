import { once } from 'node:events'
import { createServer } from 'node:http'
import { json } from 'node:stream/consumers'
import { createCircle, exit, locate, price, readOptions, report, startScript, withTestbed } from './common.mjs'

const usage = `Measure paid calls in one session, at default settings. Requires Linux. Exits with code 1 if a target is missed.

Usage: bench sessions --build FOLDER [options]

  --build FOLDER      Run the peers from this packed build or bin folder.
  --baseline FOLDER   Compare with this checkout, which has a packed build and a built TypeScript SDK. Its burst can need 9 GB.
  --only PART         Run one part: burst, history, echo or echo-http (default: all).
  --calls N           Make this many calls (default: 500 for burst, 20000 for history, and 100 for an echo).
  --rounds N          Alternate the builds this often for an echo, and report the medians (default: 3).
  --keep              Keep the data folders and logs.
  --json              Print one line of JSON instead of a table.`

const options = readOptions(usage, ['build'])
const current = locate(options.build)
const baseline = options.baseline && locate(`${options.baseline}/artifacts/hyperspace`, `${options.baseline}/sdk/typescript`)

async function offerFunction(testbed, seller, sdk) {
  return (await startScript(testbed, 'service', { sdk, data: seller.data, price })).message.id
}

async function offerEndpoint(testbed, seller) {
  const server = createServer(async (request, response) => response.setHeader('content-type', 'text/plain').end((await json(request)).text))
  await once(server.listen(0, '127.0.0.1'), 'listening')
  testbed.defer(() => server.close())
  const provider = { type: 'http', url: `http://127.0.0.1:${server.address().port}/` }
  return (await seller.api.tool.register({ name: 'convert', description: 'Converts a text.', inputSchema: { type: 'object' }, price, provider })).toolId
}

const measure = (build, part, calls, offer = offerFunction) =>
  withTestbed({ ...build, keep: options.keep }, async testbed => {
    const [seller, buyer] = [await testbed.startPeer('seller'), await testbed.startPeer('buyer')]
    await createCircle(seller, buyer)
    const toolId = await offer(testbed, seller, build.sdk)
    const pids = { buyer: buyer.child.pid, seller: seller.child.pid }
    const { message } = await startScript(testbed, 'buyer', { sdk: build.sdk, data: buyer.data, price, toolId, part, calls: options.calls ?? calls, ...pids })
    console.error(`${part}, ${build.program}: ${JSON.stringify(message)}`)
    return message
  })

const round = value => value && Number(value.toFixed(2))
const median = values => values.toSorted((a, b) => a - b)[values.length >> 1]

function compare(figure, value, reference, target) {
  const ratio = reference ? value / reference : undefined
  return { figure, value: round(value), reference: round(reference), ratio: round(ratio), target, met: ratio && ratio <= target }
}

async function compareEchoes(provider, offer) {
  const [values, references] = [[], []]
  while (values.length < (options.rounds ?? 3)) {
    values.push((await measure(current, 'echo', 100, offer)).ms)
    if (baseline) references.push((await measure(baseline, 'echo', 100, offer)).ms)
  }
  return [compare(`echo of 1 MB by ${provider}: CPU time of both peers, ms`, median(values), median(references), 0.95)]
}

const parts = {
  async burst() {
    const [now, before] = [await measure(current, 'burst', 500), baseline && (await measure(baseline, 'burst', 500))]
    return [
      compare('parallel one-second calls of 7 kB: time, s', now.seconds, before?.seconds, 0.2),
      compare("peak memory of the buyer's peer, MiB", now.peerMb, before?.peerMb, 0.15),
      compare('peak memory of the client, MiB', now.clientMb, before?.clientMb, 0.15),
      { ...compare('failed calls', now.failed, before?.failed, 0), met: now.failed === 0 },
    ]
  },
  async history() {
    const { earlyMs, lateMs } = await measure(current, 'history', 20_000)
    return [compare(`call ${options.calls ?? 20_000} against call 200: CPU time of the buyer's peer and client, ms`, lateMs, earlyMs, 1.5)]
  },
  echo: () => compareEchoes('a function', offerFunction),
  'echo-http': () => compareEchoes('an HTTP endpoint', offerEndpoint),
}

if (options.only && !Object.hasOwn(parts, options.only)) exit(`Unknown part '${options.only}'.\n\n${usage}`)
const rows = []
for (const name of options.only ? [options.only] : Object.keys(parts)) rows.push(...(await parts[name]()))
report(rows, options.json)
