// Compares the middleware's delay of a model call with a local tool.invoke, with 1,000 lessons.
// Usage, after `npm run build`: node scripts/benchmark.mjs [path of hyperspace]
import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Hyperspace } from '@hyperspace/sdk'
import { HyperspaceMiddleware } from '@hyperspace/sdk/ai'

const warmUpRounds = 300
const rounds = 500
const data = mkdtempSync(join(tmpdir(), 'hyperspace-benchmark-'))
const client = new Hyperspace({ data, command: process.argv[2], autostart: ['--api-port', '0', '--listen', '/ip4/127.0.0.1/tcp/0', '--local-tools', 'none'] })
const tools = Array.from({ length: 20 }, (_, i) => ({ type: 'function', name: `tool_${i}`, inputSchema: {} }))
const samples = new Map()

async function measure(name, work) {
  const start = performance.now()
  await work()
  const duration = performance.now() - start
  samples.set(name, [...(samples.get(name) ?? []), duration])
}

// A model that takes no time. It calls one tool, then answers.
const instantModel = {
  specificationVersion: 'v4',
  modelId: 'instant',
  async doGenerate({ prompt }) {
    assert.match(prompt[0].content, /^Lessons/)
    const part = prompt.length > 2 ? { type: 'text', text: 'Done.' } : { type: 'tool-call', toolCallId: '1', toolName: 'tool_0', input: '{}' }
    return { content: [part], usage: { inputTokens: { total: 100 }, outputTokens: { total: 10 } } }
  },
}

async function run(name, hyperspace, round) {
  const model = hyperspace.wrap(instantModel)
  const call = { toolCallId: '1', toolName: 'tool_0' }
  const prompt = [{ role: 'user', content: [{ type: 'text', text: `Refund order ${round}.` }] }]
  await measure(`${name}: first call, with lessons`, () => model.doGenerate({ prompt, tools }))
  prompt.push({ role: 'assistant', content: [{ type: 'tool-call', ...call, input: {} }] })
  prompt.push({ role: 'tool', content: [{ type: 'tool-result', ...call, output: { type: 'text', value: 'ok' } }] })
  await measure(`${name}: later call`, () => model.doGenerate({ prompt, tools }))
  await measure(`${name}: recording, in the background`, () => hyperspace.flush())
}

try {
  await client.circle.create({ name: 'team' })
  for (let i = 0; i < 1000; i++) {
    const text = `Pass field_${i} to tool_${i % 100} in format F${i * 7}, or the call fails with error E${i}.`
    await client.lessons.add({ text, tools: [`tool_${i % 100}`], taskType: `type-${i % 10}` })
  }
  assert.equal((await client.lessons.list()).total, 1000)
  const echo = await client.tool.offer(() => 'ok', { name: 'echo', description: 'Returns ok.', inputSchema: { type: 'object' } })
  const plain = new HyperspaceMiddleware({ client, maxWaitMs: 10_000 })
  const limited = new HyperspaceMiddleware({ client, maxWaitMs: 10_000, budget: 100, price: { input: 1, output: 1 } })
  for (let round = 0; round < warmUpRounds + rounds; round++) {
    await measure('tool.invoke', () => client.tool.call(echo.id, { round }))
    await run('no budget', plain, round)
    await run('budget', limited, round)
  }
  const median = name => samples.get(name).slice(warmUpRounds).sort((a, b) => a - b)[rounds / 2]
  for (const name of samples.keys()) console.log(`${name.padEnd(42)} ${median(name).toFixed(2)} ms  ${(median(name) / median('tool.invoke')).toFixed(2)}x`)
} finally {
  await client.close()
  rmSync(data, { recursive: true })
}
