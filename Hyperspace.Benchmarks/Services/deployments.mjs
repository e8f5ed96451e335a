import { execFile } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { promisify } from 'node:util'
import { kill, now, until } from '../Jobs/testbed.mjs'
import { createCircle, locate, price, readOptions, report, startScript, withTestbed } from './common.mjs'

const usage = `A member and two strangers buy from a function and an MCP server, which are redeployed ten times. The seller's peer restarts twice.
The strangers then pay their debts on a local chain. Requires Linux. Exits with code 1 if a target is missed.

Usage: bench deployments --build FOLDER [options]

  --build FOLDER   Run the peers from this packed build or bin folder.
  --minutes N      Buy for this long, or until all deployments are done (default: 10).
  --keep           Keep the data folders and logs.
  --json           Print one line of JSON instead of a table.`

const options = readOptions(usage, ['build'])
const build = { ...locate(options.build), keep: options.keep }
const { CHAINS, CHAIN_URL, CHAIN_TOKEN, MCP_FOLDER } = process.env
const loopsPerTool = 4
const [mintSelector, balanceSelector] = ['0x40c10f19', '0x70a08231']
const micro = amount => Math.round(Number(amount) * 1e6)
const word = value => BigInt(value).toString(16).padStart(64, '0')
const sum = values => values.reduce((a, b) => a + b, 0)
const log = text => console.error(`${now().toFixed(1)} s: ${text}`)

async function callChain(method, ...params) {
  const body = JSON.stringify({ jsonrpc: '2.0', id: 1, method, params })
  const { result, error } = await (await fetch(CHAIN_URL, { method: 'POST', headers: { 'content-type': 'application/json' }, body })).json()
  if (error) throw new Error(`${method} failed: ${error.message}`)
  return result
}

const addressOf = async peer => (await peer.api.wallet.get()).address
const tokensOf = async peer => Number(await callChain('eth_call', { to: CHAIN_TOKEN, data: balanceSelector + word(await addressOf(peer)) }, 'latest'))
const positionOf = async (peer, other) => micro((await peer.api.ledger.balances({ prefix: `peer:${other.id}` })).balances[0]?.balance ?? 0)

/** The seller's two services, and the ways to redeploy them. */
class Shop {
  repeatedRuns = 0
  #tickets = new Set()
  #version = 0
  #service

  constructor(testbed, seller) {
    Object.assign(this, { testbed, seller })
  }

  async start() {
    const { child, message } = await startScript(this.testbed, 'service', { sdk: build.sdk, data: this.seller.data, price, audience: 'public' })
    this.#service = child.on('message', ({ ticket }) => (this.#tickets.has(ticket) ? this.repeatedRuns++ : this.#tickets.add(ticket)))
    const { toolIds } = await this.seller.api.bridge.registerMCPServer({
      name: 'everything',
      url: 'stdio://node',
      args: [join(MCP_FOLDER, 'node_modules/@modelcontextprotocol/server-everything/dist/index.js'), 'stdio'],
      env: { RELEASE: `release-${++this.#version}` },
      tools: ['trigger-long-running-operation'],
      price,
      audience: 'public',
    })
    return [message.id, toolIds[0]]
  }

  async roll() {
    const old = this.#service
    await this.start()
    await kill(old, 'SIGTERM')
  }

