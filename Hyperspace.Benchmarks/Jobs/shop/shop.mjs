// A service for outages.mjs. It sells tasks, and buys tasks that ask a question. It prints one line of JSON for each purchase, and never retries.
import { once } from 'node:events'
import { setTimeout as delay } from 'node:timers/promises'

const [sdk, name, lanes, price] = process.argv.slice(2)
const client = new (await import(sdk)).Hyperspace()
let isOpen = true
once(process.stdin.resume(), 'end').then(() => (isOpen = false))

await client.recursive.serve(name, ({ task }) => delay(1000, task), { price: Number(price), atOnce: 4 })

async function buy(lane) {
  while (isOpen) {
    const [startedAt, answer] = [Date.now(), crypto.randomUUID()]
    const report = result => console.log(JSON.stringify({ lane, startedAt, answer, ...result }))
    try {
      const asked = await client.recursive.run({ task: 'Convert it.', taskType: 'convert', budget: 0.01 })
      const { output, spent, error } = asked.status === 'input-required' ? await client.recursive.answer({ taskId: asked.taskId, input: answer }) : asked
      report({ output, spent, error })
    } catch (error) {
      report({ error: error.message })
      await delay(1000)
    }
  }
}

await Promise.all(Array.from({ length: Number(lanes) }, (_, lane) => buy(lane)))
await client.close()
