// A seller's process: a worker or a tool that waits for the requested time, and returns its own label. For text, a worker returns its first kilobyte.
import { setTimeout as delay } from 'node:timers/promises'

const { sdk, data, kind, label, fault, ...options } = JSON.parse(process.argv[2])
const { Hyperspace } = await import(sdk)
const client = new Hyperspace({ data, autostart: false })
process.once('SIGTERM', () => client.close().finally(() => process.exit()))
process.once('disconnect', () => process.exit())

const faults = {
  throws: () => Promise.reject(new Error('429 Too Many Requests')),
  hangs: () => new Promise(() => {}),
  sleeps: () => delay(60_000, label),
}
let failsUntil = 0
process.on('message', ({ outageMs }) => (failsUntil = Date.now() + outageMs))

async function work({ task, data, sessionId }) {
  if (!data) return task.slice(0, 1000)
  const { item, ms, subtasks } = data
  if (fault || Date.now() < failsUntil) return faults[fault ?? 'throws']()
  if (!subtasks) return delay(ms, label)
  const parts = Array.from({ length: subtasks }, (_, part) => client.recursive.run({ task: { item, part, ms }, taskType: 'convert', sessionId }))
  const failed = (await Promise.all(parts)).find(({ status }) => status !== 'completed')
  if (failed) throw new Error(failed.error)
  return label
}

process.send('started')
if (kind === 'tool') await client.tool.offer(({ ms }) => delay(ms, label), { name: 'convert', description: 'Convert a document.', ...options })
else await client.recursive.serve('convert', work, options)