  async stopAndStart() {
    await kill(this.#service, 'SIGTERM')
    await delay(1000)
    await this.start()
  }

  async restartPeer() {
    await kill(this.seller.child, 'SIGTERM')
    await this.testbed.startProcess(this.seller)
  }
}

async function settle(stranger) {
  const [from] = await callChain('eth_accounts')
  await callChain('eth_sendTransaction', { from, to: CHAIN_TOKEN, data: mintSelector + word(await addressOf(stranger)) + word(2_000_000) })
  await until('the test tokens', () => tokensOf(stranger))
  await callChain('anvil_mine', '0x10')
  const settling = promisify(execFile)(build.program, ['ledger', 'settle', '--yes', '--data', stranger.data], { timeout: 120_000 })
  const { stdout, stderr } = await settling.catch(error => error)
  log(`${stranger.name} settles: ${stdout}${stderr}`)
}

async function startPeers(testbed) {
  const folder = mkdtempSync(join(tmpdir(), 'chains-'))
  testbed.defer(() => rmSync(folder, { recursive: true }))
  const env = { HYPERSPACE_CHAINS: join(folder, 'chains.json') }
  writeFileSync(env.HYPERSPACE_CHAINS, CHAINS)
  const seller = await testbed.startPeer('seller', env)
  const bootstrap = { ...env, HYPERSPACE_BOOTSTRAP: (await seller.api.node.info()).listen[0] }
  const buyers = [await testbed.startPeer('member', env), await testbed.startPeer('stranger-1', bootstrap), await testbed.startPeer('stranger-2', bootstrap)]
  await createCircle(seller, buyers[0])
  return { seller, buyers }
}

async function soak(testbed) {
  const { seller, buyers } = await startPeers(testbed)
  const shop = new Shop(testbed, seller)
  const [convert, operation] = await shop.start()
  const requests = [() => [convert, { text: 'An invoice.', ms: 1000, ticket: crypto.randomUUID() }], () => [operation, { duration: 1, steps: 1 }]]
  for (const buyer of buyers) {
    await until('the offer', async () => (await buyer.api.tool.discover({ query: 'convert' })).some(({ id }) => id === convert))
    Object.assign(buyer, { session: await buyer.api.state.begin({ budget: 1 }), bought: 0 })
  }

  let [isBuying, failed, slowest, reputation] = [true, 0, 0, 1]
  const loggedErrors = new Set()
  async function buy(buyer, request) {
    while (isBuying) {
      const [[toolId, params], started] = [request(), now()]
      try {
        await buyer.api.tool.call(toolId, params, { sessionId: buyer.session.id, maxPrice: price })
        buyer.bought++
        slowest = Math.max(slowest, now() - started)
      } catch (error) {
        failed++
        if (!loggedErrors.has(toolId + error.code)) log(`${buyer.name}, ${toolId.split('/')[1]}: ${error.message}`)
        loggedErrors.add(toolId + error.code)
        await delay(1000)
      }
    }
  }

  const loops = buyers.flatMap(buyer => requests.flatMap(request => Array.from({ length: loopsPerTool }, () => buy(buyer, request))))
  const pair = ['roll', 'stopAndStart']
  const events = [...pair, ...pair, 'restartPeer', ...pair, ...pair, 'restartPeer', ...pair, undefined]
  const [started, interval] = [now(), (60 * (options.minutes ?? 10)) / events.length]
  try {
    for (const [index, event] of events.entries()) {
      await delay(1000 * Math.max(3, started + (index + 1) * interval - now()))
      // A new seller starts below the target, so the first sample follows the first deployment.
      for (const { api } of index > 0 ? buyers : []) reputation = Math.min(reputation, (await api.reputation.get({ peerId: seller.id })).reputation)
      log(`${event ?? 'end'} (${failed} failed so far)`)
      loggedErrors.clear()
      await shop[event]?.()
    }
  } finally {
    isBuying = false
  }
  await Promise.all(loops)

  await testbed.compareLedgers()
  const due = buyer => buyer.bought * micro(price)
  const differences = []
  for (const buyer of buyers) {
    const booked = [micro((await buyer.api.state.get(buyer.session.id)).budget.spent), -(await positionOf(buyer, seller)), await positionOf(seller, buyer)]
    differences.push(...booked.map(amount => Math.abs(amount - due(buyer))))
  }
  const strangers = buyers.slice(1)
  for (const stranger of strangers) await settle(stranger)
  await testbed.compareLedgers()
  const owed = await Promise.all(strangers.flatMap(stranger => [positionOf(seller, stranger), positionOf(stranger, seller)]))
  const exactly = (figure, value, target) => ({ figure, value, target, met: value === target })
  return [
    ...buyers.map(({ name, bought }) => ({ figure: `calls of ${name}`, value: bought, target: '> 0', met: bought > 0 })),
    { figure: 'slowest call, s', value: Number(slowest.toFixed(1)), target: undefined, met: undefined },
    exactly('failed calls', failed, 0),
    exactly('calls of the function that ran twice', shop.repeatedRuns, 0),
    exactly('difference of sessions and ledgers from the successful calls, micro-USDC', sum(differences), 0),
    { figure: 'lowest reputation', value: reputation, target: '> 0.8', met: reputation > 0.8 },
    exactly('received on the chain, micro-USDC', await tokensOf(seller), sum(strangers.map(due))),
    exactly("strangers' remaining debts, micro-USDC", sum(owed.map(Math.abs)), 0),
  ]
}

report(await withTestbed(build, soak), options.json)
