// Runs agents of the AI SDK against three processes behind nginx. It kills one process and freezes another, and checks that the agents did not notice.
// Usage: node outage.mjs HYPERSPACE_PROGRAM EMPTY_DATABASE_URL kill|freeze   (the leader's fate)
import assert from 'node:assert/strict'
import { execFile, spawn } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { mkdtempSync, openSync, readFileSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { setDefaultCACertificates } from 'node:tls'
import { promisify } from 'node:util'
import { Hyperspace } from '@hyperspace/sdk'
import { HyperspaceMiddleware } from '@hyperspace/sdk/ai'
import { generateText } from 'ai'
import { MockLanguageModelV3 } from 'ai/test'

const [program, database, leaderFate] = process.argv.slice(2)
const folder = mkdtempSync(join(tmpdir(), 'outage-'))
const env = { ...process.env, HOME: folder, HYPERSPACE_DATABASE: database, HYPERSPACE_CLUSTER: 'shop', HYPERSPACE_APPROVE: '1' }
const balancerPort = 17_420
const ports = [17_421, 17_422, 17_423]
const phaseMs = 30_000
const children = []
const runs = []

const run = async (command, ...args) => (await promisify(execFile)(command, args, { env, cwd: folder })).stdout
const hyperspace = (port, ...args) => run(program, ...args, '--data', join(folder, `${port}`))

function start(name, command, args) {
  const log = openSync(join(folder, `${name}.log`), 'a')
  children.push(spawn(command, args, { env, cwd: folder, stdio: ['ignore', log, log] }))
  return children.at(-1)
}

async function until(what, condition) {
  for (const end = Date.now() + 150_000; !(await condition().catch(() => false)); await delay(500)) assert(Date.now() < end, `Timed out: ${what}`)
}

async function startProcess(port) {
  const options = `--api-port 0 --listen /ip4/127.0.0.1/tcp/0 --local-tools none --embedder none --behind-proxy --remote-listen 127.0.0.1:${port}`
  const child = start(port, program, ['start', '--data', join(folder, `${port}`), ...options.split(' ')])
  await until(`port ${port} is ready`, async () => (await fetch(`http://127.0.0.1:${port}/readyz`)).ok)
  return child
}

async function startBalancer() {
  await run('openssl', ...'req -x509 -newkey rsa:2048 -nodes -keyout tls.key -out tls.pem -subj /CN=peer -addext subjectAltName=IP:127.0.0.1'.split(' '))
  setDefaultCACertificates([readFileSync(join(folder, 'tls.pem'), 'utf8')])
  const listen = `listen 127.0.0.1:${balancerPort} ssl; ssl_certificate tls.pem; ssl_certificate_key tls.key;`
  const servers = ports.map(port => `server 127.0.0.1:${port};`).join(' ')
  const http = `access_log off; upstream peer { least_conn; ${servers} } server { ${listen} location / { proxy_pass http://peer; } }`
  writeFileSync(join(folder, 'nginx.conf'), `daemon off; master_process off; pid nginx.pid; error_log stderr; events {} http { ${http} }`)
  start('nginx', '/usr/sbin/nginx', ['-p', folder, '-c', 'nginx.conf'])
}

// The model answers with its instructions. As a reflector, it turns a correction into one lesson, and passes that lesson's audit.
function answer([first]) {
  if (first.role === 'system') return first.content
  const lines = first.content[0].text.split('\n').filter(line => /^\{"(run|lesson)":\d/.test(line)).map(line => JSON.parse(line))
  if (!lines.some(line => 'run' in line)) return JSON.stringify({ lessons: lines.map(({ lesson }) => ({ lesson, finding: 'none' })) })
  const lessons = lines.filter(line => line.correction).map(line => ({ when: 'a voucher is the subject', do: 'Answer marketing.', for: [line.run] }))
  return JSON.stringify({ lessons })
}

const usage = { inputTokens: {}, outputTokens: {} }
const doGenerate = async ({ prompt }) => ({ content: [{ type: 'text', text: answer(prompt) }], finishReason: { unified: 'stop' }, usage, warnings: [] })

async function ask(agent, prompt) {
  const model = agent.wrap(new MockLanguageModelV3({ doGenerate }))
  const result = await generateText({ model, instructions: 'Route the ticket.', prompt, providerOptions: { hyperspace: { conversation: randomUUID() } } })
  return { id: result.providerMetadata.hyperspace.runId, text: result.text }
}

// Runs start at a fixed rate, so that an outage cannot hide itself by slowing them.
async function work(agent) {
  const { id, text } = await ask(agent, `Where is order ${runs.length}?`)
  const isRated = await agent.feedback(id, { reward: true }).then(() => true, () => false)
  return { id, isRated, hasLessons: text.includes('in cents') }
}

try {
  const leader = await startProcess(ports[0])
  await hyperspace(ports[0], 'cluster', 'export', 'keys')
  for (const port of ports.slice(1)) await hyperspace(port, 'cluster', 'import', 'keys')
  const [follower] = await Promise.all(ports.slice(1).map(startProcess))
  await startBalancer()
  await hyperspace(ports[0], 'lessons', 'add', 'State all amounts in cents.', '--task-type', 'support')
  const token = (await hyperspace(ports[0], 'token', 'create', 'shop', '--scope', 'remote', '--task-type', 'support')).trim()
  const client = new Hyperspace({ url: `https://127.0.0.1:${balancerPort}`, token })
  const agents = Array.from({ length: 4 }, () => new HyperspaceMiddleware({ client, taskType: 'support' }))

  const load = setInterval(() => runs.push(work(agents[runs.length % agents.length])), 100)
  await delay(phaseMs)
  follower.kill(leaderFate === 'kill' ? 'SIGSTOP' : 'SIGKILL')
  await delay(phaseMs)
  leader.kill(leaderFate === 'kill' ? 'SIGKILL' : 'SIGSTOP')
  await delay(2 * phaseMs)
  clearInterval(load)
  const results = await Promise.all(runs)

  const corrected = await ask(agents[0], 'My voucher has expired.')
  const correction = { reward: false, correction: 'marketing', by: 'reviewer' }
  await until('the correction is saved', () => agents[0].feedback(corrected.id, correction).then(() => true))
  await until('another agent has the new lesson', async () => (await ask(agents[1], 'I lost a voucher.')).text.includes('Answer marketing'))
  await Promise.all(agents.map(agent => agent.flush()))

  const owner = new Hyperspace({ data: join(folder, `${ports[2]}`), autostart: false })
  for (const result of results) result.stored = await owner.runs.list({ id: result.id })
  const count = isCounted => results.filter(isCounted).length
  const figures = {
    runs: results.length,
    withLessons: count(result => result.hasLessons),
    storedOnce: count(result => result.stored.length === 1),
    acceptedRatings: count(result => result.isRated),
    ratingsStoredOnce: count(result => result.isRated && result.stored[0]?.feedback.length === 1),
  }
  console.log(figures)
  await Promise.all([owner.close(), client.close()])
  assert(figures.withLessons >= 0.99 * figures.runs && figures.storedOnce === figures.runs && figures.ratingsStoredOnce === figures.acceptedRatings)
} finally {
  for (const child of children) child.kill('SIGKILL')
  console.log(`Logs: ${folder}`)
}
