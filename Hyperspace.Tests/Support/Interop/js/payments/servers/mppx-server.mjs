// An unmodified mppx server that charges 0.001 for /paid with evm/charge, and settles each payment on chain before responding.
// The last argument selects the package: mppx or mppx-0.11. With "facilitator" in it, the x402 facilitator settles. With "impatient", blocks time out.
import { createServer } from 'node:http'
import { parseAbi } from 'viem'
import { terms, wallet } from './chain.mjs'
import { facilitator, patience } from './facilitator.mjs'
import { listening } from './listening.mjs'

const packages = {
  mppx: () => [import('mppx/server'), import('mppx/evm/server')],
  'mppx-0.11': () => [import('mppx-0.11/server'), import('mppx-0.11/evm/server')],
}
const [name, ...variants] = process.argv.at(-1).split(' ')
const [{ Mppx, Request }, { charge }] = await Promise.all(packages[name]())
const abi = parseAbi(['function transferWithAuthorization(address from, address to, uint256 value, uint256 validAfter, uint256 validBefore, bytes32 nonce, bytes signature)'])
const mppx = Mppx.create({
  methods: [charge({
    currency: terms.token, recipient: terms.recipient, chainId: terms.chainId, decimals: 6, authorization: { name: terms.name, version: terms.version },
    ...(variants.includes('facilitator') && { x402: { facilitator } }),
    settle: variants.includes('facilitator') ? undefined : async ({ payload }) => {
      const hash = await wallet.writeContract({
        address: terms.token, abi, functionName: 'transferWithAuthorization',
        args: [payload.from, payload.to, BigInt(payload.value), BigInt(payload.validAfter), BigInt(payload.validBefore), payload.nonce, payload.signature],
      })
      const receipt = await wallet.waitForTransactionReceipt({ hash, ...patience })
      if (receipt.status !== 'success') throw new Error('reverted')
      return { reference: hash }
    },
  })],
  secretKey: 'a'.repeat(64),
})
const server = createServer(async (req, res) => {
  try {
    const answer = await mppx.charge({ amount: '0.001', description: 'forty-two – “quoted”' })(Request.fromNodeListener(req, res))
    const result = req.url.endsWith('?fail') ? new Response('No such report.', { status: 400 }) : new Response('42')
    const response = answer.status === 402 ? answer.challenge : answer.withReceipt(result)
    res.writeHead(response.status, Object.fromEntries(response.headers))
    res.end(Buffer.from(await response.arrayBuffer()))
  } catch (e) {
    res.writeHead(500)
    res.end(String(e))
  }
})
listening(server)
server.listen(0, '127.0.0.1')
