// "Schemas": the protobuf messages, as plain objects with camelCase fields.
import { createHash } from 'node:crypto'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import protobuf from 'protobufjs'

export const folder = process.env.HYPERSPACE_SCHEMAS ?? fileURLToPath(new URL('../../Hyperspace.Contracts/Wire', import.meta.url))
const files = ['rpc', 'envelope', 'index', 'capabilities', 'invocation', 'channels', 'reputation', 'trajectories', 'lesson']
const root = protobuf.loadSync(files.map(file => join(folder, `${file}.proto`)))

export const encode = (type, value) => root.lookupType(type).encode(value).finish()

/** A number holds every amount and time. Pass BigInt for messages that use all 64 bits. */
export function decode (type, bytes, longs = Number) {
  const schema = root.lookupType(type)
  return schema.toObject(schema.decode(bytes), { defaults: true, oneofs: true, longs })
}

export const sha256 = data => createHash('sha256').update(data).digest()
export const hex = bytes => Buffer.from(bytes).toString('hex')
export const same = (a, b) => Buffer.compare(a, b) === 0

export function check (condition, message) {
  if (!condition) throw new Error(message)
}

/** Returns undefined if the function throws. For input that a receiver drops. */
export function attempt (action) {
  try { return action() } catch { return undefined }
}
