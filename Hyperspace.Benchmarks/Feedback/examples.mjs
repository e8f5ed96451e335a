// Records STATE-Bench's conversations as accepted runs, and counts those that a teammate can use. See "Examples at a teammate" in docs/reference/benchmarks.md.
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { Circle } from './peers.mjs'

const [folder, program = 'hyperspace'] = process.argv.slice(2)
if (!folder) {
  console.error('Usage: node examples.mjs FOLDER [EXECUTABLE]. FOLDER is datasets/train_task_trajectories of microsoft/STATE-Bench.')
  process.exit(2)
}

const deliveryTimeoutMs = 60_000
const circle = new Circle()
try {
  await circle.start(program, 2)
  const [author, teammate] = circle.clients
  for (const domain of readdirSync(folder)) {
    const counts = { recorded: 0, explained: 0, author: 0, teammate: 0 }
    for (const file of readdirSync(join(folder, domain))) {
      const run = toRun(domain, JSON.parse(readFileSync(join(folder, domain, file), 'utf8')).conversation)
      const { trajectoryId, exclusion } = await author.selfImproving.recordTrajectory(run)
      await waitForCopy(teammate, trajectoryId)
      counts.recorded++
      counts.explained += exclusion ? 1 : 0
      counts.author += await countExample(author, run, trajectoryId)
      counts.teammate += await countExample(teammate, run, trajectoryId)
    }
    console.log(domain.padEnd(20), JSON.stringify(counts))
  }
} finally {
  await circle.stop()
}

/** The task is the customer's first message. The other messages are the thoughts of later steps, and the agent's last one is the answer. */
function toRun(taskType, conversation) {
  const [first, ...rest] = conversation.filter(message => message.role !== 'system')
  const last = rest.findLast(message => message.role === 'assistant')
  const steps = rest.slice(0, rest.indexOf(last) + 1).flatMap(message => [
    ...(message.tool_calls ?? []).map(call => ({ name: call.name, input: call.arguments, output: call.result })),
    ...(message === last ? [] : [{ kind: 'message', name: message.role, thought: message.content }]),
  ])
  return { taskType, input: first.content, steps, output: last.content, reward: 1, reflect: false }
}

async function waitForCopy(client, id) {
  for (const end = Date.now() + deliveryTimeoutMs; Date.now() < end; await delay(20)) {
    if ((await client.runs.list({ id })).length > 0) return
  }
  throw new Error(`Run ${id} did not reach the teammate within ${deliveryTimeoutMs} ms.`)
}

/** Returns 1 if the run is an example for its own task, with an answer and all of its calls' arguments. Values may be masked. */
async function countExample(client, { taskType, input, steps }, id) {
  const example = (await client.learning.context({ taskType, input })).exemplars.find(run => run.runId === id)
  const hasCalls = example?.steps.every((step, index) => Object.keys(step.input ?? {}).length === Object.keys(steps[index].input ?? {}).length)
  return hasCalls && example.output && !example.output.startsWith('<result of') ? 1 : 0
}
