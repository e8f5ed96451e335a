// The parts of the SDK that need Node.js. Other runtimes resolve '#node' to web.ts.
import { randomUUID } from 'node:crypto'
import { createReadStream } from 'node:fs'
import { lstat, rename, rm, stat, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'

export { AsyncLocalStorage } from 'node:async_hooks'
export { inspect } from 'node:util'
export { postBlocking } from './blocking.js'
export { watchInterrupts } from './interrupts.js'
export { LocalTransport } from './local.js'
export { folderOf } from './peer.js'
export const hasAsyncContext: boolean = true

export const readStream = (path: string): AsyncIterable<Uint8Array> => createReadStream(path, { highWaterMark: 1 << 20 })

export const sizeOf = async (path: string): Promise<number> => (await stat(path)).size

/** Writes a file, so that a failure leaves the earlier one. A link, a pipe or a device is written in place. */
export async function writeStream(path: string, pieces: AsyncIterable<Uint8Array>): Promise<void> {
  const earlier = await lstat(path).catch(() => undefined)
  if (earlier && !earlier.isFile()) return writeFile(path, pieces)
  const partial = join(dirname(path), `.${randomUUID()}.partial`)
  try {
    await writeFile(partial, pieces, { mode: earlier?.mode })
    await rename(partial, path)
  } finally {
    await rm(partial, { force: true })
  }
}
