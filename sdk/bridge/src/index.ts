import { randomUUID } from 'node:crypto'
import { homedir } from 'node:os'
import { join } from 'node:path'
import { ViemAdapter } from '@circle-fin/adapter-viem-v2'
import { Arbitrum, ArbitrumSepolia, Base, BaseSepolia, BridgeKit, type BridgeResult } from '@circle-fin/bridge-kit'
import { type Hex, type LocalAccount, type Transport, createPublicClient, createWalletClient } from 'viem'
import { formatEther, formatUnits, isAddress, isAddressEqual, keccak256, parseAbi, parseEther, parseUnits, zeroAddress } from 'viem'
import { privateKeyToAccount } from 'viem/accounts'
import { completeBurn } from './burn.js'
import { Journal } from './journal.js'
import { createTransport, retryWhileLagging } from './rpc.js'

const chains = { base: Base, arbitrum: Arbitrum, 'base-sepolia': BaseSepolia, 'arbitrum-sepolia': ArbitrumSepolia }
const usedNonces = parseAbi(['function usedNonces(bytes32) view returns (uint256)'])
const decimals = 6

export type ChainName = keyof typeof chains

export interface BridgeOptions {
  /** The account that holds the USDC and pays for gas on both chains: a private key, or a viem account that signs locally. */
  account: Hex | LocalAccount
  /** The peer's data directory. Transfers are recorded in its `bridge` folder. Default: HYPERSPACE_DATA, or ~/.hyperspace. */
  data?: string
  /** The RPC URL of each chain. Default: the chain's public endpoint. */
  rpc?: Partial<Record<ChainName, string>>
}

export interface Route {
  from: ChainName
  to: ChainName
  /** The USDC that leaves the account, including the fee. */
  amount: string | number
  /** The address that receives the USDC. Default: the running peer's wallet. */
  recipient?: string
}

/** The terms of one transfer. Amounts are decimal strings. */
export interface Quote extends Required<Route> {
  /** The transfer's ID. Each ID burns at most once. */
  id: string
  amount: string
  /** Circle's maximum fee in USDC, which the contract enforces. */
  maxFee: string
  /** The minimum USDC that the recipient receives. */
  minReceived: string
  /** The estimated gas cost on each chain, in ETH. */
  gas: { from: string; to: string }
}

/** A finished transfer. */
export interface Transfer extends Quote {
  /** `failed` means that the burn can never take effect, so no USDC moved. */
  status: 'delivered' | 'failed'
  burnHash: Hex
}

/** A failure. USDC may have moved only if the code is INTERRUPTED. */
export class BridgeError extends Error {
  override readonly name = 'BridgeError'

  constructor(readonly code: 'UNSUPPORTED_CHAIN' | 'INVALID_PARAMS' | 'NOT_SENT' | 'INTERRUPTED', message: string, options?: ErrorOptions) {
    super(message, options)
  }
}

interface Burn {
  quote: Quote
  sender: Hex
  transaction: Hex
}

/**
 * Moves USDC with Circle's Bridge Kit, which burns it on one chain and mints it on the other. The kit stores nothing, and its `retry` burns again after a lost
 * response. This class therefore records the signed burn before it is broadcast, and afterwards only rebroadcasts that transaction.
 */
export class Bridge {
  #createdKit: BridgeKit | undefined
  readonly #account: LocalAccount
  readonly #data: string
  readonly #rpc: BridgeOptions['rpc']
  readonly #journal: Journal
  readonly #transports = new Map<ChainName, Transport>()

  constructor({ account, data, rpc }: BridgeOptions) {
    if (typeof account === 'string' ? !/^0x[0-9a-f]{64}$/i.test(account) : account?.type !== 'local') {
      throw invalid('account', 'a private key (0x and 64 hex digits) or a local viem account')
    }
    this.#account = typeof account === 'string' ? privateKeyToAccount(account) : account
    this.#data = data ?? (process.env.HYPERSPACE_DATA || join(homedir(), '.hyperspace'))
    this.#rpc = rpc
    this.#journal = new Journal(join(this.#data, 'bridge'))
  }

