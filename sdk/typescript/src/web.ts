// Replaces node.ts in a runtime that has only web APIs. Such a runtime can use only a remote peer.
import { HyperspaceError } from './errors.js'
import type { Transport } from './transport.js'

export const inspect = String

export const folderOf = (): undefined => undefined

export class AsyncLocalStorage {
  constructor() {
    throw new HyperspaceError('OPERATION_DENIED', 'watch() requires Node.js. Call the agent without it, and rate a run that throws with reward: false.')
  }
}

export class LocalTransport implements Transport {
  readonly remedy = 'This runtime can use only a remote peer. Set HYPERSPACE_URL to its https URL, or pass new Hyperspace({ url, token }) as the client.'

  async post(): Promise<never> {
    throw new HyperspaceError('NO_PEER', this.remedy)
  }
}
