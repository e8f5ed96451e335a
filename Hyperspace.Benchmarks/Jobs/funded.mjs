// A job at the prices of real models, paid from deposits on a local chain with Base's block time and confirmations.
import { kill } from './testbed.mjs'

const { CHAIN_URL, CHAIN_TOKEN, FACILITATOR_URL, RPC_URL } = process.env
const prices = [0.5, 0.65, 0.8]
const [count, ms, atOnce] = [60, 10_000, 4]
const dailyLimit = 50
const maxTransactions = 16
const mintSelector = '0x40c10f19'

const word = value => BigInt(value).toString(16).padStart(64, '0')

async function callChain(method, ...params) {
  const body = JSON.stringify({ jsonrpc: '2.0', id: 1, method, params })
  const { result, error } = await (await fetch(CHAIN_URL, { method: 'POST', headers: { 'content-type': 'application/json' }, body })).json()
  if (error) throw new Error(`${method} failed: ${error.message}`)
  return result
}

async function countTransactions(afterBlock) {
  let total = 0
  for (let block = Number(await callChain('eth_blockNumber')); block > afterBlock; block--) {
    total += Number(await callChain('eth_getBlockTransactionCountByNumber', `0x${block.toString(16)}`))
  }
  return total
}

// A payment from a deposit is no debt, so the channels are compared instead of the balances.
async function sumFundedVouchers(peers) {
  const channels = (await Promise.all(peers.map(peer => peer.api.micropayments.channel.list()))).flat()
  return Number(channels.reduce((sum, { onChain, accepted }) => sum + (onChain ? accepted : 0), 0).toFixed(6))
}

export async function funded(bed, { batch, connect, runTask }) {
  if (!CHAIN_URL) throw new Error("This scenario needs the chain that 'bench jobs' starts.")
  const urls = ['--rpc-url', RPC_URL, '--facilitator-url', FACILITATOR_URL]
  const [caller, ...sellers] = await Promise.all(['caller', ...prices.map(price => `seller-${price}`)].map(name => bed.startPeer(name)))
  await bed.command(caller, 'config', 'set', 'daily-limit', `${dailyLimit}`)
  await kill(caller.child, 'SIGTERM')
  await bed.startProcess(caller)
  const [from] = await callChain('eth_accounts')
  const { address } = await caller.api.wallet.get()
  await callChain('eth_sendTransaction', { from, to: CHAIN_TOKEN, data: mintSelector + word(address) + word(2e6 * dailyLimit) })
  await callChain('anvil_mine', '0x10', '0x2')
  await bed.command(caller, 'wallet', 'fund', ...urls)
  for (const [index, seller] of sellers.entries()) {
    await bed.command(seller, 'wallet', 'payout', `0x${`${index + 1}`.repeat(40)}`, ...urls)
    await connect(caller, seller)
    await bed.startService(seller, { price: prices[index], atOnce, audience: 'public' })
  }

  const firstBlock = Number(await callChain('eth_blockNumber'))
  const { id: sessionId } = await caller.api.state.begin({ budget: dailyLimit })
  const result = await batch(bed, count, item => runTask(bed, caller, { task: { item, ms }, taskType: 'convert', sessionId, audience: 'public' }))
  const transactions = await countTransactions(firstBlock)
  if (transactions > maxTransactions) throw new Error(`The job took ${result.seconds.toFixed(1)} s and ${transactions} transactions, over ${maxTransactions}.`)
  const ideal = (count * ms) / 1000 / atOnce / sellers.length
  const [owed, claimed] = await Promise.all([[caller], sellers].map(sumFundedVouchers))
  const ledgers = { owed, claimed, agree: owed > 0 && owed === claimed }
  return { ...result, ideal, ledgers, note: `${transactions} transactions`, target: { value: result.seconds / ideal, max: 1.9, unit: '×' } }
}
