// Two anvil chains with the IDs of Base and Arbitrum. Each `url` has the limits of a public node, and each `node` is anvil itself.
// TestCctp.sol stands in for Circle's contracts, and `circle` for its fee and attestation service.
import { spawn } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { createInterface } from 'node:readline'
import { fileURLToPath } from 'node:url'
import { Arbitrum, Base } from '@circle-fin/bridge-kit'
import { createTestClient, decodeFunctionData, encodeAbiParameters, http, parseAbiParameters, publicActions, slice, walletActions } from 'viem'
import { startProxy } from '../../../Hyperspace.Tests/Support/Interop/js/anvil/proxy.mjs'

const root = new URL('../../../', import.meta.url)
const anvil = fileURLToPath(new URL('Hyperspace.Tests/Support/Interop/js/anvil/node_modules/@foundry-rs/anvil-linux-amd64/bin/anvil', root))
const { abi, bytecode } = JSON.parse(readFileSync(new URL('Hyperspace.Tests/contracts/compiled/TestCctp.json', root)))

/** The age of the finalized block, in blocks. As on a rollup, its state is pruned. */
export const finality = 200

async function start(chain) {
  const history = ['--slots-in-an-epoch', finality / 2, '--prune-history', 2 * finality]
  const child = spawn(anvil, ['--host', '127.0.0.1', '--port', '0', '--chain-id', chain.chainId, ...history], { stdio: ['ignore', 'pipe', 'inherit'] })
  process.on('exit', () => child.kill())
  let url
  for await (const line of createInterface(child.stdout)) if ((url = line.match(/^Listening on (.*)/)?.[1])) break
  child.stdout.resume().unref()
  child.unref()

  // On a busy machine, mining hundreds of blocks outlasts viem's default timeout, and each retry would mine them again.
  const transport = http(`http://${url}`, { timeout: 120_000 })
  const node = createTestClient({ mode: 'anvil', transport, pollingInterval: 20 }).extend(publicActions).extend(walletActions)
  const [[account], { data }] = [await node.getAddresses(), await node.call({ data: bytecode })]
  for (const address of [chain.usdcAddress, chain.kitContracts.bridge, chain.cctp.contracts.v2.messageTransmitter]) {
    await node.setCode({ address, bytecode: data })
  }
  await node.mine({ blocks: finality, interval: 0 })
  const proxy = await startProxy(`http://${url}/`)
  const usdc = { abi, address: chain.usdcAddress }
  return {
    ...chain,
    node,
    proxy,
    url: proxy.url,
    balanceOf: owner => node.readContract({ ...usdc, functionName: 'balanceOf', args: [owner] }),
    async fund(address, units) {
      await node.setBalance({ address, value: 10n ** 18n })
      await node.waitForTransactionReceipt({ hash: await node.writeContract({ ...usdc, account, chain: null, functionName: 'mint', args: [address, units] }) })
      await proxy.sync()
    },
  }
}

export const [base, arbitrum] = await Promise.all([Base, Arbitrum].map(start))

/** Circle's fee in basis points, a function that wraps each RPC request, and the requests to other hosts. */
export const network = { fee: 1, intercept: undefined, blocked: [] }

async function circle(url) {
  if (url.pathname.includes('/fees/')) return network.fee ? [{ finalityThreshold: 1000, minimumFee: network.fee }] : []
  const find = domain => [base, arbitrum].find(chain => chain.cctp.domain === Number(domain))
  const [source, hash] = [find(url.pathname.split('/').at(-1)), url.searchParams.get('transactionHash')]
  if ((await source.node.request({ method: 'eth_getTransactionReceipt', params: [hash] }))?.status !== '0x1') return undefined
  const { input, to } = await source.node.getTransaction({ hash })
  const [{ amount, maxFee, burnToken, destinationDomain, minFinalityThreshold, ...burn }] = decodeFunctionData({ abi, data: input }).args
  const mintRecipient = slice(burn.mintRecipient, 12)
  const fields = [hash, find(destinationDomain).usdcAddress, mintRecipient, amount - maxFee]
  const decodedMessage = {
    sourceDomain: `${source.cctp.domain}`,
    destinationDomain: `${destinationDomain}`,
    minFinalityThreshold: `${minFinalityThreshold}`,
    decodedMessageBody: { burnToken, mintRecipient, amount: `${amount}`, messageSender: to, expirationBlock: '0' },
  }
  const message = encodeAbiParameters(parseAbiParameters('bytes32, address, address, uint256'), fields)
  return { messages: [{ message, decodedMessage, eventNonce: hash, attestation: '0x00', cctpVersion: 2, status: 'complete' }] }
}

// The kit's service URLs cannot be configured.
const realFetch = fetch
globalThis.fetch = async (target, init) => {
  const [url, send] = [new URL(target), () => realFetch(target, init)]
  if (url.hostname === '127.0.0.1') return network.intercept ? network.intercept(JSON.parse(init.body), send, url) : send()
  if (url.pathname === '/v2/cctpx/tokens') return new Response('', { status: 404 })
  if (url.hostname === 'iris-api.circle.com') {
    const body = await circle(url)
    return body ? Response.json(body) : Response.json({ error: 'Message not found for provided parameters' }, { status: 404 })
  }
  network.blocked.push(url.href)
  throw new Error(`Blocked request to ${url}`)
}
