// "Envelopes": signed records that anyone can verify.
import { isSignedByPeer, peerIdOf, signedBytes } from './identity.mjs'
import { check, decode, encode, sha256 } from './schemas.mjs'

/** The types that this peer knows, each with its payload and its maximum size in KiB. */
const types = new Map([
  ['hyperspace.capabilities', ['CapabilityRecord', 60]],
  ['hyperspace.capability-digest', ['CapabilityDigest', 1]],
  ['hyperspace.capability-terms', ['CapabilityTerms', 2]],
  ['hyperspace.service-receipt', ['ServiceReceipt', 1]],
  ['hyperspace.refund', ['CallRefund', 1]],
  ['hyperspace.rating', ['Rating', 2]],
  ['hyperspace.trajectory', ['Trajectory', 16]],
  ['hyperspace.lesson', ['LessonRecord', 16]]
])

export function envelopeBytes ({ version, type, payload, author, wallMs, counter, expiresMs = 0, audience = '', slot = '', extensions = [] }) {
  const optional = extensions.length ? [audience, slot, extensions] : audience || slot ? [audience, slot] : []
  return signedBytes(['hyperspace-envelope:1', version, type, payload, author, wallMs, counter, expiresMs, ...optional])
}

let counter = 0

/** Signs a public record that does not expire, and returns it in the form of `open`. */
export function seal (me, type, value, slot = '') {
  const envelope = { version: 1, type, payload: encode(types.get(type)[0], value), author: me.publicKey, wallMs: Date.now(), counter: counter++, slot }
  return open(encode('Envelope', { ...envelope, signature: me.key.sign(envelopeBytes(envelope)) }), type)
}

/** Applies the rules that hold for every type. A failure is the sender's fault. */
export function verify (bytes) {
  const envelope = decode('Envelope', bytes)
  const { version, type, author, expiresMs, audience, slot, signature } = envelope
  check(version === 1 && type.length >= 1 && type.length <= 128 && slot.length <= 256 && audience === '', 'the envelope is not a public one of version 1')
  check(expiresMs === 0 || expiresMs > Date.now(), 'the envelope has expired')
  check(isSignedByPeer(author, envelopeBytes(envelope), signature), 'the envelope has an invalid signature')
  return envelope
}

/** Verifies a record of the expected type. Returns the envelope's fields, with its `id`, its author's `peer` ID, its payload's `value` and its `bytes`. */
export function open (bytes, type) {
  const [payloadType, maxKiB] = types.get(type)
  const envelope = verify(bytes)
  check(envelope.type === type && bytes.length <= maxKiB * 1024, `the envelope is not a ${type} of at most ${maxKiB} KiB`)
  check(envelope.wallMs <= Date.now() + 5 * 60_000, 'the envelope is dated in the future')
  return { ...envelope, id: sha256(envelopeBytes(envelope)), peer: peerIdOf(envelope.author), value: decode(payloadType, envelope.payload), bytes }
}
