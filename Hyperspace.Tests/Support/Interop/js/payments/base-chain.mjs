// Makes an anvil chain (--chain-id 8453) resemble Base, and prints the contract addresses.
//   node base-chain.mjs RPC_URL                      installs the test token, the batch-settlement and upto stand-ins and Multicall3
//   node base-chain.mjs RPC_URL mint ADDRESS UNITS   gives an account tokens
//   node base-chain.mjs RPC_URL gas ADDRESS          gives an account ether
//   node base-chain.mjs RPC_URL balance ADDRESS      prints an account's tokens
// HYPERSPACE_TEST_CONTRACTS names a folder whose compiled contracts replace those of the same name in Hyperspace.Tests/contracts/compiled.
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { multicall3Bytecode } from './node_modules/viem/_esm/constants/contracts.js'
import { addresses, anvil, word } from './anvil.mjs'

const [, , url, command = 'install', address, units] = process.argv
const chain = anvil(url)

function bytecode(name) {
  const replacement = process.env.HYPERSPACE_TEST_CONTRACTS && join(process.env.HYPERSPACE_TEST_CONTRACTS, `${name}.json`)
  const path = replacement && existsSync(replacement) ? replacement : new URL(`../../../../contracts/compiled/${name}.json`, import.meta.url)
  return JSON.parse(readFileSync(path)).bytecode
}

// ABI-encodes strings of at most 32 bytes.
const strings = (...values) =>
  values.map((_, i) => word(32 * values.length + 64 * i)).join('') + values.map(v => word(v.length) + Buffer.from(v).toString('hex').padEnd(64, '0')).join('')

const commands = {
  async install() {
    await chain.install(addresses.token, bytecode('TestToken') + strings('USD Coin', '2', 'USDC'))
    await chain.install(addresses.escrow, bytecode('TestBatchSettlement'))
    await chain.install(addresses.collector, bytecode('TestDepositCollector') + word(addresses.escrow))
    await chain.install(addresses.permit2, bytecode('TestPermit2'))
    await chain.install(addresses.uptoProxy, bytecode('TestUptoProxy') + word(addresses.permit2))
    await chain.install(addresses.multicall, multicall3Bytecode)
    return addresses
  },
  mint: () => chain.mint(address, units).then(commands.balance),
  gas: () => chain.addGas(address).then(commands.balance),
  balance: () => chain.tokensOf(address),
}
console.log(JSON.stringify(await commands[command]()))
