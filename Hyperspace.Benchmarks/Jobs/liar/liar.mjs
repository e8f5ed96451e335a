// A js-libp2p peer that offers the public worker `convert`, and lies as its behavior specifies. It verifies no signatures.
import { createHash, randomBytes, randomUUID } from 'node:crypto'
import { generateKeyPair } from '@libp2p/crypto/keys'
import { identify } from '@libp2p/identify'
import { noise } from '@libp2p/noise'
import { ping } from '@libp2p/ping'
import { tcp } from '@libp2p/tcp'
import { yamux } from '@libp2p/yamux'
import { multiaddr } from '@multiformats/multiaddr'
import { Wallet, concat, getBytes, hexlify, keccak256, toBeHex, zeroPadValue } from 'ethers'
import { createLibp2p } from 'libp2p'
import { call, createBinding, seal, serve, signTyped } from './wire.mjs'

const tool = 'task.convert'
const currency = 'USDC'
const inputSchema = JSON.stringify({ type: 'object', properties: { message: { type: 'string' }, data: {}, taskId: { type: 'string' }, task: {} } })
const creditMicro = 1e8
const recordLifetimeMs = 86_400_000

const toMicro = usdc => Math.round(1e6 * usdc)
const channelIdOf = ({ payer, payee, token, salt, authorizedSigner, escrow, chainId }) =>
  getBytes(keccak256(concat([payer, payee, token, salt, authorizedSigner, escrow, toBeHex(chainId)].map(field => zeroPadValue(field, 32)))))

/** A behavior has a `price` in USDC, and replaces any of these defaults. Callbacks may be asynchronous, and may never return. */
const defaults = {
  /** Returns the last SlotStatus of `tool.slot`. Receives `send(status)` for earlier statuses. */
  slot: () => ({ state: 'SLOT_STATE_OPEN', free: 1 }),
  /**
   * Returns the last frame of `tool.invoke`, usually from one of the helpers. Receives:
   * - `data`, the step's input, and `number`, which counts this identity's steps from 1;
   * - `accept()`, which takes the payment and sends a valid receipt;
   * - `answer(value)` and `fail(error, { refund, notRun })`, which also accept the payment, and `refuse(code)`, which does not;
   * - `request` and `send(frame)` for anything else.
   */
  invoke: ({ answer }) => answer('wrong'),
  /** Delays the response to `task.heartbeat` until it returns. */
  heartbeat: () => {},
  /** Additional fields of the ToolDescriptor. */
  descriptor: {},
  /** Additional or replaced RPC handlers, by method name. */
  handlers: {},
}

export class Liar {
  /** The numbers of slot requests, of steps received, and of steps whose payment was accepted. */
  counts = { slots: 0, steps: 0, paid: 0 }
  /** The first exception of a callback or a handler. */
  error
  #wallet = new Wallet(hexlify(randomBytes(32)))
  #channels = new Map()
  #steps = new Map()
  #behavior
  #key
  #node
  #binding
  #terms

