// Gives an anvil chain the limits of a public RPC endpoint. It loads no packages, and prints its URL once it listens.
//   node proxy.mjs ANVIL_URL [--port 0] [--log-range 10] [--rate-limit-every 23] [--state-blocks 128] [--block-ms 200] [--lag 3] [--servers 3]
// Zero turns a limit off. Tests control the proxy by posting JSON to /proxy/NAME, where NAME is a key of `controls`.
import { hash } from 'node:crypto'
import { once } from 'node:events'
import { createServer, request } from 'node:http'
import { json } from 'node:stream/consumers'
import { setTimeout as delay } from 'node:timers/promises'
import { parseArgs } from 'node:util'

export const defaultLimits = Object.freeze({
  /** The maximum number of blocks in a log query. */
  logRange: 10,
  /** Every nth request gets HTTP 429. */
  rateLimitEvery: 23,
  /** The number of recent blocks whose state can be read. */
  stateBlocks: 128,
  /** The time between empty blocks. anvil also mines each transaction immediately. */
  blockMs: 200,
  /** The number of blocks by which one server is behind. */
  lag: 3,
  /** The number of servers behind the URL. With one, every request reaches the lagging server. */
  servers: 3,
})

/** The position of the block parameter in each method that reads state. */
const stateMethods = { eth_call: 1, eth_estimateGas: 1, eth_getBalance: 1, eth_getCode: 1, eth_getTransactionCount: 1, eth_getStorageAt: 2, eth_getProof: 2 }
const blockMethods = new Set(['eth_getBlockByNumber', 'eth_getBlockReceipts', 'eth_getBlockTransactionCountByNumber'])
const hashMethods = new Set(['eth_getTransactionReceipt', 'eth_getTransactionByHash', 'eth_getBlockByHash'])

/** @typedef {{ status?: number, retryAfter?: number, result?: unknown, error?: { code: number, message: string } }} Reply */

/** @type {(block: number) => string} */
const hex = block => `0x${block.toString(16)}`

/** @type {(code: number, message: string, status?: number) => Reply} */
const failure = (code, message, status) => ({ status, error: { code, message } })

const rateLimited = failure(-32016, 'over rate limit', 429)

/** The refusals of Base's public nodes and of Alchemy. @type {((range: number, from: number) => Reply)[]} */
const rangeRefusals = [
  range => failure(-32614, `eth_getLogs is limited to a ${range.toLocaleString('en-US')} range`, 413),
  (range, from) =>
    failure(
      -32600,
      `Under the Free tier plan, you can make eth_getLogs requests with up to a ${range} block range. ` +
        `Based on your parameters, this block range should work: [${hex(from)}, ${hex(from + range - 1)}]. Upgrade to PAYG for expanded block range.`,
      400,
    ),
]

/**
 * Starts the proxy on a loopback port.
 * @param {string} anvilUrl
 * @param {Partial<typeof defaultLimits> & { port?: number }} options
 */
