// "Credit": the payee's side of a channel. The state is in memory, because it is worthless once the process and its keys are gone.
import { channelIdOf, voucherDigest } from './credit.mjs'
import { seal } from './envelopes.mjs'
import { createBinding, isSignedByWallet, verifyBinding } from './identity.mjs'
import { handler } from './rpc.mjs'
import { attempt, hex, same, sha256 } from './schemas.mjs'

const limitMicro = 1_000_000
export const creditTerms = { token: Buffer.alloc(20), escrow: sha256('hyperspace mutual credit').subarray(0, 20), chainId: 808080, currency: 'USDC', domain: 0 }

export function createPayee (me) {
  const { currency } = creditTerms
  const terms = { ...creditTerms, payee: me.address, maxCreditMicro: limitMicro }
  const binding = createBinding(me)
  const channels = [] // Each has the fields of a ChannelStanding, and its `payer`, `terms` and `requests`.

  const channelsOf = payer => channels.filter(channel => channel.payer === payer)
  const find = (payer, channelId) => channelsOf(payer).find(channel => same(channel.channelId, channelId))
  const room = payer => channelsOf(payer).reduce((left, channel) => left - (channel.open ? channel.depositMicro : channel.settledMicro), limitMicro)
  const refuse = refusedMessage => ({ refusedCode: 'CHANNEL_REFUSED', refusedMessage })

  function isSigned ({ terms }, { cumulativeMicro, signature }) {
    const signer = terms.authorizedSigner.some(byte => byte !== 0) ? terms.authorizedSigner : terms.payer
    return Number.isSafeInteger(cumulativeMicro) && isSignedByWallet(signer, voucherDigest(terms, cumulativeMicro), signature)
  }

  /** "Opening a channel" */
  function open ({ terms: asked, binding, funded }, payer) {
    const channelId = attempt(() => { verifyBinding(binding, payer, asked.payer); return channelIdOf(asked) })
    if (!channelId) return refuse('The terms or the binding are invalid.')
    const matches = ['payee', 'token', 'escrow'].every(field => same(asked[field], terms[field])) &&
      ['chainId', 'currency', 'domain'].every(field => asked[field] === terms[field])
    if (!matches || funded) return refuse('The terms differ from those of the payee.')
    if (!find(payer, channelId)) {
      const { depositMicro } = asked
      if (depositMicro === 0 || depositMicro > room(payer)) return refuse('The deposit is not within the credit.')
      const standing = { channelId, known: true, open: true, depositMicro, acceptedMicro: 0, spentMicro: 0, callRefundsMicro: 0 }
      channels.push({ ...standing, payer, terms: asked, requests: new Map() })
    }
    return { standing: find(payer, channelId) }
  }

  /** An opening that comes with another request can open only the payer's first channel. */
  const openFirst = (opening, payer) => opening && channelsOf(payer).length === 0 && open(opening, payer)

  function topUp ({ channelId, depositMicro }, payer) {
    const channel = find(payer, channelId)
    if (!channel?.open || depositMicro - channel.depositMicro > room(payer)) return refuse('The channel is not open, or the deposit exceeds the credit.')
    channel.depositMicro = Math.max(channel.depositMicro, depositMicro)
    return { standing: channel }
  }

  /** "Paying for a call": returns a ToolInvocationFrame with `paymentAccepted` or `refused`. */
  function accept ({ requestId, tool, voucher, opening }, payer, amountMicro) {
    openFirst(opening, payer)
    const channel = find(payer, voucher.channelId)
    const refused = code => ({ refused: { code, standing: channel } })
    if (!channel?.open) return refused('CHANNEL_NOT_FOUND')
    if (channel.requests.has(requestId)) return refused('CONFLICT')
    if (!isSigned(channel, voucher)) return refused('PAYMENT_BAD_SIGNATURE')
    if (voucher.cumulativeMicro > channel.depositMicro) return refused('PAYMENT_OVER_DEPOSIT')
    const isHigher = voucher.cumulativeMicro > channel.acceptedMicro
    const acceptedMicro = Math.max(channel.acceptedMicro, voucher.cumulativeMicro)
    if (acceptedMicro - channel.spentMicro < amountMicro) return refused(isHigher ? 'PAYMENT_INSUFFICIENT' : 'PAYMENT_STALE_VOUCHER')

    const receipt = seal(me, 'hyperspace.service-receipt', { payer, requestId, tool, amountMicro, currency })
    Object.assign(channel, { acceptedMicro, spentMicro: channel.spentMicro + amountMicro, highest: isHigher ? voucher : channel.highest })
    channel.requests.set(requestId, { requestPaid: true, requestMicro: amountMicro, receiptId: receipt.id })
    return { paymentAccepted: { channelId: channel.channelId, requestId, acceptedMicro, spentMicro: channel.spentMicro, serviceReceipt: receipt.bytes } }
  }

  /** "Refunds": returns the envelope of a paid request's only refund. */
  function refund (payer, channelId, requestId) {
    const channel = find(payer, channelId)
    const request = channel.requests.get(requestId)
    if (channel.open && request.requestPaid && !request.requestRefund) {
      const { requestMicro: amountMicro, receiptId } = request
      channel.spentMicro -= amountMicro
      channel.callRefundsMicro += amountMicro
      request.requestRefund = seal(me, 'hyperspace.refund', { payer, channelId, requestId, amountMicro, currency, receiptId }).bytes
    }
    return request.requestRefund
  }

  /** "Unknown outcomes": a request that is reported as unpaid stays unpaid. This payee grants every claim. */
  function status ({ channelId, requestId, abandoned }, payer) {
    const channel = find(payer, channelId)
    if (!channel || !requestId) return channel ?? { channelId }
    if (!channel.requests.has(requestId)) channel.requests.set(requestId, { requestPaid: false })
    if (abandoned) refund(payer, channelId, requestId)
    return { ...channel, ...channel.requests.get(requestId) }
  }

  function quote ({ currency: asked, channels: query }, payer) {
    if (asked && asked !== currency) return refuse(`This peer accepts only ${currency}.`)
    openFirst(query?.opening, payer)
    const requests = query?.requests.map(request => status(request, payer))
    const listed = query && channelsOf(payer).filter(channel => !query.closed.map(hex).includes(hex(channel.channelId)))
    const proven = listed?.map(channel => ({ terms: channel.terms, standing: channel }))
    return { terms, binding, credit: { limitMicro, roomMicro: room(payer) }, requests, channels: proven }
  }

  /** "Closing a channel" */
  function close ({ voucher }, payer) {
    const channel = find(payer, voucher.channelId)
    if (!channel || !isSigned(channel, voucher) || voucher.cumulativeMicro < channel.spentMicro) return refuse('The voucher does not cover the amount spent.')
    const settledMicro = channel.spentMicro
    return { standing: Object.assign(channel, { open: false, closed: true, settledMicro, refundedMicro: channel.depositMicro - settledMicro }) }
  }

  const methods = {
    'channel.terms': handler('ChannelTermsQuery', 'ChannelTermsReply', quote),
    'channel.open': handler('OpenChannel', 'ChannelReply', open),
    'channel.topUp': handler('TopUpChannel', 'ChannelReply', topUp),
    'channel.status': handler('ChannelQuery', 'ChannelStanding', status),
    'channel.close': handler('CloseChannel', 'ChannelReply', close)
  }
  return { terms, binding, accept, refund, methods }
}
