import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { HyperspaceError } from './errors.js'
import { Hyperspace } from './hyperspace.js'

const maxLogLength = 20_000
const stopTimeoutMs = 60_000

/** A peer for a test. It is a child process with a temporary data directory, joins no network, and ends with the test's process. */
export interface TestPeer extends AsyncDisposable {
  /** The peer's data directory. Pass it to the code under test as `data` or HYPERSPACE_DATA. */
  readonly data: string
  /** A client with the owner's rights. */
  readonly client: Hyperspace
  /** The end of the peer's log. */
  readonly log: string
  /** Closes the client, stops the peer, and deletes its data. */
  close(): Promise<void>
}

/** Options for `startTestPeer`. */
export interface TestPeerOptions {
  /** Further options of `hyperspace start`. */
  args?: readonly string[]
  /** The executable. Default: HYPERSPACE_PROGRAM, or `hyperspace` on the PATH. */
  command?: string
}

/** Starts a peer, and resolves when it is ready. Throws NO_PEER if the program is missing or fails to start. */
export async function startTestPeer({ args = [], command = process.env.HYPERSPACE_PROGRAM || 'hyperspace' }: TestPeerOptions = {}): Promise<TestPeer> {
  const data = await mkdtemp(join(tmpdir(), 'hyperspace-test-'))
  // The developer's settings could name a production database or circle.
  const inherited = Object.fromEntries(Object.entries(process.env).filter(([name]) => !name.startsWith('HYPERSPACE_')))
  const env = { ...inherited, HYPERSPACE_NETWORK: 'off', HYPERSPACE_API_PORT: '0', HYPERSPACE_LISTEN: '/ip4/127.0.0.1/tcp/0' }
  const child = spawn(command, ['start', '--json', '--stop-with-stdin', '--data', data, ...args], { env })
  let log = ''
  child.stderr.on('data', text => (log = (log + text).slice(-maxLogLength)))
  const exited = once(child, 'close').catch(error => (log = `${error.message}. Install the program, or set HYPERSPACE_PROGRAM to its path.`))
  const client = new Hyperspace({ data })
  const close = async () => {
    try {
      await client.close()
    } finally {
      const timer = setTimeout(() => child.kill('SIGKILL'), stopTimeoutMs)
      child.stdin.destroy()
      await exited
      clearTimeout(timer)
      await rm(data, { recursive: true, force: true })
    }
  }
  const [status] = await Promise.race([once(createInterface({ input: child.stdout }), 'line'), exited.then(() => [''])])
  if (!status.startsWith('{') || JSON.parse(status).event !== 'ready') {
    await close()
    throw new HyperspaceError('NO_PEER', `The test peer failed to start: ${status} ${log}`)
  }
  return {
    data,
    client,
    get log() {
      return log
    },
    close,
    [Symbol.asyncDispose]: close,
  }
}
