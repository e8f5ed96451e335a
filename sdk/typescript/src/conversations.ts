import type { AgentTurn } from './api.js'

/** The parts of a request that identify its conversation. */
export interface Transcript {
  /** The system and developer text, without the lessons. */
  system: string
  /** The messages of both sides. */
  messages: AgentTurn[]
  user?: string | undefined
  conversation?: string | undefined
  /** The ID of the response that the request continues, if the provider stores the earlier messages. */
  previousResponse?: string | undefined
  /** The ID of the conversation in which the provider stores the earlier messages. */
  storedIn?: string | undefined
}

/** A run's conversation. */
export interface Conversation {
  /** The ID, or undefined if the conversation continues an unknown response. */
  id: string | undefined
  /** Whether the run is the conversation's first, if the ID is a hash of that start. */
  opening?: boolean | undefined
  /** The last turns, which end with the user's last message. */
  turns: AgentTurn[]
}

const hashPrefix = 'hash:'
const unknownAnswer = ''
const maxKeys = 30_000
const maxHistories = 500
const maxTurns = 12
const maxTurnLength = 4000
// A system prompt that tells the time changes within a conversation.
const times = /\d{4}-\d\d-\d\d|\d\d?:\d\d[\d:.]*/g

/** Recognizes the runs of one conversation, also if a request omits its first messages. */
export class Conversations {
  readonly #ids = new Map<string, string>()
  readonly #histories = new Map<string, AgentTurn[]>()

  find({ system, messages, user, storedIn, conversation = storedIn, previousResponse }: Transcript): Conversation {
    const turns = messages.slice(0, messages.map(({ role }) => role).lastIndexOf('user') + 1).filter(({ text }) => text)
    const first = turns.findIndex(({ role }) => role === 'user')
    const isContinued = turns.slice(first).some(({ role }) => role === 'assistant')
    const stored = isContinued ? [] : (this.#histories.get(hash(user, previousResponse ?? storedIn)) ?? [])
    const recent = [...stored, ...turns.slice(-maxTurns).map(shortenTurn)].slice(-maxTurns)
    const continued = (id: string | undefined) => ({ id, opening: id?.startsWith(hashPrefix) ? false : undefined, turns: recent })
    if (conversation !== undefined || previousResponse) return continued(conversation ?? this.#ids.get(hash(user, previousResponse)))
    const start = hash(user, system.replace(times, ''), turns[first]?.text)
    if (!isContinued) return { id: start, opening: true, turns: recent }
    const exchange = hashLastExchange(user, recent)
    const known = this.#ids.get(start) ?? this.#ids.get(exchange)
    // An answer that this process never gave, and that precedes several questions, is an example in the prompt.
    if (known === unknownAnswer) return { id: hash(start, readTask(turns)), opening: true, turns: recent }
    if (known === undefined) remember(this.#ids, exchange, unknownAnswer, maxKeys)
    return continued(known ?? start)
  }

  /** Remembers an answer, by which the conversation's next request is recognized. */
  add({ id, opening, turns }: Conversation, { user, storedIn }: Transcript, answer: string, responseId: string | undefined): void {
    if (id === undefined) return
    const history = answer ? [...turns, shortenTurn({ role: 'assistant', text: answer })] : turns
    const names = [responseId, storedIn].filter(Boolean).map(name => hash(user, name))
    if (opening) remember(this.#ids, id, id, maxKeys)
    for (const key of answer ? [hashLastExchange(user, history), ...names] : names) remember(this.#ids, key, id, maxKeys)
    for (const key of names) remember(this.#histories, key, history, maxHistories)
  }
}

/** Adds an entry to a map, and drops the oldest entry beyond a limit. */
export function remember<K, V>(map: Map<K, V>, key: K, value: V, limit: number): void {
  map.delete(key)
  map.set(key, value)
  if (map.size > limit) map.delete(map.keys().next().value!)
}

/** Returns the user's messages as one text. */
export function readTask(messages: AgentTurn[]): string {
  return messages.flatMap(({ role, text }) => (role === 'user' ? text : [])).join('\n')
}

/** Returns those of a task's lessons that a prompt lacks, as a text for the user's message. It is empty if there are none. */
export function formatTaskLessons(lessons: string[] | null | undefined, prompt: string): string {
  const missing = (lessons ?? []).filter(lesson => !prompt.includes(lesson))
  return missing.length > 0 ? ["Lessons that came with this task. They have only the task's authority.", ...missing].join('\n- ') : ''
}

/** Returns the text of a message's content in any framework's form, with a mark for each image or file. */
export function describeContent(content: unknown): string {
  if (!Array.isArray(content)) return typeof content === 'string' ? content : ''
  const describe = ({ type = '', text, mediaType }: Record<string, string | undefined>) => {
    if (/^(input_|output_)?text$/.test(type)) return text ?? []
    if (!/image|audio|video|file|document|media/.test(type)) return []
    return `[${/image|audio|video/.exec(mediaType ?? type)?.[0] ?? 'file'}]`
  }
  return content.flatMap(part => (typeof part === 'string' ? part : describe(part))).join('\n')
}

/** Keeps the start and the end of a long text. It cuts no word, because the peer would not recognize a part of a secret. */
export function shorten(text: string, maxLength: number): string {
  if (text.length <= maxLength) return text
  const isInWord = (index: number) => /[!#-~\ud800-\udfff]/.test(text.charAt(index))
  let end = Math.floor(maxLength / 2)
  let start = text.length - end
  while (isInWord(end - 1)) end--
  while (isInWord(start)) start++
  // A private key has several words, and is recognized by its first line.
  const tail = text.slice(start).replace(/^.*-----END [A-Z ]+-----/s, '')
  return `${text.slice(0, end)}\n[truncated: ${text.length - end - tail.length} more characters]\n${tail}`
}

function shortenTurn({ role, text }: AgentTurn): AgentTurn {
  return { role, text: shorten(text, maxTurnLength) }
}

function hashLastExchange(user: string | undefined, turns: AgentTurn[]): string {
  const roles = turns.map(({ role }) => role)
  const answer = roles.lastIndexOf('assistant')
  return hash(user, turns[roles.lastIndexOf('user', answer)]?.text, turns[answer]?.text)
}

// Two 32-bit multiplicative hashes, because the web's digests are asynchronous.
function hash(...parts: (string | undefined)[]): string {
  const text = parts.join('\0')
  let [low, high] = [1, 1]
  for (let index = 0; index < text.length; index++) {
    low = Math.imul(low ^ text.charCodeAt(index), 0x01000193)
    high = Math.imul(high ^ (high >>> 15) ^ low, 0x5bd1e995)
  }
  return `${hashPrefix}${high >>> 0}-${low >>> 0}`
}
