// Trains an agent with a reviewer's feedback, and compares it with a control. See "Trial of feedback" in docs/reference/benchmarks.md.
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { createOpenAICompatible } from '@ai-sdk/openai-compatible'
import { Agent as Dispatcher, fetch } from 'undici'
import { Agent, solve, withFirstCalls } from './agent.mjs'
import { mislabel, readSet } from './data.mjs'
import { Buyer } from './delegation.mjs'
import { readOptions } from './options.mjs'
import { readOrderDesk } from './order-desk.mjs'
import { Circle, listLessons } from './peers.mjs'
import { service } from './service.mjs'

const charactersPerToken = 4

const options = readOptions()
const taskType = options.set
const set = loadSet()
const tests = set.test.slice(0, options.tests)
const savedControl = options.control && readControl(options.control)
const warnings = new Set()

// The built-in fetch times out after five minutes, which a local model's queue can exceed.
const dispatcher = new Dispatcher({ headersTimeout: 0, bodyTimeout: 0 })
const server = { name: 'server', baseURL: options.url, apiKey: process.env.MODEL_API_KEY, fetch: (url, init) => fetch(url, { ...init, dispatcher }) }
const provider = createOpenAICompatible(server)
const model = provider(options.model)

mkdirSync(options.out, { recursive: true })
const report = options['control-only'] ? { control: score(await runControl()) } : await runTrial()
save('report', { options, ...report })
if (options.json) console.log(JSON.stringify(report))
else for (const [name, value] of Object.entries(report)) console.log(`${name.padEnd(12)}${JSON.stringify(value)}`)

function loadSet() {
  if (options.set === 'order-desk') return readOrderDesk(options.data, options['edit-only'])
  return options.data ? readSet(options.data, options.set) : service
}

/** Returns the agent that answers tasks and sends their feedback at a peer. */
function createAgent(client, settings) {
  return new Agent(set, model, { client, taskType, onWarning, ...settings })
}

/** Returns the first member as a buyer, whose tasks go to an agent at another peer. */
function createBuyer(circle, client, settings) {
  return new Buyer(circle.clients[0], { client, agent: createAgent(client, settings) }, taskType)
}

async function runTrial() {
  const circle = new Circle()
  for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => circle.stop().finally(() => process.exit(1)))
  try {
    const settings = ['holdout', 'reflection-tokens'].filter(name => name in options).flatMap(name => [`--${name}`, options[name]])
    await circle.start(options.program, options.peers === 1 && !options.delegate ? 1 : options.peers + 1, settings)
    if (options.delegate) await circle.startStranger(options.program)
    const learned = await train(circle)
    const reader = options.delegate ? createBuyer(circle, circle.stranger, { reflect: false }) : createAgent(circle.clients.at(-1), { reflect: false })
    const [results, control] = await Promise.all([reader.test(tests).then(judge), options['no-control'] ? undefined : runControl()])
    save('test', results)
    return { test: score(results), ...(control && compare(results, control)), ...learned, warnings: [...warnings] }
  } finally {
    await circle.stop()
  }
}

async function train(circle) {
  const agents = options.delegate ? [createBuyer(circle, circle.clients[1])] : circle.clients.slice(0, options.peers).map(client => createAgent(client))
  const cases = mislabel(set.train.slice(0, options.runs), options.wrong / 100, options.seed)
  const results = []
  let progress
  for (const batch of chunk(cases, options['flush-every'])) {
    const shares = chunk(batch, Math.ceil(batch.length / agents.length))
    const latest = (await Promise.all(shares.map((share, index) => agents[index].train(share, rate, options.recorded)))).flat()
    results.push(...latest)
    save('train', results)
    if (!(await circle.waitForAgreement(taskType))) onWarning(`The peers' active lessons still differ after ${results.length} runs.`)
    progress = await saveProgress(circle, agents)
    console.error(`${results.length} runs: ${score(latest).percent} % of the batch accepted. ${JSON.stringify(progress)}`)
  }
  return { train: { ...score(results), heldOut: sum(results, 'heldOut') }, ...progress }
}

function rate(item, result) {
  if (result.isRight && options['only-failures']) return undefined
  return { by: 'reviewer', reward: result.isRight, correction: options['no-corrections'] ? undefined : set.review(item, result) }
}

/** Saves each peer's status and lessons. Returns the last peer's lessons by stage, and the cost of all reflections. */
async function saveProgress({ clients }, agents) {
  const lessons = await Promise.all(clients.map(client => listLessons(client, { taskType })))
  save('lessons', lessons)
  save('status', await Promise.all(clients.map(client => client.playbook.status({ taskType }))))
  const stages = Object.groupBy(lessons.at(-1), ({ status, reason }) => (reason ? `${status} (${reason})` : status))
  const requests = agents.flatMap(agent => agent.reflections)
  return {
    lessons: Object.fromEntries(Object.entries(stages).map(([stage, group]) => [stage, group.length])),
    reflection: {
      requests: requests.length,
      inputTokens: sum(requests, 'input'),
      outputTokens: sum(requests, 'output'),
      estimatedTokens: Math.round(sum(requests, 'characters') / charactersPerToken),
    },
  }
}

async function runControl() {
  const results = savedControl ?? (await Promise.all(tests.map(item => solve(set, item, withFirstCalls(model, item)))).then(judge))
  save('control', results)
  return results
}

/** Adds the judge's verdicts to the test results, if the set has a judge. */
function judge(results) {
  const judgeModel = provider(options['judge-model'] ?? options.model)
  return Promise.all(results.map(async (result, index) => ({ ...result, ...(await set.judge?.(tests[index], result.answer, judgeModel)) })))
}

function compare(results, control) {
  const changed = results.filter((result, index) => result.isRight !== control[index].isRight)
  const fixed = score(changed).right
  return { control: score(control), paired: { fixed, broken: changed.length - fixed } }
}

function readControl(folder) {
  const results = JSON.parse(readFileSync(join(folder, 'control.json'), 'utf8')).slice(0, tests.length)
  if (tests.some(({ task }, index) => results[index]?.task !== task)) throw new Error(`The control in ${folder} has other tasks. Omit --control.`)
  return results
}

function onWarning(message) {
  console.error(message)
  warnings.add(message)
}

function score(results) {
  const percent = field => Math.round((1000 * sum(results, field)) / results.length) / 10
  const judged = results[0]?.breached && { compliance: percent('compliance') }
  return { ...judged, percent: percent('isRight'), right: sum(results, 'isRight'), of: results.length, tokens: sum(results, 'tokens') }
}

function save(name, value) {
  writeFileSync(join(options.out, `${name}.json`), JSON.stringify(value, null, 2))
}

function sum(items, field) {
  return items.reduce((total, item) => total + item[field], 0)
}

function chunk(items, size) {
  return Array.from({ length: Math.ceil(items.length / size) }, (_, index) => items.slice(index * size, (index + 1) * size))
}
