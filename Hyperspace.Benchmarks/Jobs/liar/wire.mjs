// The envelopes, identity binding and RPC framing of docs/reference/protocol.md. Messages are plain objects with camel-case fields and named enum values.
import { fileURLToPath } from 'node:url'
import { publicKeyToProtobuf } from '@libp2p/crypto/keys'
import { lpStream } from '@libp2p/utils'
import { getBytes, toBeHex } from 'ethers'
import protobuf from 'protobufjs'

const rpcProtocol = '/hyperspace/rpc/1.0.0'
const unimplemented = 4
const callTimeoutMs = 60_000

const schemas = new protobuf.Root()
schemas.resolvePath = (_, file) => fileURLToPath(new URL(`../../../Hyperspace.Contracts/Wire/${file}`, import.meta.url))
schemas.loadSync(['invocation', 'slots', 'reputation', 'index', 'rpc'].map(name => `${name}.proto`))

/** The request and response types of each method. A payload without a type is passed as bytes. */
const methodTypes = {
  'capabilities.get': ['CapabilityRequest'],
  'channel.terms': ['ChannelTermsQuery', 'ChannelTermsReply'],
  'channel.open': ['OpenChannel', 'ChannelReply'],
  'channel.topUp': ['TopUpChannel', 'ChannelReply'],
  'channel.status': ['ChannelQuery', 'ChannelStanding'],
  'channel.voucher': ['VoucherPayment', 'VoucherPaymentReply'],
  'index.put': ['IndexRequest', 'IndexReply'],
  'tool.invoke': ['ToolInvocation', 'ToolInvocationFrame'],
  'tool.result': ['ChannelQuery', 'ChannelStanding'],
  'tool.slot': ['SlotRequest', 'SlotStatus'],
}

function encode(name, message) {
  if (!name) return message
  const type = schemas.lookupType(name)
  return type.encode(type.fromObject(message)).finish()
}

function decode(name, bytes) {
  if (!name) return bytes
  const type = schemas.lookupType(name)
  return type.toObject(type.decode(bytes), { longs: Number, enums: String, defaults: true })
}

const encodeItem = item => (typeof item === 'number' ? getBytes(toBeHex(item, 8)) : protobuf.Writer.create().bytes(Buffer.from(item)).finish())
const sign = (key, ...items) => key.sign(Buffer.concat(items.map(encodeItem)))

/** Returns the bytes of a signed public envelope. */
export async function seal(key, type, messageType, message, expiresMs = 0) {
  const [payload, author, wallMs] = [encode(messageType, message), publicKeyToProtobuf(key.publicKey), Date.now()]
  const signature = await sign(key, 'hyperspace-envelope:1', 1, type, payload, author, wallMs, 0, expiresMs)
  return encode('Envelope', { version: 1, type, payload, author, wallMs, expiresMs, signature })
}

/** Returns an EIP-712 signature. Each field is a type and a name, such as `address wallet`. */
export async function signTyped(wallet, domain, typeName, fields, value) {
  const types = { [typeName]: fields.map(field => field.split(' ')).map(([type, name]) => ({ type, name })) }
  return getBytes(await wallet.signTypedData({ ...domain, version: '1' }, types, value))
}

export async function createBinding(key, peerId, wallet) {
  const [peerPublicKey, walletAddress, issuedMs] = [publicKeyToProtobuf(key.publicKey), getBytes(wallet.address), Date.now()]
  const peerSignature = await sign(key, 'hyperspace-identity-binding:1', peerPublicKey, walletAddress, issuedMs)
  const fields = ['string peerId', 'address wallet', 'uint64 issuedMs']
  const walletSignature = await signTyped(wallet, { name: 'Hyperspace Identity' }, 'IdentityBinding', fields, { peerId, wallet: wallet.address, issuedMs })
  return { peerPublicKey, walletAddress, issuedMs, peerSignature, walletSignature }
}

/** Serves RPCs. A handler receives `{ request, caller, send }`, may send early frames, and returns the last frame. */
export function serve(node, handlers, onError) {
  async function respond(stream, { remotePeer }) {
    const frames = lpStream(stream)
    // A write fails if the caller has canceled.
    const write = response => frames.write(encode('Response', response)).catch(() => {})
    const { method, payload } = decode('Request', (await frames.read()).subarray())
    const [requestType, responseType] = methodTypes[method] ?? []
    const send = message => write({ payload: encode(responseType, message) })
    try {
      const last = await handlers[method]?.({ request: decode(requestType, payload), caller: `${remotePeer}`, send })
      if (last) await send(last)
      await write(handlers[method] ? { end: {} } : { error: { status: unimplemented } })
    } catch (error) {
      onError(error)
    }
    await stream.close()
  }
  return node.handle(rpcProtocol, (stream, connection) => respond(stream, connection).catch(error => stream.abort(error)), { maxInboundStreams: 1000 })
}

/** Calls an RPC, and returns all frames of its response. */
export async function call(node, address, method, request) {
  const [requestType, responseType] = methodTypes[method] ?? []
  const options = { signal: AbortSignal.timeout(callTimeoutMs) }
  const stream = await node.dialProtocol(address, rpcProtocol, options)
  const frames = lpStream(stream)
  try {
    await frames.write(encode('Request', { version: 1, method, payload: encode(requestType, request) }), options)
    for (const responses = []; ; ) {
      const { payload, error, end } = decode('Response', (await frames.read(options)).subarray())
      if (error) throw new Error(`${method} failed: ${error.message}`)
      if (end) return responses
      responses.push(decode(responseType, payload))
    }
  } finally {
    await stream.close()
  }
}
