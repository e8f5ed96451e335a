// Runs the commands of SdkScenarioTests with the TypeScript SDK. SdkDriver.cs describes them.
import { setMaxListeners } from 'node:events'
import { createInterface } from 'node:readline'
import { Hyperspace, TaskError, parseJson, stringifyJson } from '@hyperspace/sdk'

const client = new Hyperspace({ connectTimeoutMs: 1000 * process.env.CONNECT_TIMEOUT || undefined })
const offers = []
const warnings = []
console.warn = message => warnings.push(message)
let aborter = new AbortController()
setMaxListeners(0)
let [started, gate, release] = [0]

async function handle({ step, value, file }, name, version, task) {
  started++
  if (step === 'throw') throw new Error('broken')
  if (step === 'reject') throw new TaskError('unwanted')
  if (step === 'shout') return { file: new File([(await file.text()).toUpperCase()], 'loud.txt') }
  if (step === 'nest') return (await client.recursive.run({ task: { step: 'echo', value }, taskType: name })).output
  if (step === 'fan') {
    const subtasks = Array.from({ length: 10 }, (_, value) => client.recursive.run({ task: { step: 'wait', value }, taskType: name, budget: 0.001 }))
    await Promise.all(subtasks)
  }
  if (step === 'lessons') return { lessons: task.lessons ?? [] }
  if (step === 'ask') {
    const [next] = task.answers
    if (!next) return task.ask('Which step?')
    step = next.answer.step
  }
  if (step === 'add' || step === 'book') {
    if (task.answers.length < 2) return task.ask('How many?', 10)
    if (step === 'book' && version === 1) throw new TaskError('sold out')
    value += task.answers.reduce((sum, { data, answer }) => sum + data * answer, 0)
  }
  if (step === 'wait') await Promise.all([task?.progress('halfway'), gate])
  return { value, version, conversation: task?.conversationId }
}

const commands = {
  async serve({ name, version, atOnce, audience }) {
    started = 0
    gate = new Promise(resolve => (release = resolve))
    offers.push(await client.tool.offer(input => handle(input, name, version), { name, description: 'Follows a script.', atOnce }))
    offers.push(await client.recursive.serve(name, task => handle(task.data, name, version, task), { atOnce, audience }))
  },
  call: ({ method, requests }) => Promise.all(requests.map(params => client.call(method, params, { signal: aborter.signal }))),
  abort() {
    aborter.abort(new Error('aborted'))
    aborter = new AbortController()
  },
  async values({ name }) {
    offers.push(await client.tool.offer(({ value }) => value, { name, description: 'Returns a value.' }))
    offers.push(await client.recursive.serve(name, task => task.data.value))
  },
  async refunds({ name }) {
    const inputSchema = { type: 'object', properties: { order: { type: 'string' }, dryRun: { type: 'boolean' } } }
    offers.push(await client.tool.offer(({ dryRun }) => (dryRun ? 'preview' : 'refund'), { name, description: 'Refunds an order.', inputSchema }))
  },
  started: () => started,
  release: () => release?.(),
  close: () => Promise.all(offers.splice(0).map(offer => offer.close())),
  async pages({ name }) {
    warnings.length = 0
    // Types do not exist at run time, so a tool states its schema, and a worker checks its input.
    const inputSchema = { type: 'object', properties: { text: { type: 'string' }, language: { type: ['string', 'null'] } }, required: ['text'] }
    const read = ({ text, language }) => {
      if (!text) throw new TaskError(`$.text is missing for ${language}.`)
      return `${text} in ${language ?? 'any language'}`
    }
    offers.push(await client.tool.offer(read, { name, description: 'Reads a page.', inputSchema }))
    offers.push(await client.recursive.serve(name, task => read(task.data)))
  },
  log: () => warnings,
  async record({ name, toolId, parameters }) {
    const session = await client.state.begin({ budget: 1 })
    await client.tool.invoke({ toolId, params: parameters, sessionId: session.id })
    return (await client.selfImproving.recordTrajectory({ taskType: name, steps: session.trace, reward: 0.95 })).trajectoryId
  },
}

createInterface({ input: process.stdin }).on('close', () => process.exit()).on('line', async line => {
  const { id, command, ...args } = parseJson(line)
  try {
    console.log(stringifyJson({ id, result: await commands[command](args) }))
  } catch (error) {
    console.log(JSON.stringify({ id, code: error.code, error: error.message }))
  }
})
