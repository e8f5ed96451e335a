// "Discovery": terms, the index and capability records. One neighbor is the only index peer.
import { stemmer } from 'stemmer'
import { open, seal } from './envelopes.mjs'
import { call } from './rpc.mjs'
import { attempt, check, decode, encode, same, sha256 } from './schemas.mjs'

const stopWords = new Set(`
  a about above after again against all am an and any are as at be because been before being below between both but by can could d did do does doing don down
  during each few for from further get give had has have having he help her here his how i if in into is it its just ll m me more most my need no nor not now
  of off on once only or other our out over own please re s same she should so some such t tell than that the their them then there these they this through to
  too under until up us ve very want was we were what when where which while who why will with would y you your`.trim().split(/\s+/))

/** "Terms": the normalized words of a text in the Latin script. */
function words (text) {
  const runs = text.normalize().replace(/([a-z])([A-Z])/g, '$1 $2').toLowerCase().match(/\p{L}(?:\+\+|#(?!\p{L}))|[\p{L}\p{Nd}]+/gu) ?? []
  return runs.map(run => run.slice(0, 32)).filter(word => !stopWords.has(word))
    .map(word => /[\d+#]$/.test(word) ? word : stemmer(word.normalize('NFD').replace(/\p{M}/gu, '')))
}

export const wholeTerm = text => words(text).join(' ') || text.toLowerCase()
export const indexKey = (kind, subject) => sha256(`hyperspace-index:1\n${kind}\n${subject}`).readUInt32BE()
const termKey = term => indexKey('term', term)
const prefix = key => (key & 0xfff00000) >>> 0
const unique = items => [...new Set(items)]

function toolTerms ({ name, capabilities, description }) {
  return unique([...[name, ...capabilities].map(wholeTerm), ...[name, ...capabilities, description].flatMap(words)])
}

/** "Capability records": a reader skips a tool that breaks these rules. This peer also skips tools that stream. */
const isUsable = tool => /^[\w.-]{1,128}$/.test(tool.name) && /^[A-Z0-9]{2,12}$/.test(tool.currency) && Number.isSafeInteger(tool.priceMicro) &&
  Buffer.byteLength(tool.description) <= 8192 && tool.capabilities.length <= 32 && tool.capabilities.every(tag => /^[a-z0-9_.:-]{1,64}$/.test(tag)) &&
  !tool.perTokens && !tool.unavailable

const index = async (connection, method, request) => decode('IndexReply', await call(connection, method, encode('IndexRequest', request)), BigInt)

/** "Searching": returns the matching tools of online providers, best first. The index peer sees only prefixes of the terms' keys. */
export async function search (connection, query) {
  const terms = unique([wholeTerm(query), ...words(query)]).slice(0, 16)
  const termKeys = terms.map(termKey)
  const { postings } = await index(connection, 'index.search', { keys: unique(termKeys.map(prefix)) })
  const keys = unique(postings.filter(posting => termKeys.includes(Number(posting >> 32n))).map(posting => Number(posting & 0xffffffffn))).slice(0, 256)
  if (keys.length === 0) return []

  const { envelopes } = await index(connection, 'index.get', { keys, maxBytes: 1024 * 1024 })
  const read = type => envelopes.map(bytes => attempt(() => open(bytes, type))).filter(record => record && keys.includes(indexKey('peer', record.peer)))
  const [records, digests] = [read('hyperspace.capabilities'), read('hyperspace.capability-digest')]
  const isLatest = record => !records.some(other => other.peer === record.peer && other.value.sequence > record.value.sequence)
  const isOnline = record => [record, ...digests.filter(digest => digest.peer === record.peer && same(digest.value.recordId, record.id))]
    .some(({ wallMs }) => Date.now() - wallMs < 150 * 60_000)

  return records.filter(record => isLatest(record) && isOnline(record))
    .flatMap(({ peer, value }) => value.tools.filter(isUsable).map(tool => ({ ...tool, peer, id: `${peer}/${tool.name}` })))
    .map(tool => ({ ...tool, score: toolTerms(tool).filter(term => terms.includes(term)).length }))
    .filter(tool => tool.score > 0).sort((a, b) => b.score - a.score)
}

/** "Index": writes records under their `keys`, and throws unless all were stored. */
export async function put (connection, records) {
  const keys = unique(records.flatMap(record => record.keys))
  const { found, rejected } = await index(connection, 'index.put', { keys, envelopes: records.map(record => record.bytes) })
  check(rejected.length === 0, `the index rejected ${rejected.map(({ position, reason }) => `${records[position]?.type} (${reason})`).join(', ')}`)
  check(keys.every(key => found.includes(key)), 'the index peer is not responsible for every key')
}

/** Writes a provider's record, a new digest and its term list to the index. */
export function announce (me, connection, record) {
  const terms = unique(record.value.tools.flatMap(toolTerms).map(termKey)).slice(0, 128)
  const keys = [indexKey('peer', me.id)]
  return put(connection, [
    { ...record, keys },
    { ...seal(me, 'hyperspace.capability-digest', { sequence: record.value.sequence, recordId: record.id }), keys },
    { ...seal(me, 'hyperspace.capability-terms', { terms }), keys: terms.map(prefix) }
  ])
}
