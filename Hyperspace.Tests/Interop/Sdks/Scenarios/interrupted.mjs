// Waits for 20 tasks of a type. The modes are:
// - plain, session, keys: the tasks have nothing, a session or their own idempotency keys.
// - handler: the script handles SIGINT, and continues.
// - exit: its handler exits with code 7.
// - signal-exit: its handler raises the signal again if no other handler exists, as the package of that name does.
import { Hyperspace } from '@hyperspace/sdk'

const [mode, taskType] = process.argv.slice(2)
const raiseAgain = () => {
  if (process.listenerCount('SIGINT') > 1) return
  process.off('SIGINT', raiseAgain)
  process.kill(process.pid, 'SIGINT')
}
if (mode === 'signal-exit') process.on('SIGINT', raiseAgain)
if (mode === 'exit') process.once('SIGINT', () => process.exit(7))
if (mode === 'handler') process.on('SIGINT', () => console.log('handled'))

const client = new Hyperspace()
const sessionId = mode === 'session' ? (await client.state.begin({ budget: 1 })).id : undefined
const keys = Array.from({ length: 20 }, (_, item) => (mode === 'keys' ? `${taskType} ${item}` : undefined))
await Promise.all(keys.map(idempotencyKey => client.recursive.run({ task: 'x', taskType, sessionId, idempotencyKey })))
