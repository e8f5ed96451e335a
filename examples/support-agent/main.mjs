// Runs the agent on two temporary peers of one circle. See README.md.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { createOpenAICompatible } from '@ai-sdk/openai-compatible'
import { Hyperspace } from '@hyperspace/sdk'
import { HyperspaceMiddleware } from '@hyperspace/sdk/ai'
import { work } from './agent.mjs'

const [baseURL, modelName] = process.argv.slice(2)
if (!modelName) {
  console.error('Usage: npm start -- BASE_URL MODEL')
  process.exit(2)
}

const model = createOpenAICompatible({ name: 'server', baseURL, apiKey: process.env.MODEL_API_KEY })(modelName)
const alicesTasks = ['Refund order 1041. The vase arrived in pieces.', 'Refund order 2377, which came two weeks after the party.']
const bobsTasks = ['Refund order 5120. The screen is cracked.', 'Refund order 6408. I waited a month.', 'Refund order 7733, because the lid is bent.']
const folder = mkdtempSync(join(tmpdir(), 'support-agent-'))
const [alice, bob] = ['alice', 'bob'].map(name => {
  const autostart = ['--name', name, '--api-port', '0', '--listen', '/ip4/127.0.0.1/tcp/0', '--local-tools', 'none']
  return new Hyperspace({ data: join(folder, name), command: process.env.HYPERSPACE_PROGRAM, autostart })
})

async function workWithHyperspace(client, tasks) {
  const hyperspace = new HyperspaceMiddleware({ client, maxTokens: 50_000, maxWaitMs: 5000 })
  const failures = await work(hyperspace.wrap(model), tasks)
  await hyperspace.close()
  return failures
}

const readLessons = async peer => (await peer.agent.step({ tools: ['refund'] })).instructions

try {
  await alice.circle.create({ name: 'support' })
  const { ticket } = await alice.circle.invite({ name: 'support' })
  await bob.circle.join({ ticket })

  console.log("Alice's agent:")
  await workWithHyperspace(alice, alicesTasks)
  for (let polls = 0; polls < 600 && (await readLessons(alice)) !== (await readLessons(bob)); polls++) await delay(100)
  console.log(`\n${(await readLessons(bob)) || 'No lesson reached Bob. Check that the model supports tool calls.'}`)

  console.log("\nBob's agent without Hyperspace:")
  const before = await work(model, bobsTasks)
  console.log("\nBob's agent with Hyperspace:")
  const after = await workWithHyperspace(bob, bobsTasks)
  console.log(`\nFailed calls: ${before} without Hyperspace, ${after} with Alice's lessons.`)
} finally {
  await Promise.all([alice.close(), bob.close()])
  rmSync(folder, { recursive: true })
}
