// Measures the CPU time of Mem0's open-source library for the workload of `bench fleet`, with inference off.
// The embedder only hashes words, so no model's time is included.
import { readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { crc32 } from 'node:zlib'

const DIMENSIONS = 384
const folder = dirname(process.argv[2])
const { lessons, runs } = JSON.parse(readFileSync(process.argv[2], 'utf8'))
process.env.MEM0_TELEMETRY = 'false'
process.env.MEM0_DIR = folder
const { Memory } = await import('mem0ai/oss')

function embed(text) {
  const vector = new Array(DIMENSIONS).fill(0)
  for (const word of text.toLowerCase().split(/\W+/)) vector[crc32(word) % DIMENSIONS]++
  return vector
}

async function measure(work) {
  const before = process.cpuUsage()
  await work()
  const { user, system } = process.cpuUsage(before)
  return (user + system) / 1000
}

const memory = new Memory({
  embedder: { provider: 'langchain', config: { model: { embedQuery: async (text) => embed(text), embedDocuments: async (texts) => texts.map(embed) } } },
  vectorStore: { provider: 'memory', config: { collectionName: 'fleet', dimension: DIMENSIONS, dbPath: join(folder, 'vectors.db') } },
  llm: { provider: 'openai', config: { apiKey: 'unused', baseURL: 'http://127.0.0.1:9' } },
  historyDbPath: join(folder, 'history.db')
})
for (const lesson of lessons) await memory.add(lesson, { agentId: 'lessons', infer: false })

let searchMs = 0
let storeMs = 0
for (const { task, run } of runs) {
  searchMs += await measure(async () => {
    const { results } = await memory.search(task, { topK: 25, filters: { agent_id: 'lessons' } })
    if (results.length === 0) throw new Error('Mem0 returned no lessons.')
  })
  storeMs += await measure(async () => {
    const { results } = await memory.add(JSON.stringify({ task, run }), { agentId: 'runs', infer: false })
    await memory.update(results[0].id, { metadata: { reward: 1 } })
  })
}
console.log(JSON.stringify({ searchMs: searchMs / runs.length, storeMs: storeMs / runs.length }))
