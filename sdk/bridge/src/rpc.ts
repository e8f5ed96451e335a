import { BaseError, type EIP1193RequestFn, type Hex, RpcRequestError, type Transport, http, numberToHex, withRetry } from 'viem'

/** The longest time by which a server behind an RPC URL is expected to lag. */
export const maxLagMs = 5_000

const lagRetryMs = 250

/** The time after which a block height is forgotten, so that one false response cannot block all reads. */
const heightLifetimeMs = 60_000

const stateMethods = new Set(['eth_call', 'eth_estimateGas', 'eth_getBalance', 'eth_getTransactionCount'])

type Call = { method: string; params?: unknown[] }
type Send = (call: Call) => Promise<unknown>

/** Repeats an action for as long as a lagging server can explain its failure. */
export function retryWhileLagging<T>(action: () => Promise<T>, isLag: (error: Error) => boolean | Promise<boolean>): Promise<T> {
  // The time starts at the first failure, because the action may wait long for an attestation.
  let deadline: number | undefined
  const hasTime = () => performance.now() < (deadline ??= performance.now() + maxLagMs)
  return withRetry(action, { delay: lagRetryMs, retryCount: Infinity, shouldRetry: ({ error }) => hasTime() && isLag(error) })
}

/** Returns whether the node itself answered with an error, other than a revert. Nodes have no common code or text for a block that they lack. */
export function isNodeError(error: unknown): boolean {
  const refusal = error instanceof BaseError && error.walk(cause => cause instanceof RpcRequestError)
  return refusal instanceof RpcRequestError && refusal.code !== 3 && !/revert/i.test(refusal.details)
}

/**
 * Creates a transport for a URL with several servers behind it. It never reads state that is older than a block that it has seen, so a transaction sees the
 * nonce and the allowance that the previous one left. It also waits out rate limits on broadcasts, which viem does only for reads.
 */
export function createTransport(url: string): Transport {
  let highest = { block: 0n, at: 0 }

  function observe(block: Hex): bigint {
    if (BigInt(block) >= highest.block || performance.now() - highest.at > heightLifetimeMs) highest = { block: BigInt(block), at: performance.now() }
    return highest.block
  }

  async function readState(send: Send, { method, params: [subject, tag = 'latest', ...rest] = [] }: Call): Promise<unknown> {
    const readAt = (block: unknown) => send({ method, params: [subject, block, ...rest] })
    if (tag === 'finalized') return readAt(tag)
    if (tag !== 'latest' && tag !== 'pending') return retryWhileLagging(() => readAt(tag), isNodeError)
    const result = await retryWhileLagging(async () => readAt(numberToHex(observe((await send({ method: 'eth_blockNumber' })) as Hex))), isNodeError)
    if (method !== 'eth_getTransactionCount' || tag === 'latest') return result
    return numberToHex(Math.max(Number(result), Number(await readAt(tag))))
  }

  // eth_fillTransaction would let any server choose the nonce.
  const connect = http(url, { retryCount: 5, methods: { exclude: ['eth_fillTransaction'] } })
  return options => {
    const transport = connect(options)

    // This drops viem's options for single requests, which turn off retries. Repeating a signed transaction cannot execute it twice.
    const send: Send = call => transport.request(call)
    async function request(call: Call): Promise<unknown> {
      if (stateMethods.has(call.method)) return readState(send, call)
      const result = await send(call)
      if (call.method === 'eth_getTransactionReceipt' && result) observe((result as { blockNumber: Hex }).blockNumber)
      return result
    }
    return { ...transport, request: request as EIP1193RequestFn }
  }
}
