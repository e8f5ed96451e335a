import { randomBytes, randomUUID } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { setTimeout as delay } from 'node:timers/promises'
import { cpuMs, until } from '../Jobs/testbed.mjs'

const times = (count, create) => Array.from({ length: count }, (_, index) => create(index))
const prose = (length, seed) =>
  times(Math.ceil(length / 50), line => `const order${seed}_${line} = await find("café", items[${line}]) // total\n`)
    .join('')
    .slice(0, length)
const chat = (messages, options) => JSON.stringify({ model: 'm', messages: [{ role: 'system', content: prose(1000, 0) }, ...messages], ...options })
const question = options => chat([{ role: 'user', content: `Where is order ${randomUUID()}?` }], options)
const createCall = id => ({ index: 0, id, type: 'function', function: { name: 'tool_1', arguments: '{"path":"orders.js"}' } })
const toolRound = (id, seed) => [
  { role: 'assistant', content: 'I will read the file.', tool_calls: [createCall(id)] },
  { role: 'tool', tool_call_id: id, content: prose(6600, seed) },
]
const properties = Object.fromEntries(times(5, n => [`field_${n}`, { type: 'string', description: prose(100, n) }]))
const tools = times(30, n => ({ type: 'function', function: { name: `tool_${n}`, description: prose(600, n), parameters: { type: 'object', properties } } }))
const history = times(39, n => toolRound(`call_earlier_round_${n}`, n)).flat()
const stepTemplate = chat([{ role: 'user', content: 'Fix ticket TICKET.' }, ...history, ...toolRound('LAST_CALL', 40)], { tools, stream: true })
const step = (ticket, callId) => stepTemplate.replace('TICKET', ticket).replaceAll('LAST_CALL', callId)
const privateMiB = ({ child }) => readFileSync(`/proc/${child.pid}/status`, 'utf8').match(/RssAnon:\s+(\d+)/)[1] / 1024

/** Answers with text, or with a tool call, as a stream if the request asks for one. `pause` is awaited after each token. */
async function answer(body, response, { tokens = 20, pause, callsTool } = {}) {
  const isStream = body.includes('"stream":true')
  const common = { id: `chatcmpl-${randomUUID()}`, model: 'm' }
  const usage = { prompt_tokens: 100, completion_tokens: tokens, total_tokens: 100 + tokens }
  const calls = callsTool ? { tool_calls: [createCall(`call_${randomUUID()}`)] } : {}
  const end = { index: 0, finish_reason: callsTool ? 'tool_calls' : 'stop' }
  const event = fields => `data: ${JSON.stringify({ ...common, ...fields })}\n\n`
  response.setHeader('content-type', isStream ? 'text/event-stream' : 'application/json')
  for (let n = 0; n < tokens; n++) {
    if (isStream) response.write(event({ choices: [{ index: 0, delta: { content: ' word' } }] }))
    if (pause) await pause()
  }
  if (isStream) response.end(`${event({ choices: [{ ...end, delta: calls }] })}${event({ choices: [], usage })}data: [DONE]\n\n`)
  else response.end(JSON.stringify({ ...common, usage, choices: [{ ...end, message: { content: ' word'.repeat(tokens), ...calls } }] }))
}

/** Adds the model and 50 lessons. Returns a function that sends a request, and throws unless it succeeds. */
async function prepare(gateway, style, sale = { concurrency: 256 }) {
  await gateway.sell('m', sale)
  await gateway.teach(
    'support',
    times(50, n => `When the order is from branch B${n}x: Answer with queue Q${n}y`),
  )
  const ownToken = await gateway.createToken('support')
  gateway.respond = (body, response) => answer(body, response, style)
  return async (body, token = ownToken) => {
    const response = await gateway.post(token, body)
    if (response.status !== 200) throw new Error(`Status ${response.status}: ${response.body}`)
    return `${response.body}`
  }
}

/** Returns the peer's CPU time per operation after a warm-up, including the background work that follows. */
async function measure(gateway, clients, each, operation) {
  const batch = async () => {
    const before = cpuMs(gateway.peer)
    await Promise.all(
      times(clients, async client => {
        for (let n = 0; n < each; n++) await operation(client * each + n)
      }),
    )
    await delay(2000)
    return (cpuMs(gateway.peer) - before) / (clients * each)
  }
  await batch()
  await batch()
  return batch()
}

async function requireLearning(gateway) {
  const [run] = await gateway.api.runs.list({ taskType: 'support', limit: 1 })
  if (run?.exposure?.lessons.length !== 50) throw new Error('The last run lacks its lessons, so the figure would be void.')
}

async function measurePaced(gateway, stream) {
  const style = { tokens: 200 }
  const ask = await prepare(gateway, style)
  await measure(gateway, 4, 50, () => ask(question({ stream })))
  style.pause = () => delay(10)
  const cost = await measure(gateway, 16, 3, () => ask(question({ stream })))
  await requireLearning(gateway)
  return cost
}

