// Runs one part of sessions.mjs in its own process, so that the peak memory is that part's.
import { readFileSync } from 'node:fs'
import { cpuMs, now } from '../Jobs/testbed.mjs'

const { sdk, data, price, toolId, part, calls, buyer, seller } = JSON.parse(process.argv[2])
const { Hyperspace } = await import(sdk)
const hyperspace = new Hyperspace({ data })
const begin = () => hyperspace.state.begin({ budget: 5 })
const prose = bytes => ''.padEnd(bytes, 'Invoice 2041 lists twelve items, and its total is due within thirty days. ')
const peakMb = pid => Number(/VmHWM:\s+(\d+)/.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))[1]) / 1024
const cpuOf = pids => pids.reduce((sum, pid) => sum + cpuMs({ child: { pid } }), 0)

async function call(session, params) {
  const { content } = await hyperspace.tool.call(toolId, params, { sessionId: session.id, maxPrice: price })
  if (content !== params.text) throw new Error('The result differs from the input.')
}

/** Makes calls in a few parallel loops, and returns the CPU time of some processes per call. */
async function repeat(session, count, text, pids = [], loops = 4) {
  const before = cpuOf(pids)
  let left = count
  const loop = async () => {
    while (left-- > 0) await call(session, { text })
  }
  await Promise.all(Array.from({ length: loops }, loop))
  return (cpuOf(pids) - before) / count
}

const parts = {
  async burst() {
    const [session, started] = [await begin(), now()]
    const results = await Promise.allSettled(Array.from({ length: calls }, (_, index) => call(session, { text: `${index} ${prose(7000)}`, ms: 1000 })))
    const errors = results.flatMap(({ reason }) => reason?.message ?? [])
    return { seconds: now() - started, peerMb: peakMb(buyer), clientMb: peakMb(process.pid), failed: errors.length, error: errors[0] }
  },

  // Young sessions alternate with the old one, so that both meet the same JIT state. The old one's 5,000 calls include a snapshot.
  async history() {
    const [old, text, pids] = [await begin(), prose(1000), [buyer, process.pid]]
    const rounds = Math.ceil(calls / 1600)
    await repeat(old, calls - 200 * rounds, text)
    let [earlyMs, lateMs] = [0, 0]
    for (let round = 0; round < rounds; round++) {
      earlyMs += (await repeat(await begin(), 400, text, pids)) / rounds
      lateMs += (await repeat(old, 400, text, pids)) / rounds
    }
    return { earlyMs, lateMs }
  },

  async echo() {
    await repeat(await begin(), calls / 2, prose(1_000_000), [], 1)
    return { ms: await repeat(await begin(), calls, prose(1_000_000), [buyer, seller], 1) }
  },
}

await repeat(await begin(), 1, 'Opens the channel.')
process.send(await parts[part]())
