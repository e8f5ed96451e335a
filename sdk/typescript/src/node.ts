// The parts of the SDK that need Node.js. Other runtimes resolve '#node' to web.ts.
export { AsyncLocalStorage } from 'node:async_hooks'
export { createReadStream as readStream } from 'node:fs'
export { writeFile as writeStream } from 'node:fs/promises'
export { inspect } from 'node:util'
export { LocalTransport } from './local.js'
export { folderOf } from './peer.js'
export const hasAsyncContext: boolean = true
