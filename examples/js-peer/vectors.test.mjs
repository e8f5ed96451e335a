// Checks this peer against the specification's test vectors.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { channelIdOf, voucherDigest } from './credit.mjs'
import { indexKey, wholeTerm } from './discovery.mjs'
import { envelopeBytes, verify } from './envelopes.mjs'
import { createBinding, createIdentity, verifyBinding } from './identity.mjs'
import { lessonId } from './learning.mjs'
import { creditTerms } from './payee.mjs'
import { encode, folder, hex, sha256 } from './schemas.mjs'

const vectors = JSON.parse(readFileSync(join(folder, 'vectors.json'), 'utf8'))
const bytes = text => Buffer.from(text, 'hex')
const me = await createIdentity(bytes(vectors.identity.seed), bytes(vectors.identity.walletKey))

test('identity and binding', () => {
  const binding = createBinding(me, vectors.binding.issuedMs)
  assert.equal(me.id, vectors.identity.peerId)
  assert.equal(hex(encode('IdentityBinding', binding)), vectors.binding.encoded)
  verifyBinding(binding, me.id, bytes(vectors.identity.walletAddress))
  assert.throws(() => verifyBinding({ ...binding, issuedMs: 1 }, me.id, me.address), /signature/)
})

test('envelopes', t => {
  for (const vector of vectors.envelopes) {
    t.mock.method(Date, 'now', () => vector.wallMs)
    const envelope = verify(bytes(vector.encoded))
    assert.equal(hex(envelopeBytes(envelope)), vector.signedBytes)
    assert.equal(hex(sha256(envelopeBytes(envelope))), vector.id)
    assert.throws(() => verify(encode('Envelope', { ...envelope, counter: 99 })), /signature/)
  }
})

test('channel and voucher', () => {
  const { id, chainId, ...fields } = vectors.channel
  const terms = { chainId, ...Object.fromEntries(Object.entries(fields).map(([name, value]) => [name, bytes(value)])) }
  assert.deepEqual({ ...creditTerms, token: hex(creditTerms.token), escrow: hex(creditTerms.escrow) }, vectors.creditTerms)
  assert.equal(hex(channelIdOf(terms)), id)
  assert.equal(hex(me.signDigest(voucherDigest(terms, vectors.voucher.cumulativeMicro))), vectors.voucher.signature)
})

test('index keys, terms and lesson IDs', () => {
  for (const { kind, subject, key } of vectors.indexKeys) assert.equal(indexKey(kind, subject), parseInt(key, 16))
  for (const { text, term, key } of vectors.terms) assert.deepEqual([wholeTerm(text), indexKey('term', term)], [term, parseInt(key, 16)])
  for (const lesson of vectors.lessons) assert.equal(lessonId(lesson), lesson.id)
})
