import { execFile } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, readFileSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { json } from 'node:stream/consumers'
import { setTimeout as delay } from 'node:timers/promises'
import { parseArgs } from 'node:util'

const usage = `Measure 'hyperspace batch' with a model that answers at once. Requires Linux and GNU time. Exits with code 1 if a target is missed.

Usage: node main.mts --build FOLDER [--promptfoo PROGRAM] [speed] [team]

  speed  CPU time and peak memory of the command and its new peer, for 2,000 and 20,000 rows, and of promptfoo for 2,000
  team   2,000 rows on two members' models, while one is killed and the budget ends once`

interface Usage {
  seconds: number
  megabytes: number
}

interface Report {
  sessionId: string
  answered: number
  reflectionCost: number
}

const { values, positionals } = parseArgs({ options: { build: { type: 'string' }, promptfoo: { type: 'string' } }, allowPositionals: true })
if (!values.build) {
  console.error(usage)
  process.exit(2)
}

const program = resolve(values.build, 'hyperspace')
const root = mkdtempSync(join(tmpdir(), 'tables-'))
const prompt = 'You code invoices. Answer with only the account: Travel, Software or Supplies.'
const env = {
  PATH: process.env.PATH,
  HOME: root,
  HYPERSPACE_NETWORK: 'off',
  HYPERSPACE_API_PORT: '0',
  HYPERSPACE_LISTEN: '/ip4/127.0.0.1/tcp/0',
  HYPERSPACE_APPROVE: '1',
  PROMPTFOO_DISABLE_TELEMETRY: '1',
  PROMPTFOO_DISABLE_UPDATE: '1',
  PROMPTFOO_DISABLE_REMOTE_GENERATION: '1',
  PROMPTFOO_DISABLE_SHARING: '1',
}
const asked = new Map<string, number>()

const model = createServer(async (request, response) => {
  if (request.method === 'GET') return response.writeHead(request.url === '/v1/models' ? 200 : 404).end('{"data":[{"id":"m"}]}')
  const body = (await json(request)) as { stream?: boolean; messages?: { content: string }[] }
  const row = body.messages?.at(-1)?.content ?? ''
  asked.set(row, (asked.get(row) ?? 0) + 1)
  const choice = { index: 0, [body.stream ? 'delta' : 'message']: { role: 'assistant', content: 'Supplies' }, finish_reason: 'stop' }
  const answer = JSON.stringify({ choices: [choice], usage: { prompt_tokens: 40, completion_tokens: 2, total_tokens: 42 } })
  response.setHeader('content-type', body.stream ? 'text/event-stream' : 'application/json')
  return response.end(body.stream ? `data: ${answer}\n\ndata: [DONE]\n\n` : answer)
}).listen(0, '127.0.0.1')
await once(model, 'listening')
const url = `http://127.0.0.1:${(model.address() as AddressInfo).port}/v1`

/** Returns a program's output. A batch with unanswered rows exits with code 1, and still has a report. */
function run(command: string, ...args: string[]): Promise<string> {
  return new Promise((done, fail) => {
    execFile(command, args, { cwd: root, env, maxBuffer: 1 << 28 }, (error, output) => (error && !output.includes('"answered"') ? fail(error) : done(output)))
  })
}

async function call<T>(peer: string, ...args: string[]): Promise<T> {
  return JSON.parse(await run(program, ...args, '--data', join(root, peer), '--json')) as T
}

function check(name: string, isMet: boolean, figure: string): void {
  console.log(`${isMet ? 'met   ' : 'MISSED'} ${name}: ${figure}`)
  if (!isMet) process.exitCode = 1
}

async function until(condition: () => boolean | Promise<boolean>): Promise<void> {
  const deadline = AbortSignal.timeout(300_000)
  while (!(await condition())) await delay(100, undefined, { signal: deadline })
}

function writeTable(name: string, rows: number): string[] {
  const lines = Array.from({ length: rows }, (_, i) => `Invoice ${i} of supplier ${(i * 7919) % 500} for ${(i * 31) % 9000} pounds`)
  writeFileSync(join(root, `${name}.csv`), `task\n${lines.join('\n')}\n`)
  return ['batch', `${name}.csv`, '--prompt', 'invoices.txt']
}

function findPeers(data: string): number[] {
  return readdirSync('/proc')
    .filter(name => /^\d+$/.test(name))
    .map(Number)
    .filter(id => {
      try {
        return readFileSync(`/proc/${id}/environ`, 'latin1').includes(`HYPERSPACE_DATA=${data}\0`)
      } catch {
        // The process has ended, or belongs to another user.
        return false
      }
    })
}

async function measure(command: string, ...args: string[]): Promise<Usage> {
  await run('/usr/bin/time', '-o', 'usage', '-f', '%U %S %M', command, ...args)
  const [user, system, kilobytes] = readFileSync(join(root, 'usage'), 'utf8').split(' ').map(Number)
  return { seconds: user + system, megabytes: kilobytes / 1024 }
}

