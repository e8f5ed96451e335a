import { createHash } from 'node:crypto'
import { mkdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import type { Params, Peer } from './peer.mts'

/** The IDs of stored items that the reads ask for. The lesson and the first session are among the oldest items. */
export type Samples = Record<'member' | 'lesson' | 'commonLesson' | 'run' | 'note' | 'session' | 'task' | 'tool' | 'channel' | 'account', string>

export const circle = 'team'
export const commonType = 'invoices'
export const skill = 'invoice-coding'

/** The task type of a few old tasks and runs, which a scan from the newest item finds last. */
export const rareType = 'refunds'

const taskTypes = [commonType, 'support', 'migration', 'research']
const rareCount = 20
const batches = 10
const concurrency = 16
const price = 0.00001
const inputSchema = { type: 'object' }

const hash = (seed: string, bytes: number): Buffer => createHash('shake256', { outputLength: bytes }).update(seed).digest()

/** Returns a sentence of invented words, which depends only on the seed. */
export function createText(seed: string, words: number): string {
  const syllables = [...hash(seed, 2 * words)].map((byte, i) => 'bdfgklmnprstvz'[byte % 14] + 'aeiou'[byte % 5] + (i % 2 ? 'n ' : ''))
  return `${syllables.join('').trim()}.`
}

async function repeat<T>(count: number, write: (index: number) => Promise<T>): Promise<T[]> {
  const results: T[] = []
  let next = 0
  async function work(): Promise<void> {
    for (let index = next++; index < count; index = next++) results[index] = await write(index)
  }

  await Promise.all(Array.from({ length: concurrency }, work))
  return results
}

const beginSession = async (peer: Peer, agentId: string): Promise<string> => (await peer.call<{ id: string }>('state.begin', { budget: 1, agentId })).id

const addLesson = (peer: Peer, taskType: string, seed: string): Promise<{ id: string }> =>
  peer.call('lessons.add', { taskType, text: `Check ${createText(seed, 14)}`, audience: circle })

/** Records a run: every second one through the middleware, and the others as examples for the circle. A reviewer rates every tenth run. */
async function addRun(peer: Peer, index: number, taskType: string, lessons: string[]): Promise<string> {
  const text = (part: string, words: number): string => createText(`${part} ${taskType} ${index}`, words)
  let runId = hash(`${taskType} ${index}`, 16).toString('hex')
  if (index % 2 === 0) {
    const calls = [{ name: 'lookup', input: text('call', 10), output: text('result', 20) }]
    await peer.call('agent.step', {
      taskType,
      model: 'm',
      task: text('task', 12),
      run: { id: runId, calls, answer: text('answer', 25), exposure: { lessons } },
    })
  } else {
    const steps = [{ name: 'lookup', thought: text('thought', 20), input: text('call', 10) }]
    const run = { taskType, input: text('task', 12), steps, output: text('answer', 25), reward: 1, audience: circle }
    runId = (await peer.call<{ trajectoryId: string }>('selfImproving.recordTrajectory', run)).trajectoryId
  }

  if (index % 10 === 0) {
    const rating = index % 50 === 0 ? { reward: 0, correction: text('correction', 10) } : { reward: 1 }
    await peer.call('learning.feedback', { runId, by: 'reviewer', ...rating })
  }

  return runId
}

async function addLearning(peer: Peer, member: Peer, size: number): Promise<Pick<Samples, 'lesson' | 'commonLesson' | 'run' | 'note'>> {
  const { id: lesson } = await addLesson(peer, rareType, 'rare')
  const lessons = await repeat(200 * size, i => addLesson(i % 10 === 9 ? member : peer, taskTypes[i % 4], `lesson ${i}`))
  const [run] = await repeat(2 * rareCount, i => addRun(peer, i, rareType, [lesson]))
  const getType = (index: number): number => Math.floor(index / 100) % taskTypes.length
  await repeat(2000 * size, i => addRun(i % 10 === 9 ? member : peer, i, taskTypes[getType(i)], [lessons[getType(i)].id]))
  const store = (i: number): Promise<{ id: string }> =>
    (i % 10 === 9 ? member : peer).call('memory.store', { content: createText(`note ${i}`, 40), audience: circle, tags: [taskTypes[i % 4]] })
  const [note] = await repeat(1000 * size, store)
  return { lesson, commonLesson: lessons[0].id, run, note: note.id }
}

/** Runs the rare tasks, and then ten batches. One task in a hundred fails. */
async function addTasks(peer: Peer, size: number): Promise<Pick<Samples, 'session' | 'task'>> {
  peer.handlers.set('recursive.task', ({ taskId, task }) =>
    String(task).startsWith('Unreadable')
      ? peer.call('recursive.fail', { taskId, error: 'The row is unreadable.', rejected: true })
      : peer.call('recursive.complete', { taskId, output: createText(String(task), 10) }),
  )
  for (const taskType of [rareType, ...taskTypes]) await peer.call('recursive.serve', { taskType, atOnce: concurrency, audience: 'private' })
  async function runBatch(taskType: string, name: string, count: number): Promise<Pick<Samples, 'session' | 'task'>> {
    const sessionId = await beginSession(peer, name)
    const getTask = (i: number): string => `${i % 100 === 99 ? 'Unreadable' : 'Row'} ${createText(`${name} ${i}`, 12)}`
    const [{ taskId }] = await repeat(count, i => peer.call<{ taskId: string }>('recursive.run', { task: getTask(i), taskType, sessionId, budget: 0.001 }))
    await peer.call('state.end', { sessionId, from: -1 })
    return { session: sessionId, task: taskId }
  }

  await runBatch(rareType, 'rare', rareCount)
  const first = await runBatch(commonType, 'batch 0', 200 * size)
  for (let index = 1; index < batches; index++) await runBatch(taskTypes[index % 4], `batch ${index}`, 200 * size)
  return first
}

/** Makes paid calls, in sessions of two. */
async function trade(buyer: Peer, seller: Peer, size: number): Promise<string> {
  seller.handlers.set('tool.request', ({ callId, params }) => seller.call('tool.respond', { callId, output: params }))
  const offer = { name: 'lookup', description: 'Looks up a supplier.', inputSchema, price, atOnce: concurrency, audience: circle }
  const { toolId } = await seller.call<{ toolId: string }>('tool.serve', offer)
  await repeat(100 * size, async index => {
    const sessionId = await beginSession(buyer, `buyer ${index}`)
    for (let call = 0; call < 2; call++) await buyer.call('tool.invoke', { toolId, sessionId, maxPrice: price, params: { index, call } })
    await buyer.call('state.end', { sessionId, from: -1 })
  })
  return toolId
}

async function addOffers(peer: Peer, size: number): Promise<void> {
  const path = join(dirname(peer.data), skill)
  mkdirSync(path, { recursive: true })
  writeFileSync(join(path, 'SKILL.md'), `---\nname: ${skill}\ndescription: Codes invoices to accounts.\n---\nUse the supplier's usual account.\n`)
  const provider = { type: 'builtin', tool: 'docs-search', folder: path }
  const register = (i: number): Promise<Params> =>
    peer.call('tool.register', { name: `tool-${i}`, description: createText(`tool ${i}`, 15), inputSchema, provider, audience: circle })
  await repeat(50 * size, register)
  await repeat(10 * size, i => peer.call('token.create', { name: `token-${i}`, scope: 'agent' }))
  await peer.call('skills.add', { path, audience: circle })
}

/** Fills a peer, with a member of its circle. A peer of size 1 has 2,000 runs, 2,000 tasks, 400 payments, 1,000 notes, 200 lessons and 50 tools. */
export async function fill(peer: Peer, member: Peer, size: number): Promise<Samples> {
  await peer.call('circle.create', { name: circle })
  await member.call('circle.join', { ticket: (await peer.call('circle.invite', { name: circle })).ticket })
  const { peerId } = await member.call<{ peerId: string }>('node.info')
  await addOffers(peer, size)
  const tool = await trade(member, peer, size)
  await trade(peer, member, size)
  const tasks = await addTasks(peer, size)
  const learning = await addLearning(peer, member, size)
  const { channelId } = await peer.call<{ channelId: string }>('micropayments.channel.open', { payee: peerId, budget: 0.01 })
  const { balances } = await peer.call<{ balances: { account: string }[] }>('ledger.balances')
  await peer.waitUntilIdle()
  return { ...tasks, ...learning, tool, member: peerId, channel: channelId, account: balances.find(({ account }) => account.includes(peerId))!.account }
}
