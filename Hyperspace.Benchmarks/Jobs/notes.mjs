// The cost of making an import searchable by meaning in a circle. Counting the embeddings of a restart needs Python.
import { execFile } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { promisify } from 'node:util'
import { Testbed, cpuMs, kill, now } from './testbed.mjs'

const indexSeconds = 1200
const throttledSeconds = 66
const run = promisify(execFile)
const sqlite = 'import sqlite3, sys; file = sqlite3.connect(sys.argv[1]); print([file.execute(sql).fetchone() for sql in sys.argv[2:]][-1][0]); file.commit()'
const queryVectors = async ({ data }, ...statements) => Number((await run('python3', ['-c', sqlite, join(data, 'vectors.db'), ...statements])).stdout)

function readData(folder, name) {
  const read = set => readFileSync(join(folder, set, `${name}.jsonl`), 'utf8').trim().split('\n')
  return ['errors', 'project'].flatMap(read).map(line => JSON.parse(line))
}

// A few passages are not English enough for the model, and are never indexed.
async function untilIndexed({ api, name }, count) {
  let before
  for (const end = now() + indexSeconds; now() < end; await delay(2000)) {
    const { searchable, indexed } = await api.memory.status()
    if (searchable === count && indexed >= 0.98 * count && indexed === before) return
    before = indexed
  }
  throw new Error(`Timed out waiting for ${name} to index the notes.`)
}

/** Returns the CPU seconds that a peer uses from its first search until all notes are indexed. */
async function measureIndexing(peer, count, start) {
  const before = cpuMs(peer)
  await peer.api.memory.recall({ query: 'anything' })
  await start()
  await untilIndexed(peer, count)
  return (cpuMs(peer) - before) / 1000
}

/** Returns the percentages of the queries with a relevant note first, and among the first ten. */
async function measureRecall({ api }, queries) {
  const ranks = []
  for (const { prompt, error, relevant } of queries) {
    const notes = await api.memory.recall({ query: prompt ?? error.slice(0, 2000) })
    ranks.push(notes.findIndex(({ key }) => relevant.includes(key)))
  }
  return [1, 10].map(limit => (100 * ranks.filter(rank => rank >= 0 && rank < limit).length) / ranks.length)
}

/** Restarts a peer, which gets 1 % of a core once it responds, and returns the number of embeddings that it stores again. */
async function countAfterSlowRestart(bed, peer, count) {
  await kill(peer.child, 'SIGTERM')
  await queryVectors(peer, 'CREATE TABLE added (key)', 'CREATE TRIGGER counting AFTER INSERT ON vectors BEGIN INSERT INTO added VALUES (new.key); END', 'SELECT 0')
  await bed.startProcess(peer)
  for (const end = now() + throttledSeconds; now() < end; await delay(5)) {
    peer.child.kill('SIGSTOP')
    await delay(995)
    peer.child.kill('SIGCONT')
  }
  await untilIndexed(peer, count)
  await kill(peer.child, 'SIGTERM')
  return queryVectors(peer, "SELECT count(*) FROM added WHERE key LIKE 'Note/%'")
}

export function noteScenarios({ createCircle }) {
  async function measure(bed, passages, queries) {
    const count = passages.length
    const [member, author] = await Promise.all(['member', 'author'].map(name => bed.startPeer(name)))
    await createCircle(member, author)
    const importAll = async () => {
      for (const { id, text } of passages) await author.api.memory.store({ content: text, key: id, sessionId: id, audience: 'team' })
    }
    const [atMember, atAuthor] = await Promise.all([measureIndexing(member, count, () => {}), measureIndexing(author, count, importAll)])
    await kill(author.child, 'SIGTERM')
    const newcomer = await bed.startPeer('newcomer')
    const { ticket } = await member.api.circle.invite({ name: 'team' })
    const atNewcomer = await measureIndexing(newcomer, count, () => newcomer.api.circle.join({ ticket }))
    await kill(newcomer.child, 'SIGTERM')
    const [first, topTen] = await measureRecall(member, queries)
    const again = await countAfterSlowRestart(bed, member, count)
    bed.peers = []
    return { atMember, atNewcomer, atAuthor, first, topTen, again }
  }

  return {
    'notes-import': async bed => {
      const { baseline, data } = bed.options
      if (!baseline || !data) throw new Error('Pass --baseline and --data.')
      const [passages, queries] = [readData(data, 'lessons'), readData(data, 'queries').filter(({ relevant }) => relevant.length > 0)]
      const older = new Testbed({ ...bed.options, program: baseline })
      bed.defer(() => older.stop())
      const start = now()
      const after = await measure(bed, passages, queries)
      const seconds = now() - start
      const before = await measure(older, passages, queries)
      const ratio = name => after[name] / before[name]
      const cpu = name => `${after[name].toFixed(1)} s against ${before[name].toFixed(1)} s (${ratio(name).toFixed(2)}×)`
      const recall = name => `${after[name].toFixed(1)} % against ${before[name].toFixed(1)} %`
      const note = [
        `CPU time of the member ${cpu('atMember')}, the newcomer ${cpu('atNewcomer')}, the author ${cpu('atAuthor')}`,
        `of ${queries.length} queries, a relevant note first ${recall('first')}, among ten ${recall('topTen')}`,
        `embedded again after a slow restart ${after.again} against ${before.again}`,
      ].join('; ')
      const isMet = ratio('atAuthor') <= 1.15 && after.again === 0 && ['first', 'topTen'].every(name => after[name] >= before[name] - 1)
      const target = { value: Math.max(ratio('atMember'), ratio('atNewcomer')), max: 0.25, unit: '×' }
      return { count: passages.length, done: passages.length, failures: {}, seconds, note, isMet, target }
    },
  }
}
