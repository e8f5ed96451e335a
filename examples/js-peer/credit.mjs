// "Credit": channel IDs and vouchers, and the payer's side of a channel.
import { randomBytes, randomUUID } from 'node:crypto'
import { AbiCoder, getBytes, hexlify, keccak256 } from 'ethers'
import { open } from './envelopes.mjs'
import { createBinding, typedDigest, verifyBinding } from './identity.mjs'
import { openReceipt } from './learning.mjs'
import { call, callStream } from './rpc.mjs'
import { check, decode, encode, same } from './schemas.mjs'

export function channelIdOf ({ payer, payee, token, salt, authorizedSigner, escrow, chainId }) {
  const types = ['address', 'address', 'address', 'bytes32', 'address', 'address', 'uint256']
  return getBytes(keccak256(AbiCoder.defaultAbiCoder().encode(types, [...[payer, payee, token, salt, authorizedSigner, escrow].map(hexlify), chainId])))
}

export const voucherDigest = (terms, cumulativeAmount) => typedDigest(
  { name: 'EVM Payment Channel', version: '1', chainId: terms.chainId, verifyingContract: hexlify(terms.escrow) },
  'Voucher(bytes32 channelId,uint128 cumulativeAmount)', { channelId: channelIdOf(terms), cumulativeAmount })

async function ask (connection, method, requestType, request, replyType) {
  const reply = decode(replyType, await call(connection, method, encode(requestType, request)))
  check(!reply.refusedCode, `${method} was refused with ${reply.refusedCode}: ${reply.refusedMessage}`)
  return reply
}

/** "Opening a channel": returns a channel to the neighbor, which pays for one call at a time. */
export async function openChannel (me, connection, currency, depositMicro) {
  const provider = connection.remotePeer.toString()
  const offer = await ask(connection, 'channel.terms', 'ChannelTermsQuery', { currency }, 'ChannelTermsReply')
  check(offer.terms?.domain === 0 && offer.terms.currency === currency, 'the payee has no terms that this peer knows')
  check(offer.credit?.roomMicro >= depositMicro, 'the payee grants too little credit')
  const { payee, token, escrow, chainId } = offer.terms
  verifyBinding(offer.binding, provider, payee)

  const terms = { payer: me.address, payee, token, escrow, chainId, currency, salt: randomBytes(32), authorizedSigner: Buffer.alloc(20), depositMicro }
  await ask(connection, 'channel.open', 'OpenChannel', { terms, binding: createBinding(me) }, 'ChannelReply')
  const channelId = channelIdOf(terms)
  const sign = cumulativeMicro => ({ channelId, cumulativeMicro, signature: me.signDigest(voucherDigest(terms, cumulativeMicro)) })
  let [spent, refunds] = [0, 0]

  /** "Refunds": counts only if the payee signed it for this payer, channel and request. */
  function acceptRefund (bytes, requestId, paid) {
    const { peer, value } = open(bytes, 'hyperspace.refund')
    check(peer === provider && value.payer === me.id && same(value.channelId, channelId) && value.requestId === requestId, 'the refund is for another call')
    check(value.currency === currency && value.amountMicro <= paid, 'the refund exceeds the payment')
    spent -= value.amountMicro
    refunds += value.amountMicro
  }

  /** "Calls" and "Paying for a call": returns the successful outcome and the verified receipt, if the payee sent one. */
  async function pay ({ name, priceMicro, noRefunds }, params) {
    const requestId = randomUUID()
    const agreed = { priceMicro, currency, expectsRefunds: !noRefunds }
    const request = encode('ToolInvocation', { requestId, tool: name, params: JSON.stringify(params), voucher: sign(spent + priceMicro), agreed })
    const frames = {}
    try {
      for await (const payload of callStream(connection, 'tool.invoke', request)) {
        const frame = decode('ToolInvocationFrame', payload)
        if (frame.frame) frames[frame.frame] = frame[frame.frame]
      }
    } catch (error) {
      frames.failure = error.message
    }
    const { paymentAccepted, outcome, refused, failure } = frames

    // "Unknown outcomes": unless the call was both paid and answered, the payee says what became of the voucher.
    const standing = paymentAccepted && outcome
      ? { requestPaid: true, requestRefund: outcome.refund }
      : await ask(connection, 'channel.status', 'ChannelQuery', { channelId, requestId, abandoned: !outcome }, 'ChannelStanding')
    if (standing.requestPaid) spent += priceMicro
    if (standing.requestPaid && standing.requestRefund.length) acceptRefund(standing.requestRefund, requestId, priceMicro)
    check(outcome?.ok, `${name} failed: ${outcome?.error ?? failure ?? `${refused?.code} ${refused?.message}`}`)
    if (!paymentAccepted?.serviceReceipt.length) return { outcome }

    const receipt = openReceipt(paymentAccepted.serviceReceipt, me.id)
    check(receipt.peer === provider && receipt.value.requestId === requestId && receipt.value.amountMicro === priceMicro, 'the receipt is for another call')
    return { outcome, receipt }
  }

  /** "Closing a channel": returns the amount that remains as a debt. */
  async function close () {
    const { standing } = await ask(connection, 'channel.close', 'CloseChannel', { voucher: sign(spent), callRefundsMicro: refunds }, 'ChannelReply')
    check(standing?.closed && standing.settledMicro === spent, 'the payee did not settle the amount spent')
    return spent
  }

  return { pay, close }
}
