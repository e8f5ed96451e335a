// Answers a question about the Hyperspace docs with three peers. Peer A submits a plan and pays agents on peers B and C to run its steps.
import { execFileSync } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { Hyperspace, type TaskResult } from '@hyperspace/sdk'
import { type Answer, type Page, type Passage, answerOf, bestOf, misquoted } from './reading.js'

const budget = 0.05
const question = process.argv.slice(2).join(' ') || 'What happens to a task when its worker crashes?'
const root = fileURLToPath(new URL('../../../', import.meta.url))
const docs = join(root, 'docs')
const folder = mkdtempSync(join(tmpdir(), 'hyperspace-research-'))
const peers: Hyperspace[] = []

/** Returns the hyperspace command: HYPERSPACE_PROGRAM if set, otherwise a build from this source tree. */
function program(): string[] {
  if (process.env.HYPERSPACE_PROGRAM) return [process.env.HYPERSPACE_PROGRAM]
  console.log('Building hyperspace. The first build takes a minute or two.')
  execFileSync('dotnet', ['build', '-v', 'q', join(root, 'Hyperspace.Host')], { stdio: ['ignore', 'ignore', 'inherit'] })
  return ['dotnet', join(root, 'Hyperspace.Host/bin/Debug/net10.0/hyperspace.dll')]
}

async function start(name: string, command: string[], ...options: string[]) {
  const autostart = ['--name', name, '--api-port', '0', '--listen', '/ip4/127.0.0.1/tcp/0', '--local-tools', 'none', ...options]
  const peer = new Hyperspace({ data: join(folder, name), command, autostart })
  peers.push(peer)
  return { peer, name, ...(await peer.node.info()) }
}

async function research(): Promise<void> {
  const command = program()
  const b = await start('B', command)
  const bootstrap = ['--bootstrap', b.listen[0]]
  const [a, c] = await Promise.all([start('A', command, ...bootstrap), start('C', command, ...bootstrap)])
  const nameOf = (toolId: string | null) => [a, b, c].find(peer => toolId?.startsWith(peer.peerId))?.name ?? 'nobody'

  // A circle lets the peers trust each other's workers and give each other credit.
  await a.peer.circle.create({ name: 'research' })
  for (const { peer } of [b, c]) await peer.circle.join({ ticket: (await a.peer.circle.invite({ name: 'research' })).ticket })

  // Peer B charges per search and per page.
  const offer = (tool: string, description: string) =>
    b.peer.tool.register({ name: tool, description, inputSchema: {}, price: 0.001, provider: { type: 'builtin', tool, folder: docs } })
  const search = await offer('docs-search', 'Searches the Hyperspace docs.')
  const read = await offer('docs-read', 'Returns a section of the Hyperspace docs.')

  // The reading agent pays for the pages from the task's earnings.
  const bought: string[] = []
  const readPages = async ({ data, sessionId }: { data: unknown; sessionId: string }) => {
    const pages: Page[] = []
    for (const { file, heading } of bestOf(data as Passage[])) {
      const { content, step } = await c.peer.tool.invoke({ toolId: read.toolId, params: { file, section: heading }, sessionId, maxPrice: 0.001 })
      pages.push({ file, heading, text: content })
      bought.push(`${file}, "${heading}", from ${nameOf(read.toolId)} for ${step?.cost}`)
    }
    return pages
  }
  const write = ({ data }: { data: unknown }) => answerOf(data as { question: string; pages: Page[] })
  await Promise.all([
    c.peer.recursive.serve('read-pages', readPages, { price: 0.005 }),
    c.peer.recursive.serve('write-answer', write, { price: 0.008 }),
    // This worker is cheaper, so it is tried first. Its answer has no sources and fails the plan's output schema.
    b.peer.recursive.serve('write-answer', () => ({ answer: 'It depends.', sources: [] }), { price: 0.002 }),
    b.peer.recursive.serve('check-quotes', ({ data }) => ({ ...(data as Answer), misquoted: misquoted(data as Answer, docs) }), { price: 0.002 }),
  ])

  const ask = async () => {
    for (const [type, count] of [['read-pages', 1], ['write-answer', 2], ['check-quotes', 1]] as const) {
      while ((await a.peer.tool.discover({ capabilities: [`task.${type}`] })).length < count) await delay(100)
    }
    await using session = await a.peer.state.begin({ budget: { max: budget } })
    const steps = [
      { id: 'find', tool: search.toolId, input: { query: { $from: 'input' }, mode: 'any', limit: 10 } },
      { id: 'read', taskType: 'read-pages', input: { $from: 'find.passages' } },
      {
        id: 'write',
        taskType: 'write-answer',
        input: { question: { $from: 'input' }, pages: { $from: 'read' } },
        output: { type: 'object', properties: { sources: { type: 'array', minItems: 1 } }, required: ['answer', 'sources'] },
      },
      {
        id: 'check',
        taskType: 'check-quotes',
        input: { $from: 'write' },
        output: { type: 'object', properties: { misquoted: { type: 'array', maxItems: 0 } }, required: ['misquoted'] },
      },
    ]
    return await a.peer.recursive.run({ task: question, plan: { steps }, sessionId: session.id })
  }
  print(await ask(), nameOf, bought)
}

function print(task: TaskResult, nameOf: (toolId: string | null) => string, bought: string[]): void {
  console.log(`\n${question}`)
  for (const { id, work, worker, attempts, cost, status, error } of task.steps) {
    const price = `${cost} USDC${attempts > 1 ? ` in ${attempts} attempts` : ''}${error ? `: ${error}` : ''}`
    console.log(`├─ ${id.padEnd(6)} ${work.split('/').at(-1)!.padEnd(13)} ${status} by ${nameOf(worker)} for ${price}`)
    if (id === 'read') for (const page of bought) console.log(`│    └─ ${page}`)
  }
  console.log(`└─ ${task.status} for ${task.spent} of ${budget} USDC\n`)
  if (task.status !== 'completed') throw new Error(task.error ?? task.status)
  const { answer, sources } = task.output as Answer
  const sections = new Set(sources.map(({ file, heading }) => `docs/${file}, "${heading}"`))
  console.log(`${answer}\n\nSources: ${[...sections].join('; ')}`)
}

async function close(): Promise<void> {
  await Promise.all(peers.splice(0).map(peer => peer.close()))
  rmSync(folder, { recursive: true, force: true })
}

process.once('SIGINT', () => void close().then(() => process.exit(130)))
try {
  await research()
} finally {
  await close()
}