  /** Returns the fee and the gas cost of a transfer. Signs nothing. */
  async quote(route: Route): Promise<Quote> {
    validate(route)
    const { from, to } = route
    const terms = { from, to, amount: String(route.amount), recipient: route.recipient ?? (await this.#getPeerWallet().catch(notSent)) }
    for (const name of [from, to]) {
      if ((await this.#client(name).getChainId().catch(notSent)) !== chains[name].chainId) throw invalid(`rpc.${name}`, `a node of ${name}`)
    }

    // The kit reports a failed estimate as an entry without an amount.
    const { fees, gasFees } = await this.#kit.estimate(this.#toParams(terms)).catch(notSent)
    const fee = sum(fees.map(entry => parseUnits(entry.amount ?? notSent(entry.error), decimals)))
    const gasOn = (name: ChainName) =>
      formatEther(sum(gasFees.filter(entry => entry.blockchain === chains[name].chain).map(entry => parseEther(entry.fees?.fee ?? notSent(entry.error)))))
    const [maxFee, received] = [formatUnits(fee, decimals), parseUnits(terms.amount, decimals) - fee]
    if (received <= 0n) throw invalid('amount', `more than the fee of ${maxFee} USDC`)
    return { id: randomUUID(), ...terms, maxFee, minReceived: formatUnits(received, decimals), gas: { from: gasOn(from), to: gasOn(to) } }
  }

  /** Executes a quote, or continues it if it has started. Rejects a new quote while another transfer is unfinished. */
  async send(quote: Quote): Promise<Transfer> {
    if (!/^[\w-]{1,64}$/.test(quote?.id ?? '') || !quote.maxFee || !quote.recipient) throw invalid('quote', 'the result of quote()')
    validate(quote)
    let burn = await this.#journal.get<Burn>(`${quote.id}.burn`)
    if (!burn) {
      // After any failure, only the journal shows whether a burn may have been sent.
      const canRepeat = async (error: Error) => isStaleNonce(error) && !(await this.#journal.get(`${quote.id}.burn`))
      const failure = await retryWhileLagging(() => this.#start(quote), canRepeat).catch((error: unknown) => error)
      burn = (await this.#journal.get<Burn>(`${quote.id}.burn`)) ?? notSent(failure)
    }
    const transfer = await this.#finish(burn)
    return transfer.status === 'delivered' ? transfer : notSent(`The burn ${transfer.burnHash} was reverted or replaced. Request a new quote.`)
  }

  /** Finishes every interrupted transfer, and returns them. */
  async resume(): Promise<Transfer[]> {
    const transfers = []
    for (const burn of await this.#getUnfinished()) transfers.push(await this.#finish(burn))
    return transfers
  }

  async #start(quote: Quote): Promise<void> {
    const [other] = await this.#getUnfinished()
    if (other) throw new Error(`An earlier transfer of ${other.quote.amount} USDC to ${other.quote.to} is unfinished. Call resume() first.`)
    const sender = this.#account.address
    for (const side of ['from', 'to'] as const) {
      if ((await this.#client(quote[side]).getBalance({ address: sender })) < parseEther(quote.gas[side])) {
        throw new Error(`The account needs ${quote.gas[side]} ETH for gas on ${quote[side]}. Send ETH to ${sender}.`)
      }
    }

    const source = chains[quote.from]
    const signTransaction: LocalAccount['signTransaction'] = async (request, options) => {
      const transaction = await this.#account.signTransaction(request, options)
      const isBurn = request.chainId === source.chainId && !isAddressEqual(request.to!, source.usdcAddress)
      return isBurn ? (await this.#journal.add<Burn>(`${quote.id}.burn`, { quote, sender, transaction })).transaction : transaction
    }
    const params = this.#toParams(quote, { ...this.#account, signTransaction })
    const result = await this.#kit.bridge({ ...params, config: { maxFee: quote.maxFee, batchTransactions: false } })
    await this.#requireMint(quote, result)
    await this.#journal.add(`${quote.id}.end`, 'delivered')
  }

  async #finish(burn: Burn): Promise<Transfer> {
    const [name, burnHash] = [`${burn.quote.id}.end`, keccak256(burn.transaction)]
    try {
      const status = (await this.#journal.get<Transfer['status']>(name)) ?? (await this.#journal.add(name, await this.#deliver(burn)))
      return { ...burn.quote, status, burnHash }
    } catch (cause) {
      const message = `The transfer of ${burn.quote.amount} USDC with the burn ${burnHash} is unfinished. Call resume() to continue it. ${describe(cause)}`
      throw new BridgeError('INTERRUPTED', message, { cause })
    }
  }

  async #deliver({ quote, sender, transaction }: Burn): Promise<Transfer['status']> {
    const [node, hash] = [this.#client(quote.from), keccak256(transaction)]
    if ((await node.getChainId()) !== chains[quote.from].chainId) throw invalid(`rpc.${quote.from}`, `a node of ${quote.from}`)
    if (!(await completeBurn({ id: quote.id, sender, transaction, source: chains[quote.from], node, journal: this.#journal }))) return 'failed'

    const burned: BridgeResult = {
      state: 'error',
      provider: 'CCTPV2BridgingProvider',
      token: 'USDC',
      amount: quote.amount,
      source: { address: sender, chain: chains[quote.from] },
      destination: { address: this.#account.address, chain: chains[quote.to], recipientAddress: quote.recipient },
      steps: [{ name: 'burn', state: 'success', txHash: hash }],
    }
    const { from, to } = this.#toParams(quote)
    await retryWhileLagging(async () => this.#requireMint(quote, await this.#kit.retry(burned, { from: from.adapter, to: to.adapter })), isStaleNonce)
    return 'delivered'
  }

  // The kit reports an error if an earlier attempt or another account has already minted.
  async #requireMint({ to }: Quote, { state, steps }: BridgeResult): Promise<void> {
    if (state === 'success') return
    const nonce = (steps.find(step => step.name === 'fetchAttestation')?.data as { eventNonce: Hex } | undefined)?.eventNonce
    const address = chains[to].cctp.contracts.v2.messageTransmitter
    if (!nonce || !(await this.#client(to).readContract({ address, abi: usedNonces, functionName: 'usedNonces', args: [nonce] }))) {
      throw new Error(steps.at(-1)?.errorMessage)
    }
  }

  async #getUnfinished(): Promise<Burn[]> {
    const names = await this.#journal.names()
    const open = names.filter(name => name.endsWith('.burn') && !names.includes(name.replace(/burn$/, 'end')))
    return Promise.all(open.map(async name => (await this.#journal.get<Burn>(name))!))
  }

  async #getPeerWallet(): Promise<string> {
    const { Hyperspace } = await import('@hyperspace/sdk').catch(cause => {
      throw new Error("Install @hyperspace/sdk to send to the peer's wallet, or pass a recipient.", { cause })
    })
    const peer = new Hyperspace({ data: this.#data })
    return (await peer.call('wallet.get').finally(() => peer.close())).address
  }

  // The kit's constructor downloads Circle's token lists.
  get #kit() {
    return (this.#createdKit ??= new BridgeKit({ disableErrorReporting: true }))
  }

  #transport(name: ChainName) {
    if (!this.#transports.has(name)) this.#transports.set(name, createTransport(this.#rpc?.[name] ?? chains[name].rpcEndpoints[0]))
    return this.#transports.get(name)!
  }

  #client(name: ChainName) {
    return createPublicClient({ transport: this.#transport(name), pollingInterval: 500 })
  }

  #toParams({ from, to, amount, recipient }: Pick<Quote, keyof Route>, account = this.#account) {
    const connect = (name: ChainName) => ({
      chain: chains[name],
      adapter: new ViemAdapter(
        {
          getPublicClient: ({ chain }) => createPublicClient({ chain, transport: this.#transport(name), pollingInterval: 500 }),
          getWalletClient: ({ chain }) => createWalletClient({ account, chain, transport: this.#transport(name) }),
        },
        { addressContext: 'user-controlled', supportedChains: [chains[name]] },
      ),
    })
    return { from: connect(from), to: { ...connect(to), recipientAddress: recipient }, amount }
  }
}

function validate({ from, to, amount, recipient }: Route): void {
  for (const name of [from, to].filter(name => !Object.hasOwn(chains, name))) {
    const reason = /^a1$/i.test(name) ? "Circle's Bridge Kit does not support A1" : `Chain '${name}' is not supported`
    throw new BridgeError('UNSUPPORTED_CHAIN', `${reason}. Use one of: ${Object.keys(chains).join(', ')}.`)
  }
  if (from === to || chains[from].isTestnet !== chains[to].isTestnet) throw invalid('route', 'two different mainnets or two different testnets')
  if (!/^\d+(\.\d{1,6})?$/.test(String(amount)) || Number(amount) === 0) throw invalid('amount', 'a positive number with at most 6 decimals')
  if (recipient !== undefined && (!isAddress(recipient) || recipient === zeroAddress || isAddressEqual(recipient, chains[to].usdcAddress))) {
    throw invalid('recipient', "a wallet's address with a valid checksum")
  }
}

function notSent(cause: unknown): never {
  throw new BridgeError('NOT_SENT', `No USDC was sent. ${describe(cause)}`, { cause })
}

const invalid = (name: string, expected: string) => new BridgeError('INVALID_PARAMS', `Invalid ${name}: expected ${expected}.`)
const sum = (values: bigint[]) => values.reduce((total, value) => total + value, 0n)

// A lagging server can report a nonce that the account has just used. The kit keeps only the text of viem's error.
const isStaleNonce = (error: Error) => /lower than the current nonce|replacement transaction underpriced/i.test(error.message)

// The later lines of viem's errors include the RPC URL, which can contain a key.
const describe = (cause: unknown) => (cause instanceof Error ? cause.message : String(cause)).split('\n')[0]