async function measureBatch(rows: number): Promise<Usage> {
  const data = join(root, `speed-${rows}`)
  const command = await measure(program, ...writeTable(`speed-${rows}`, rows), '--model', url, '--data', data)
  const [id] = findPeers(data)
  const ticks = readFileSync(`/proc/${id}/stat`, 'utf8').split(') ')[1].split(' ').slice(11, 13).map(Number)
  const peak = Number(/VmHWM:\s+(\d+)/.exec(readFileSync(`/proc/${id}/status`, 'utf8'))?.[1]) / 1024
  await run(program, 'stop', '--data', data)
  const total = { seconds: command.seconds + (ticks[0] + ticks[1]) / 100, megabytes: command.megabytes + peak }
  console.log(`${rows} rows: ${describe(total)}, of which the command has ${describe(command)}`)
  return total
}

function describe({ seconds, megabytes }: Usage): string {
  return `${seconds.toFixed(1)} s and ${megabytes.toFixed(0)} MB`
}

function compare(name: string, ours: Usage, other: Usage, maxTime: number, maxMemory: number): void {
  const time = ours.seconds / other.seconds
  const memory = ours.megabytes / other.megabytes
  check(`CPU time ${name}, at most ${maxTime}×`, time <= maxTime, `${time.toFixed(2)}×`)
  check(`memory ${name}, at most ${maxMemory}×`, memory <= maxMemory, `${memory.toFixed(2)}×`)
}

async function runSpeed(): Promise<void> {
  const small = await measureBatch(2000)
  if (values.promptfoo) {
    const provider = { id: 'openai:chat:m', config: { apiBaseUrl: url, apiKey: 'none' } }
    writeFileSync(join(root, 'promptfoo.json'), JSON.stringify({ prompts: [`${prompt} {{task}}`], providers: [provider], tests: 'file://speed-2000.csv' }))
    const options = ['-c', 'promptfoo.json', '-j', '8', '-o', 'promptfoo.csv', '--no-cache', '--no-table', '--no-progress-bar']
    const rival = await measure(resolve(values.promptfoo), 'eval', ...options)
    console.log(`promptfoo, 2000 rows: ${describe(rival)}`)
    compare('against promptfoo', small, rival, 0.5, 1)
  }

  compare('for ten times the rows', await measureBatch(20_000), small, 11, 1.5)
}

async function runTeam(): Promise<void> {
  const members = ['first', 'second']
  for (const peer of ['buyer', ...members]) await call(peer, 'start', '--detach')
  await call('buyer', 'circle', 'create', 'team')
  for (const member of members) {
    await call(member, 'circle', 'join', (await call<{ ticket: string }>('buyer', 'circle', 'invite', 'team')).ticket)
    await call(member, 'models', 'sell', '--backend', url, '--price-in', '1', '--price-out', '4')
  }

  await until(async () => (await call<{ available: unknown[] }>('buyer', 'models', 'list')).available.length === members.length)
  asked.clear()
  const batch = [...writeTable('team', 2000), '--model', 'm', '--budget']
  const running = call<Report>('buyer', ...batch, '0.06')
  await until(() => asked.size > 400)
  for (const id of findPeers(join(root, 'first'))) process.kill(id, 'SIGKILL')
  const stopped = await running
  const finished = readRows().filter(([, answer]) => answer)
  const before = new Map(asked)
  await call('buyer', ...batch, '1')

  // Only the lost seller knows what its interrupted requests cost.
  await call('first', 'start', '--detach')
  const getSession = () => call<{ runningTasks: number; budget: { spent: number } }>('buyer', 'session', 'get', stopped.sessionId)
  await until(async () => (await getSession()).runningTasks === 0)
  const report = await call<Report>('buyer', ...batch, '1')
  const toMicro = (amount: number | string): number => Math.round(Number(amount) * 1e6)
  const cost = readRows().reduce((sum, cells) => sum + toMicro(cells.at(-2) ?? 0), toMicro(report.reflectionCost))
  const spent = toMicro((await getSession()).budget.spent)
  const sellers = await call<{ amount: number }[]>('buyer', 'income', '--spending', '--by', 'seller')
  const booked = sellers.reduce((sum, seller) => sum + toMicro(seller.amount), 0)
  const repeated = finished.filter(([task]) => asked.get(task) !== before.get(task)).length
  check('all rows answered after the budget ended', stopped.answered < 2000 && report.answered === 2000, `${stopped.answered}, then ${report.answered}`)
  check('finished rows that were asked again', repeated === 0, `${repeated}`)
  check('cost column, session and ledger agree', cost === spent && spent === booked, `${cost}, ${spent} and ${booked} micro-USDC`)
}

function readRows(): string[][] {
  return readFileSync(join(root, 'team.results.csv'), 'utf8')
    .trim()
    .split(/\r?\n/)
    .slice(1)
    .map(line => line.split(','))
}

try {
  writeFileSync(join(root, 'invoices.txt'), prompt)
  if (positionals.length === 0 || positionals.includes('speed')) await runSpeed()
  if (positionals.length === 0 || positionals.includes('team')) await runTeam()
} finally {
  for (const id of readdirSync(root).flatMap(name => findPeers(join(root, name)))) process.kill(id, 'SIGKILL')
  model.close().closeAllConnections()
  rmSync(root, { recursive: true, maxRetries: 5 })
}