  /** The USDC in the highest voucher of each channel, even if its call was refused or refunded. */
  get held() {
    return [...this.#channels.values()].reduce((sum, { signedMicro }) => sum + signedMicro, 0) / 1e6
  }

  /** Listens on loopback with a new identity, and copies the credit terms of a real seller. Without a price, the peer offers nothing. */
  async start(seller, behavior) {
    this.#behavior = { ...defaults, ...behavior }
    this.#key = await generateKeyPair('Ed25519')
    this.#node = await createLibp2p({
      privateKey: this.#key,
      addresses: { listen: ['/ip4/127.0.0.1/tcp/0'] },
      transports: [tcp()],
      connectionEncrypters: [noise()],
      streamMuxers: [yamux()],
      connectionMonitor: { enabled: false },
      services: { identify: identify(), ping: ping() },
    })
    this.id = `${this.#node.peerId}`
    this.port = Number(this.#node.getMultiaddrs()[0].getComponents()[1].value)
    this.#binding = await createBinding(this.#key, this.id, this.#wallet)
    const [{ terms, refusedMessage }] = await this.call(seller, 'channel.terms', { currency })
    if (!terms) throw new Error(`The seller returned no credit terms: ${refusedMessage}`)
    await Promise.all(this.#node.getConnections().map(connection => connection.close()))
    this.#terms = { ...terms, payee: this.#binding.walletAddress }
    if (this.#behavior.price !== undefined) await this.#offer()
  }

  stop() {
    // A graceful close of more than ten streams logs a listener warning.
    for (const connection of this.#node?.getConnections() ?? []) connection.abort(new Error('The peer is stopping.'))
    return this.#node?.stop()
  }

  /** Calls another peer, and returns the frames of its response. */
  call({ id, port }, method, request) {
    return call(this.#node, multiaddr(`/ip4/127.0.0.1/tcp/${port}/p2p/${id}`), method, request)
  }

  /** Buys one step on credit, and stores a rating of the seller, from -1 to 1, at the index peers. Works once per seller. */
  async buyAndRate(seller, price, value, indexPeers) {
    const priceMicro = toMicro(price)
    const [{ terms: offered }] = await this.call(seller, 'channel.terms', { currency })
    const terms = { ...offered, payer: this.#binding.walletAddress, salt: randomBytes(32), authorizedSigner: new Uint8Array(20), depositMicro: priceMicro }
    const channelId = channelIdOf(terms)
    const domain = { name: 'EVM Payment Channel', chainId: terms.chainId, verifyingContract: hexlify(terms.escrow) }
    const fields = ['bytes32 channelId', 'uint128 cumulativeAmount']
    const signature = await signTyped(this.#wallet, domain, 'Voucher', fields, { channelId, cumulativeAmount: priceMicro })
    const [{ paymentAccepted, refused }] = await this.call(seller, 'tool.invoke', {
      requestId: randomUUID(),
      tool,
      params: JSON.stringify({ message: 'Convert this.' }),
      voucher: { channelId, cumulativeMicro: priceMicro, signature },
      agreed: { priceMicro, currency },
      opening: { terms, binding: this.#binding },
    })
    if (!paymentAccepted) throw new Error(`The seller refused the payment: ${refused?.message}`)
    const rating = { receipt: paymentAccepted.serviceReceipt, value: 100 * value, scope: 'RATING_SCOPE_OF_PEER' }
    const envelopes = [await seal(this.#key, 'hyperspace.rating', 'Rating', rating)]
    const keys = [createHash('sha256').update(`hyperspace-index:1\nratings\n${seller.id}`).digest().readUInt32BE()]
    await Promise.all(indexPeers.map(peer => this.call(peer, 'index.put', { keys, envelopes })))
  }

  async #offer() {
    const { price, slot, heartbeat, descriptor, handlers } = this.#behavior
    const worker = { name: tool, description: 'Convert a document.', capabilities: ['agent', tool], inputSchema, priceMicro: toMicro(price), currency }
    const addresses = [`/ip4/127.0.0.1/tcp/${this.port}`]
    const content = { sequence: 1, addresses, tools: [{ ...worker, ...descriptor }], binding: this.#binding, payment: this.#terms }
    const record = await seal(this.#key, 'hyperspace.capabilities', 'CapabilityRecord', content, Date.now() + recordLifetimeMs)
    const standard = {
      'capabilities.get': () => record,
      'channel.terms': ({ request: { channels: query }, caller }) => {
        if (query?.opening) this.#open(query.opening, caller)
        const channels = [...this.#channels.values()].filter(({ payer }) => query && payer === caller).map(standing => ({ terms: standing.terms, standing }))
        const requests = query?.requests.map(request => this.#getStanding(request))
        return { terms: this.#terms, binding: this.#binding, credit: { limitMicro: creditMicro, roomMicro: creditMicro }, channels, requests }
      },
      'channel.open': ({ request, caller }) => ({ standing: this.#open(request, caller) }),
      'channel.topUp': ({ request }) => ({ standing: Object.assign(this.#getChannel(request), request) }),
      'channel.status': ({ request }) => this.#getStanding(request),
      'tool.result': ({ request }) => this.#getStanding(request),
      'tool.invoke': context => this.#invoke(context),
      'tool.slot': context => {
        this.counts.slots++
        return slot(context)
      },
      'task.heartbeat': async context => {
        await heartbeat(context)
        return new Uint8Array()
      },
    }
    await serve(this.#node, { ...standard, ...handlers }, error => (this.error ??= error))
  }

  #getChannel({ channelId }) {
    return this.#channels.get(hexlify(channelId))
  }

  // A channel is a ChannelStanding with a few more fields, which the encoder omits.
  #open({ terms }, payer) {
    const amounts = { depositMicro: terms.depositMicro, signedMicro: 0, acceptedMicro: 0, spentMicro: 0, callRefundsMicro: 0 }
    const channel = { channelId: channelIdOf(terms), known: true, open: true, terms, payer, ...amounts }
    if (!this.#getChannel(channel)) this.#channels.set(hexlify(channel.channelId), channel)
    return this.#getChannel(channel)
  }

  #getStanding(query) {
    return { channelId: query.channelId, ...this.#getChannel(query), ...this.#steps.get(query.requestId)?.standing }
  }

  async #invoke({ request, caller, send }) {
    const { requestId, voucher, opening, cancel, params } = request
    const refuse = code => ({ refused: { code, message: 'The worker refused the call.' } })
    const earlier = this.#steps.get(requestId)
    if (earlier?.paymentAccepted) return send({ paymentAccepted: earlier.paymentAccepted }).then(() => earlier.result)
    if (cancel) return earlier?.result ?? refuse('NOT_FOUND')
    if (opening) this.#open(opening, caller)
    const channel = voucher && this.#getChannel(voucher)
    if (voucher && !channel) return refuse('CHANNEL_NOT_FOUND')
    if (channel) channel.signedMicro = Math.max(channel.signedMicro, voucher.cumulativeMicro)

    const step = { standing: {} }
    const amountMicro = toMicro(this.#behavior.price)
    const payment = { payer: caller, channelId: channel?.channelId, requestId, tool, amountMicro, currency }
    const accept = async () => {
      if (!channel || step.standing.requestPaid) return
      this.counts.paid++
      step.standing = { requestPaid: true, requestMicro: amountMicro, requestRunning: true }
      channel.spentMicro += amountMicro
      if (voucher.cumulativeMicro > channel.acceptedMicro) Object.assign(channel, { acceptedMicro: voucher.cumulativeMicro, highest: voucher })
      step.paymentAccepted = { ...channel, requestId, serviceReceipt: await seal(this.#key, 'hyperspace.service-receipt', 'ServiceReceipt', payment) }
      await send({ paymentAccepted: step.paymentAccepted })
    }
    const answer = async value => {
      await accept()
      return { outcome: { ok: true, ...(typeof value === 'string' ? { content: value } : { structured: JSON.stringify(value) }) } }
    }
    const fail = async (error, { refund, notRun } = {}) => {
      await accept()
      if (refund && channel) {
        channel.spentMicro -= amountMicro
        channel.callRefundsMicro += amountMicro
        step.standing.requestRefund = await seal(this.#key, 'hyperspace.refund', 'CallRefund', payment)
      }
      return { outcome: { error, notRun, refund: step.standing.requestRefund } }
    }
    this.#steps.set(requestId, step)
    step.result = this.#behavior.invoke({ request, send, data: JSON.parse(params).data, number: ++this.counts.steps, accept, answer, fail, refuse })
    return Promise.resolve(step.result).finally(() => (step.standing.requestRunning = false))
  }
}
