// A service sells tasks and calls with files through a cluster behind the guide's nginx, while the cluster stalls. These scenarios have no cutoff.
import { randomBytes } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { setTimeout as delay } from 'node:timers/promises'
import { setDefaultCACertificates } from 'node:tls'
import { readGuideSite, startNginx } from './nginx.mjs'
import { freePort, now, until } from './testbed.mjs'

const price = 0.001
const itemIntervalMs = 500
const workMs = 1000
const fileBytes = 200_000
const calmMs = 8000
const targetSeconds = 90
const cutoffSeconds = 120

/** Starts three processes behind nginx, and returns them with a service's client. */
async function startNode(bed) {
  const listen = async () => {
    const remote = `127.0.0.1:${await freePort()}`
    return { remote, args: ['--remote-listen', remote, '--behind-proxy', '--embedder', 'none'] }
  }
  const cluster = await bed.startCluster(await listen(), await listen(), await listen())
  const processes = [cluster.leader, ...cluster.followers]
  const front = `127.0.0.1:${await freePort()}`
  const site = readGuideSite().replaceAll(/10\.0\.0\.(\d):7425/g, (_, number) => processes[number - 1].remote)
  setDefaultCACertificates([readFileSync(await startNginx(bed, site.replace('8443', front)), 'utf8')])
  const { stdout } = await bed.command(cluster.leader, 'token', 'create', 'shop', '--scope', 'provider', '--remote', '--task-type', 'convert')
  const { Hyperspace } = await import(bed.options.sdk)
  return { ...cluster, service: new Hyperspace({ url: `https://${front}`, token: stdout.trim() }) }
}

/** Offers a worker and a function that reverse a file. `onError` receives what a transfer throws in them. */
async function sell(bed, service, onError) {
  async function reverse(file, signal) {
    try {
      const bytes = await file.bytes({ signal })
      await delay(workMs)
      return await service.files.upload(bytes.toReversed(), { signal })
    } catch (error) {
      if (!signal.aborted) onError(error)
      throw error
    }
  }
  const worker = await service.recursive.serve('convert', ({ data, signal }) => reverse(data.file, signal), { price, atOnce: 16 })
  const tool = await service.tool.offer(({ file }, { signal }) => reverse(file, signal), { name: 'reverse', description: 'Reverse a file.', price })
  bed.defer(() => Promise.all([worker, tool].map(offer => offer.close({ timeoutMs: 0 }))))
  return tool.id
}

/** Returns the function that buys one item. With `hasCalls`, every second item is a tool call instead of a task. */
async function startBuying(buyer, toolId, hasCalls) {
  await until('the offers', async () => (await buyer.tool.list({ includeCircles: true })).some(({ id }) => id === toolId))
  const { id: sessionId } = await buyer.state.begin({ budget: 1 })
  async function runTask(file) {
    const { status, error, output, taskId } = await buyer.recursive.run({ task: { file }, taskType: 'convert', budget: 3 * price })
    if (status !== 'completed') throw new Error(`${error ?? status} (${taskId})`)
    return output
  }
  const callTool = async file => (await buyer.tool.call(toolId, { file }, { sessionId, maxPrice: price, timeoutMs: 300_000 })).structured
  return async item => {
    const file = randomBytes(fileBytes)
    const output = await (hasCalls && item % 2 === 1 ? callTool(file) : runTask(file))
    if (!file.equals((await output.bytes()).toReversed())) throw new Error('Wrong result: it is not the reversed file.')
  }
}

const stall = (createCircle, inject, hasCalls) => async bed => {
  const [node, buyer] = await Promise.all([startNode(bed), bed.startPeer('buyer', {}, { args: ['--embedder', 'none'] })])
  await createCircle(buyer, node.leader)
  const result = { count: 0, done: 0, failures: {} }
  const fail = (prefix, error) => {
    const failure = (result.failures[prefix + (error.code ?? error.message.split(':')[0])] ??= { count: 0, example: error.message })
    failure.count++
  }
  const buy = await startBuying(buyer.api, await sell(bed, node.service, error => fail('in a handler: ', error)), hasCalls)
  await Promise.all([buy(0), buy(1)])

  const open = new Map()
  const arrivals = setInterval(() => {
    const item = result.count++
    const buying = buy(item).then(() => result.done++, fail.bind(null, ''))
    open.set(
      item,
      buying.finally(() => open.delete(item)),
    )
  }, itemIntervalMs)
  const start = now()
  await delay(calmMs)
  await inject(node)
  const recoveredAt = now()
  await delay(calmMs)
  clearInterval(arrivals)
  await Promise.race([Promise.all(open.values()), delay(1000 * cutoffSeconds, undefined, { ref: false })])
  const lastSeconds = now() - recoveredAt
  if (open.size > 0) result.failures['still open'] = { count: open.size, example: `Items ${[...open.keys()].join(', ')} have not ended.` }

  // The two first purchases are not counted as items.
  const ledgers = await bed.compareLedgers()
  const isPaidOnce = Math.round(ledgers.owed / price) === result.done + 2
  return {
    ...result,
    seconds: now() - start,
    ledgers,
    note: isPaidOnce ? 'each result was paid once' : '**the payments differ from the results**',
    isMet: isPaidOnce && Object.keys(result.failures).length === 0,
    target: { value: lastSeconds, max: targetSeconds, unit: ' s' },
  }
}

async function freezeLeader({ leader }) {
  leader.child.kill('SIGSTOP')
  await delay(105_000)
  leader.child.kill('SIGCONT')
}

async function stopDatabase({ database }) {
  await database.kill()
  await delay(20_000)
  await database.start()
}

// A tool call that a failover interrupts fails and is refunded, because it must not run twice.
export const stallScenarios = ({ createCircle }) => ({
  'stall-leader': stall(createCircle, freezeLeader, false),
  'stall-database': stall(createCircle, stopDatabase, true),
})
