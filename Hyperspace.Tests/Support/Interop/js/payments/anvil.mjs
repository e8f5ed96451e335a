// Helpers for a local anvil chain. They load no packages, so that scripts start quickly.
// They need anvil's own URL. A peer gets the URL of ../anvil/proxy.mjs instead.
export const addresses = {
  token: '0x833589fCD6eDb6E08f4c7C32D4f71b54bdA02913',
  escrow: '0x4020074e9dF2ce1deE5A9C1b5c3f541D02a10003',
  collector: '0x4020806089470a89826cB9fB1f4059150b550004',
  permit2: '0x000000000022D473030F116dDEE9F6B43aC78BA3',
  uptoProxy: '0x4020A4f3b7b90ccA423B9fabCc0CE57C6C240002',
  multicall: '0xcA11bde05977b3631167028862bE2a173976CA11',
}

// Encodes a number or an address as an ABI word.
export const word = value => BigInt(value).toString(16).padStart(64, '0')

export function anvil(url) {
  async function rpc(method, ...params) {
    const body = JSON.stringify({ jsonrpc: '2.0', id: 1, method, params })
    const { result, error } = await (await fetch(url, { method: 'POST', headers: { 'content-type': 'application/json' }, body })).json()
    if (error) throw new Error(`${method} failed: ${error.message}`)
    return result
  }

  // Sends a transaction from anvil's own account.
  async function send(to, data) {
    const [from] = await rpc('eth_accounts')
    const receipt = await rpc('eth_sendTransactionSync', { from, to, data })
    if (receipt.status !== '0x1') throw new Error(`The transaction to ${to} reverted.`)
  }

  // Mines past a change, so that the proxy's lagging server sees it too, up to a lag of ten blocks.
  const publish = () => rpc('anvil_mine', '0xa')

  return {
    rpc,
    // Runs a constructor at the given address, so that its storage and immutable values belong to that address.
    async install(address, creationCode) {
      await rpc('anvil_setCode', address, creationCode)
      const runtimeCode = await rpc('eth_call', { to: address }, 'latest')
      await send(address, '0x')
      await rpc('anvil_setCode', address, runtimeCode)
      await publish()
    },
    mint: (address, units) => send(addresses.token, '0x40c10f19' + word(address) + word(units)).then(publish),
    addGas: address => rpc('anvil_setBalance', address, '0x56bc75e2d63100000').then(publish),
    tokensOf: async address => Number(await rpc('eth_call', { to: addresses.token, data: '0x70a08231' + word(address) }, 'latest')),
  }
}
