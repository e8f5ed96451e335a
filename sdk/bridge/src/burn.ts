import {
  BlockNotFoundError,
  type Hex,
  type PublicClient,
  TransactionReceiptNotFoundError,
  WaitForTransactionReceiptTimeoutError,
  keccak256,
  parseTransaction,
} from 'viem'
import type { Journal } from './journal.js'
import { isNodeError, maxLagMs } from './rpc.js'

const circleTimeoutMs = 15_000

/** A block in which the burn's nonce was already used. */
interface NonceUse {
  number: number
  hash: Hex
}

/** A signed burn, and the means to find its outcome. */
export interface SignedBurn {
  id: string
  sender: Hex
  transaction: Hex
  source: { isTestnet: boolean; cctp: { domain: number } }
  node: PublicClient
  journal: Journal
}

/**
 * Broadcasts a burn if necessary. Returns true if it has succeeded, and false if it can never take effect. Throws while the outcome is open.
 * The node needs no old state.
 */
export async function completeBurn(burn: SignedBurn): Promise<boolean> {
  const { node } = burn
  let receipt = await findReceipt(burn)
  const isFinal = !receipt && (await isNonceFinal(burn))
  receipt ??= await (isFinal ? findReceipt(burn) : rebroadcast(burn))
  if (receipt?.status === 'success') return true
  if (receipt) {
    if (receipt.blockNumber <= (await node.getBlock({ blockTag: 'finalized' })).number) return false
    throw new Error('The burn was reverted in a block that is not final yet.')
  }

  // Nodes also prune receipts, so a missing receipt does not prove that another transaction used the nonce.
  if (await isKnownToCircle(burn)) return true
  if (isFinal) return false
  throw new Error("Another transaction used the burn's nonce, in a block that is not final yet.")
}

function findReceipt({ node, transaction }: SignedBurn) {
  return node.getTransactionReceipt({ hash: keccak256(transaction) }).catch(nullIf(error => error instanceof TransactionReceiptNotFoundError))
}

/** Returns the burn's receipt, or null if there is none although its nonce is used. */
async function rebroadcast(burn: SignedBurn) {
  const { node, transaction } = burn
  const hash = keccak256(transaction)
  const wait = (timeout?: number) => node.waitForTransactionReceipt({ hash, checkReplacement: false, timeout })
  try {
    await node.sendRawTransaction({ serializedTransaction: transaction })
  } catch (rejection) {
    // A node also rejects a transaction that it already has, or that a lagging server does not show yet.
    if (!isNodeError(rejection)) throw rejection
    const receipt = await wait(maxLagMs).catch(nullIf(error => error instanceof WaitForTransactionReceiptTimeoutError))
    if (receipt || (await recordNonceUse(burn))) return receipt
    await node.getTransaction({ hash }).catch(() => Promise.reject(rejection))
  }
  return wait()
}

/** Returns whether a finalized block has used the burn's nonce. A node without that block's state can still confirm a block that was recorded earlier. */
async function isNonceFinal(burn: SignedBurn): Promise<boolean> {
  const { node, sender, transaction } = burn
  const count = await node.getTransactionCount({ address: sender, blockTag: 'finalized' }).catch(nullIf(isNodeError))
  if (count !== null) return count > nonceOf(transaction)
  const finalized = await node.getBlock({ blockTag: 'finalized' })
  for (const { number, hash } of await getNonceUses(burn)) {
    if (number > finalized.number) continue

    // A block that the node has pruned proves nothing, and the next broadcast records a newer one.
    const block = await node.getBlock({ blockNumber: BigInt(number) }).catch(nullIf(error => error instanceof BlockNotFoundError))
    if (block?.hash === hash) return true
  }
  return false
}

/** Returns whether the burn's nonce is used at the latest block, and records that block if so. */
async function recordNonceUse({ id, sender, transaction, node, journal }: SignedBurn): Promise<boolean> {
  const { number, hash } = await node.getBlock()
  const isUsed = (await node.getTransactionCount({ address: sender, blockNumber: number })) > nonceOf(transaction)
  if (isUsed) await journal.add<NonceUse>(`${id}.${hash}.nonce`, { number: Number(number), hash })
  return isUsed
}

async function getNonceUses({ id, journal }: SignedBurn): Promise<NonceUse[]> {
  const names = (await journal.names()).filter(name => name.startsWith(`${id}.`) && name.endsWith('.nonce'))
  return Promise.all(names.map(async name => (await journal.get<NonceUse>(name))!))
}

// The kit can only wait for an attestation. It cannot ask whether there will be one.
async function isKnownToCircle({ source, transaction }: SignedBurn): Promise<boolean> {
  const host = source.isTestnet ? 'iris-api-sandbox.circle.com' : 'iris-api.circle.com'
  const url = `https://${host}/v2/messages/${source.cctp.domain}?transactionHash=${keccak256(transaction)}`
  const response = await fetch(url, { signal: AbortSignal.timeout(circleTimeoutMs) })
  if (response.status === 404) return false
  if (!response.ok) throw new Error(`The node has no receipt for the burn, and Circle's service returned HTTP ${response.status}.`)
  return ((await response.json()) as { messages: unknown[] }).messages.length > 0
}

const nonceOf = (transaction: Hex) => parseTransaction(transaction).nonce ?? 0
const nullIf = (isExpected: (error: unknown) => boolean) => (error: unknown) => (isExpected(error) ? null : Promise.reject(error))
