// "Identity": a peer's two keys, and the binding between them.
import { randomBytes } from 'node:crypto'
import { generateKeyPairFromSeed, publicKeyFromProtobuf, publicKeyToProtobuf } from '@libp2p/crypto/keys'
import { peerIdFromPublicKey } from '@libp2p/peer-id'
import { SigningKey, TypedDataEncoder, computeAddress, getBytes, hexlify, recoverAddress, toBeHex } from 'ethers'
import protobuf from 'protobufjs'
import { attempt, check, same } from './schemas.mjs'

export async function createIdentity (seed = randomBytes(32), walletKey = randomBytes(32)) {
  const key = await generateKeyPairFromSeed('Ed25519', seed)
  const publicKey = publicKeyToProtobuf(key.publicKey)
  const wallet = new SigningKey(walletKey)
  return { key, publicKey, id: peerIdOf(publicKey), address: getBytes(computeAddress(wallet)), signDigest: digest => getBytes(wallet.sign(digest).serialized) }
}

export const peerIdOf = publicKey => peerIdFromPublicKey(publicKeyFromProtobuf(publicKey)).toString()

/** "Signed bytes": a number has 8 bytes. Strings and bytes follow their length, as in protobuf. */
export const signedBytes = items => Buffer.concat(items.map(item =>
  typeof item === 'number' ? getBytes(toBeHex(BigInt(item), 8)) : protobuf.Writer.create().bytes(Buffer.from(item)).finish()))

export function isSignedByPeer (publicKey, bytes, signature) {
  return publicKey.length === 36 && same(publicKey.subarray(0, 4), Uint8Array.of(8, 1, 0x12, 0x20)) && publicKeyFromProtobuf(publicKey).verify(bytes, signature)
}

/** ethers also accepts other encodings of a signature, which the protocol forbids. */
export function isSignedByWallet (address, digest, signature) {
  const highestS = 0x7fffffffffffffffffffffffffffffff5d576e7357a4501ddfe92f46681b20a0n
  return signature.length === 65 && [27, 28].includes(signature[64]) && BigInt(hexlify(signature.subarray(32, 64))) <= highestS &&
    attempt(() => same(getBytes(recoverAddress(digest, hexlify(signature))), address))
}

/** The EIP-712 digest of a message whose type is written as in the specification, such as 'Name(string a,uint64 b)'. */
export function typedDigest (domain, signature, values) {
  const [name, ...members] = signature.slice(0, -1).split(/[(,]/)
  return TypedDataEncoder.hash(domain, { [name]: members.map(member => member.split(' ')).map(([type, name]) => ({ type, name })) }, values)
}

const bindingBytes = binding => signedBytes(['hyperspace-identity-binding:1', binding.peerPublicKey, binding.walletAddress, binding.issuedMs])
const bindingDigest = ({ peerPublicKey, walletAddress, issuedMs }) => typedDigest({ name: 'Hyperspace Identity', version: '1' },
  'IdentityBinding(string peerId,address wallet,uint64 issuedMs)', { peerId: peerIdOf(peerPublicKey), wallet: hexlify(walletAddress), issuedMs })

/** "Identity binding": both keys sign that they belong together. */
export function createBinding (me, issuedMs = Date.now()) {
  const binding = { peerPublicKey: me.publicKey, walletAddress: me.address, issuedMs }
  return { ...binding, peerSignature: me.key.sign(bindingBytes(binding)), walletSignature: me.signDigest(bindingDigest(binding)) }
}

export function verifyBinding (binding, peerId, address) {
  check(binding && peerIdOf(binding.peerPublicKey) === peerId && same(binding.walletAddress, address), 'the binding does not link this peer and wallet')
  check(isSignedByPeer(binding.peerPublicKey, bindingBytes(binding), binding.peerSignature), 'the binding has an invalid peer signature')
  check(isSignedByWallet(address, bindingDigest(binding), binding.walletSignature), 'the binding has an invalid wallet signature')
}
