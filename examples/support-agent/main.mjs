// Routes messages with an agent that learns from a reviewer's feedback, on a temporary peer. See README.md.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createOpenAICompatible } from '@ai-sdk/openai-compatible'
import { Hyperspace } from '@hyperspace/sdk'
import { HyperspaceMiddleware } from '@hyperspace/sdk/ai'
import { generateText } from 'ai'
import { getMessage, queues } from './messages.mjs'

const [baseURL, modelName, rounds = 8] = process.argv.slice(2)
if (!modelName) {
  console.error('Usage: npm start -- BASE_URL MODEL [ROUNDS]')
  process.exit(2)
}

const roundSize = 40
const taskType = 'triage'
const data = mkdtempSync(join(tmpdir(), 'support-agent-'))
const autostart = ['--api-port', '0', '--listen', '/ip4/127.0.0.1/tcp/0', '--local-tools', 'none']
const client = new Hyperspace({ data, command: process.env.HYPERSPACE_PROGRAM, autostart })
const hyperspace = new HyperspaceMiddleware({ client, taskType, maxWaitMs: 5000 })
const model = hyperspace.wrap(createOpenAICompatible({ name: 'server', baseURL, apiKey: process.env.MODEL_API_KEY })(modelName))
const instructions = `You route the messages of a bicycle shop's customers. Answer with only one of these queues: ${queues.join(', ')}.`

/** Routes and rates one message, and returns whether the agent was right. */
async function route(number) {
  const { text, queue } = getMessage(number)
  const result = await generateText({ model, instructions, prompt: text, providerOptions: { hyperspace: { user: `customer-${number}` } } })
  const isRight = result.text.toLowerCase().match(new RegExp(queues.join('|'), 'g'))?.at(-1) === queue
  await hyperspace.feedback(result, { by: 'reviewer', reward: isRight, correction: isRight ? undefined : `Use ${queue}.` })
  return isRight
}

try {
  await client.node.health()
  for (let round = 0; round < rounds; round++) {
    let right = 0
    for (let i = 0; i < roundSize; i++) right += await route(round * roundSize + i)
    await hyperspace.flush()
    console.log(`Round ${round + 1}: ${String(Math.round((100 * right) / roundSize)).padStart(3)} % right  ${'#'.repeat(right)}`)
  }
  console.log(`\n${(await client.agent.step({ taskType, tools: [], lessons: true })).instructions || 'The playbook has no active lesson.'}`)
  for (const { summary } of (await client.playbook.status({ taskType })).playbooks) console.log(`\n${summary}`)
} finally {
  await hyperspace.close()
  await client.close()
  rmSync(data, { recursive: true })
}