export async function startProxy(anvilUrl, { port = 0, ...initialLimits } = {}) {
  const limits = { ...defaultLimits, ...initialLimits }
  const counts = { requests: 0, rateLimited: 0, rangeRefused: 0, pruned: 0, lagged: 0, refused: 0, methods: {} }
  let refusals = []
  let syncedBlock = 0
  let ticking = Promise.resolve()
  let isClosed = false

  /** @type {(method: string, params?: unknown[]) => Promise<Reply>} */
  async function forward(method, params = []) {
    const sent = request(anvilUrl, { method: 'POST', headers: { 'content-type': 'application/json' } })
    const [response] = await once(sent.end(JSON.stringify({ jsonrpc: '2.0', id: 1, method, params })), 'response')
    const { result, error } = await json(response)
    return error ? { error } : { result }
  }

  const getHead = async () => Number((await forward('eth_blockNumber')).result)
  const getLaggingHead = head => Math.min(head, Math.max(head - limits.lag, syncedBlock))

  /** Returns the number of the block that a parameter names on a server with the given head, or Infinity for an unknown hash. */
  async function resolve(block, head) {
    const name = block?.blockHash ?? block?.blockNumber ?? block ?? 'latest'
    if (name === 'latest' || name === 'pending') return head
    if (/^0x[0-9a-f]{1,16}$/i.test(name)) return Number(name)
    const { result } = await forward(name.startsWith('0x') ? 'eth_getBlockByHash' : 'eth_getBlockByNumber', [name, false])
    return Number(result?.number ?? Infinity)
  }

  async function readState(method, params, head, isBehind) {
    const position = stateMethods[method]
    const block = await resolve(params[position], head)
    if (block > head) return failure(-32000, 'header not found')
    if (limits.stateBlocks && block <= head - limits.stateBlocks) {
      counts.pruned++
      const root = hash('sha256', hex(block))
      return failure(-32000, `missing trie node ${root} (path ) state 0x${root} is not available, not found`)
    }
    return forward(method, isBehind ? params.toSpliced(position, 1, hex(block)) : params)
  }

  async function readLogs(filter, head) {
    if (filter.blockHash) return (await resolve(filter, head)) > head ? failure(-32000, 'unknown block') : forward('eth_getLogs', [filter])
    const [from, to] = [await resolve(filter.fromBlock, head), await resolve(filter.toBlock, head)]
    if (limits.logRange && to - from >= limits.logRange) return rangeRefusals[counts.rangeRefused++ % rangeRefusals.length](limits.logRange, from)
    return from > head ? { result: [] } : forward('eth_getLogs', [{ ...filter, fromBlock: hex(from), toBlock: hex(Math.min(to, head)) }])
  }

  /** Answers a request as one of the servers. */
  async function serve(method, params, isLagging) {
    if (/^(anvil|evm|hardhat)_/.test(method)) return failure(-32601, `the method ${method} does not exist/is not available`)
    const newest = await getHead()
    const head = isLagging ? getLaggingHead(newest) : newest
    const isBehind = head < newest
    if (isBehind) counts.lagged++
    if (method === 'eth_blockNumber') return { result: hex(head) }
    if (method === 'eth_getLogs') return readLogs(params[0], head)
    if (Object.hasOwn(stateMethods, method)) return readState(method, params, head, isBehind)
    if (isBehind && blockMethods.has(method)) {
      const block = await resolve(params[0], head)
      return block > head ? { result: null } : forward(method, params.with(0, hex(block)))
    }
    const reply = await forward(method, params)
    return isBehind && hashMethods.has(method) && Number(reply.result?.blockNumber ?? reply.result?.number) > head ? { result: null } : reply
  }

  /** @type {(call: { method: string, params?: unknown[] }, isLagging: boolean) => Promise<Reply>} */
  async function answer({ method, params = [] }, isLagging) {
    const number = ++counts.requests
    counts.methods[method] = (counts.methods[method] ?? 0) + 1
    const text = JSON.stringify(params).toLowerCase()
    const rule = refusals.find(r => r.times > 0 && (r.method ?? method) === method && text.includes(r.contains?.toLowerCase() ?? ''))
    if (rule) {
      rule.times--
      counts.refused++
      if (rule.isExecuted) await forward(method, params)
      return { ...failure(rule.code, rule.message, rule.status), retryAfter: rule.retryAfter }
    }
    if (limits.rateLimitEvery && number % limits.rateLimitEvery === 0) {
      return { ...rateLimited, retryAfter: ++counts.rateLimited % 4 === 2 ? 1 : undefined }
    }
    return serve(method, params, isLagging)
  }

  const controls = {
    /** Changes limits, and returns the previous ones. After `blockMs: 0` has returned, the proxy mines no block. */
    async limits(changes) {
      const previous = { ...limits }
      Object.assign(limits, changes)
      await ticking
      return previous
    },

    /**
     * Refuses the next `times` requests that have the `method` and whose parameters include `contains`. The default is one 429. With `isExecuted`, anvil still
     * gets the request.
     */
    refuse: rule => refusals.push({ times: 1, status: rateLimited.status, ...rateLimited.error, ...rule }),

    /** Removes all refusals. */
    accept: () => (refusals = []),

    /** Returns the numbers of requests so far. */
    counts: () => structuredClone(counts),

    /** Lets the lagging server catch up once, so that it sees a test's setup. */
    sync: async () => (syncedBlock = await getHead()),
  }

  async function handle(incoming, response) {
    const send = (status, body, headers) => response.writeHead(status, { 'content-type': 'application/json', ...headers }).end(JSON.stringify(body))
    try {
      const body = await json(incoming)
      const control = incoming.url.match(/^\/proxy\/(\w+)$/)?.[1]
      if (control) return send(200, await controls[control](body))

      // A hash picks the server, because a round robin would send the same request of a polling loop to the same server every time.
      const isLagging = hash('sha256', String(counts.requests), 'buffer').readUInt32BE() % limits.servers === 0
      const calls = [body].flat()
      const replies = await Promise.all(calls.map(call => answer(call, isLagging)))
      const { status = 200, retryAfter } = replies.find(reply => reply.status) ?? {}
      const responses = replies.map(({ result, error }, index) => ({ jsonrpc: '2.0', id: calls[index].id, result, error }))
      return send(status, Array.isArray(body) ? responses : responses[0], retryAfter === undefined ? {} : { 'retry-after': retryAfter })
    } catch (error) {
      return send(502, `The test chain's proxy failed: ${error.message}`)
    }
  }

  // While no blocks are mined, the lagging server catches up.
  async function tick() {
    if (limits.blockMs) {
      await forward('evm_mine')
    } else {
      const head = await getHead()
      syncedBlock = Math.min(head, getLaggingHead(head) + 1)
    }
  }

  async function mine() {
    for (;;) {
      const interval = limits.blockMs || defaultLimits.blockMs
      await delay(interval - (performance.now() % interval) + 1, undefined, { ref: false })
      if (isClosed) return
      await (ticking = tick())
    }
  }

  const server = createServer({ keepAliveTimeout: 0 }, handle).listen(port, '127.0.0.1')
  await once(server, 'listening')
  const mining = mine()
  return {
    ...controls,
    url: `http://127.0.0.1:${server.address().port}/`,
    async close() {
      isClosed = true
      server.close().closeAllConnections()
      await ticking
    },

    /** Rejects if anvil becomes unreachable. */
    mining,
  }
}

if (import.meta.main) {
  const flags = new Map(['port', ...Object.keys(defaultLimits)].map(name => [name.replace(/[A-Z]/g, letter => `-${letter.toLowerCase()}`), name]))
  const options = Object.fromEntries(flags.keys().map(flag => [flag, { type: 'string' }]))
  const { values, positionals } = parseArgs({ options, allowPositionals: true })
  const proxy = await startProxy(positionals[0], Object.fromEntries(Object.entries(values).map(([flag, value]) => [flags.get(flag), Number(value)])))
  console.log(proxy.url)
  await proxy.mining
}