export const workloads = {
  async step(gateway) {
    const style = {}
    const ask = await prepare(gateway, style)
    const stepsPerRun = 40
    const perRun = await measure(gateway, 1, 8, async () => {
      const ticket = randomUUID()
      for (let n = 1, callId = `call_${ticket}`; n <= stepsPerRun; n++) {
        style.callsTool = n < stepsPerRun
        callId = (await ask(step(ticket, callId))).match(/call_[\w-]{36}/)?.[0]
      }
    })
    await requireLearning(gateway)
    return { [`CPU time of an agent's step (${Math.round(Buffer.byteLength(stepTemplate) / 1000)} kB, 30 tools), ms`]: perRun / stepsPerRun }
  },

  streamed: async gateway => ({ 'CPU time of 200 tokens in 2 s, streamed, ms': await measurePaced(gateway, true) }),

  unstreamed: async gateway => ({ 'CPU time of 200 tokens in 2 s, unstreamed, ms': await measurePaced(gateway, false) }),

  async image(gateway) {
    const ask = await prepare(gateway)
    const image = { type: 'image_url', image_url: { url: `data:image/png;base64,${randomBytes(5e6).toString('base64')}` } }
    const body = Buffer.from(chat([{ role: 'user', content: [{ type: 'text', text: 'Describe it.' }, image] }]))
    await measure(gateway, 4, 50, () => ask(question()))
    const cost = await measure(gateway, 1, 15, () => ask(body))
    await requireLearning(gateway)
    return { 'CPU time of a 5 MB image, ms': cost }
  },

  async memory(gateway) {
    const style = { tokens: 1, callsTool: true }
    const ask = await prepare(gateway, style)
    // The baseline serves 128 requests per token.
    const second = await gateway.createToken('support', { name: 'second' })
    const askStep = n => ask(step(randomUUID(), `call_${randomUUID()}`), n % 2 ? second : undefined)
    await askStep(0)
    const before = privateMiB(gateway.peer)
    const releases = []
    style.pause = () => new Promise(resolve => releases.push(resolve))
    const answers = Promise.all(times(250, n => delay(20 * n).then(() => askStep(n))))
    await until('250 open steps', async () => releases.length === 250)
    const added = privateMiB(gateway.peer) - before
    for (const release of releases) release()
    await answers
    return { 'Memory added by 250 open steps, MiB': added }
  },

  async streams(gateway) {
    const ask = await prepare(gateway, { tokens: 10, pause: () => delay(1000) }, {})
    const started = performance.now()
    const cutoff = delay(40_000, '', { ref: false })
    const results = await Promise.allSettled(times(1000, () => Promise.race([ask(question({ stream: true })), cutoff])))
    return {
      'Of 1,000 streams of 10 s, completed within 40 s': results.filter(({ value }) => value?.endsWith('[DONE]\n\n')).length,
      'Time until the last one ended, s': (performance.now() - started) / 1000,
    }
  },

  async tenants(gateway) {
    const ask = await prepare(gateway)
    // The runtime is still optimizing its code after the usual warm-up.
    await measure(gateway, 4, 500, () => ask(question()))
    const few = await measure(gateway, 4, 200, () => ask(question()))
    const tokens = []
    for (let n = 0; n < 2000; n++) await ask(question(), (tokens[n] = await gateway.createToken(`tenant-${n}`)))
    const many = await measure(gateway, 4, 200, () => ask(question()))
    let next = 0
    const rotating = await measure(gateway, 4, 200, () => ask(question(), tokens[next++ % tokens.length]))
    return {
      'CPU time of a small request, ms': few,
      'The same beside 2,000 active tenants, as a multiple': many / few,
      'The same if those tenants take turns, as a multiple': rotating / few,
    }
  },
}

/** Prices 30 turns at a provider that bills a tenth for the prefix that a prompt shares with the previous one. */
export async function cache(gateway, { playbook }) {
  const read = suffix => readFileSync(playbook.replace(/\.lessons\.md$/, suffix), 'utf8').trim()
  const tasks = read('.jsonl')
    .split('\n')
    .slice(-30)
    .map(line => JSON.parse(line).task)
  const ask = await prepare(gateway)
  await gateway.teach(
    'taught',
    read('.lessons.md')
      .split('\n')
      .map(line => line.replace(/^- /, '')),
  )
  const [taught, control] = [await gateway.createToken('taught'), await gateway.createToken('control')]
  const price = async (token, answerLength) => {
    const messages = [{ role: 'system', content: read('.prompt') }]
    let [previous, cost] = ['', 0]
    gateway.respond = (body, response) => {
      const prompt = JSON.stringify(JSON.parse(body).messages)
      let shared = 0
      while (shared < previous.length && prompt[shared] === previous[shared]) shared++
      cost += prompt.length - 0.9 * shared
      previous = prompt
      return answer(body, response)
    }
    for (const [turn, content] of tasks.entries()) {
      messages.push({ role: 'user', content })
      await ask(JSON.stringify({ model: 'm', messages }), token)
      messages.push({ role: 'assistant', content: prose(answerLength, turn) })
    }
    return cost
  }
  const figures = {}
  for (const tokens of [100, 500, 1000]) {
    figures[`Input cost of 30 turns of ${tokens} tokens, as a multiple of that without lessons`] =
      (await price(taught, 4 * tokens)) / (await price(control, 4 * tokens))
  }
  return figures
}
