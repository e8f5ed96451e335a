// Replaces node.ts in a runtime that has only web APIs. Such a runtime can use only a remote peer.
import { HyperspaceError } from './errors.js'
import type { Transport } from './transport.js'

export const inspect = String

export const hasAsyncContext = false

export const folderOf = (): undefined => undefined

export const watchInterrupts = (): undefined => undefined

export const postBlocking = (): boolean => false

export function readStream(): never {
  throw new HyperspaceError('OPERATION_DENIED', 'A path requires Node.js. Use bytes or a stream.')
}

export const writeStream = readStream

export const sizeOf = readStream

export class AsyncLocalStorage {
  constructor() {
    const remedy = 'Rate a run that throws with reward: false, and limit other models with a token of the gateway.'
    throw new HyperspaceError('OPERATION_DENIED', `watch() requires Node.js, and so does wrap() for LangChain. ${remedy}`)
  }
}

export class LocalTransport implements Transport {
  readonly remedy = 'This runtime can use only a remote peer. Set HYPERSPACE_URL to its https URL, or pass new Hyperspace({ url, token }) as the client.'

  async send(): Promise<never> {
    throw new HyperspaceError('NO_PEER', this.remedy)
  }
}
