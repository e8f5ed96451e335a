import type { BudgetTerms, Channel, ChannelPayment, FetchReceipt, Fetched } from './api.js'
import { HyperspaceError } from './errors.js'
import type { Hyperspace } from './hyperspace.js'
import { StoredFile } from './stored-files.js'
import { toReadableStream } from './transport.js'

// A longer body is sent as a file. In UTF-8, a character can take three bytes.
const maxTextLength = 256 * 1024

/** A payment channel to a peer. Its budget and its `close` do not affect other channels that are open to that peer. */
export interface PaymentChannel extends Channel {
  /** Pays the payee. The amount is accepted and spent in one step. */
  pay(amount: number | string, memo?: string, more?: { requestId?: string; sessionId?: string }): Promise<ChannelPayment>
  /** Adds funds to the channel's deposit. */
  topUp(amount: number | string): Promise<this>
  /** Closes the channel. An escrow pays the amount spent and refunds the rest. On credit, the debt remains. */
  close(): Promise<this>
}

/** Adds the pay, topUp and close methods to a channel record. */
export function channelOf(hyperspace: Hyperspace, channel: Channel): PaymentChannel {
  const id = () => ({ channelId: live.channelId! })
  const live = Object.defineProperties(channel, {
    pay: { value: (amount: number, memo?: string, more = {}) => hyperspace.call('micropayments.channel.pay', { ...id(), amount, memo, ...more }) },
    topUp: { value: async (amount: number) => Object.assign(live, await hyperspace.call('micropayments.channel.topUp', { ...id(), amount })) },
    close: { value: async () => Object.assign(live, await hyperspace.call('micropayments.channel.close', id())) },
  }) as PaymentChannel
  return live
}

/** Options for a `MicropaymentsClient`. */
export interface ClientOptions {
  /** The paying wallet, as an address or an object with an `address`. Must be the peer's own wallet, which is the default. */
  wallet?: string | { address: string }
  /** The maximum price of one request. Default: 0.10. */
  maxPrice?: number | string
  /** The maximum total cost of all requests. Ignored if `sessionId` is set. Default: 1. */
  budget?: number | string | BudgetTerms
  /** The currency of `maxPrice` and `budget`. Default: USDC. */
  currency?: string
  /** The session to charge. Default: a new session owned by the client. */
  sessionId?: string
}

/** An HTTP response with its payment details. */
export type PaidResponse = Response & Pick<Fetched, 'payment' | 'receipt' | 'idempotencyKey'>

/** An HTTP client that pays when a server requires payment (402). */
export class MicropaymentsClient implements AsyncDisposable {
  readonly #hyperspace: Hyperspace
  readonly #options: ClientOptions
  #session: Promise<string> | undefined

  constructor(hyperspace: Hyperspace, options: ClientOptions = {}) {
    this.#hyperspace = hyperspace
    this.#options = options
  }

  /** Works like the global `fetch`, but does not follow redirects. To retry without paying twice, pass the error's `idempotencyKey`. */
  async fetch(input: string | URL | Request, init: RequestInit & { maxPrice?: number | string; idempotencyKey?: string } = {}): Promise<PaidResponse> {
    const isStored = (init.body as unknown) instanceof StoredFile
    const request = new Request(input, isStored ? { ...init, body: null } : init)
    const isShortText = typeof init.body === 'string' && init.body.length <= maxTextLength
    const body = isShortText || isStored ? init.body : request.body && (await this.#hyperspace.files.upload(request.body, { signal: request.signal }))
    const fetched = await this.#hyperspace.call(
      'micropayments.fetch',
      {
        url: request.url,
        sessionId: await (this.#session ??= this.#begin()),
        maxPrice: init.maxPrice ?? this.#options.maxPrice ?? 0.1,
        currency: this.#options.currency,
        method: request.method,
        headers: Object.fromEntries(request.headers),
        body: body || undefined,
        idempotencyKey: init.idempotencyKey,
      },
      { signal: request.signal },
    )
    return responseOf(fetched)
  }

  /** Ends the session, if this client created it. */
  async close(): Promise<void> {
    if (this.#session && !this.#options.sessionId) await this.#hyperspace.call('state.end', { sessionId: await this.#session })
    this.#session = undefined
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  async #begin(): Promise<string> {
    const { wallet, budget = 1, currency, sessionId } = this.#options
    if (wallet !== undefined) {
      const { walletAddress } = await this.#hyperspace.call('node.info')
      const address = typeof wallet === 'string' ? wallet : wallet.address
      if (address?.toLowerCase() !== walletAddress.toLowerCase()) {
        this.#session = undefined
        throw new HyperspaceError('OPERATION_DENIED', `The peer can pay only from its own wallet, ${walletAddress}. Omit 'wallet', or pass that address.`)
      }
    }
    const terms = typeof budget === 'object' ? { currency, ...budget } : { max: budget, currency }
    return sessionId ?? (await this.#hyperspace.state.begin({ agentId: 'micropayments.Client', budget: terms })).id
  }
}

function responseOf({ status, headers, body, file, payment, receipt, idempotencyKey }: Fetched): PaidResponse {
  // The Response constructor rejects a body for these status codes.
  const content = [204, 205, 304].includes(status) ? null : file ? toReadableStream(file.stream()) : body
  return Object.assign(new Response(content, { status, headers }), { payment, receipt: receipt as FetchReceipt | null, idempotencyKey })
}
