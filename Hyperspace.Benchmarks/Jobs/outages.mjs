import { execFileSync, spawnSync } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { copyFileSync, mkdirSync, openSync, readFileSync, readlinkSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { createInterface } from 'node:readline'
import { setTimeout as delay } from 'node:timers/promises'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { parseArgs } from 'node:util'
import { readGuideSite, startNginx } from './nginx.mjs'
import { Testbed, kill, until } from './testbed.mjs'

const faults = ['database', ...['follower', 'leader'].flatMap(role => ['frozen', 'cut-off', 'vanished'].map(kind => `${role}-${kind}`))]
const usage = `Inject faults into a cluster of three processes, while a service in each SDK buys and sells tasks through nginx with the guide's configuration.
Requires Linux, root, PostgreSQL, nginx, nft, OpenSSL, Python and .NET. Runs in a network namespace of its own. Exits with code 1 if a target is missed.

Usage: node outages.mjs --build FOLDER [options] [FAULT...]

  --build FOLDER   Run the peers from this packed build or bin folder.
  --source FOLDER  Take the SDKs from this checkout, after 'dotnet build' (default: this one).
  --nginx FILE     Use this configuration instead of the guide's. It must have the guide's addresses and file names.
  --keep           Keep the data folders and logs.

Faults: ${faults.join(', ')}
PostgreSQL is away for 30 seconds. A frozen process receives SIGSTOP, a process that is cut off loses its packets, and a vanished one has both faults.`

const [lanes, buyMicro, sellMicro, databaseAwayMs, targetSeconds, cutoffSeconds] = [3, 7, 11, 30_000, 90, 150]
const text = { type: 'string' }
const { values, positionals } = parseArgs({ options: { build: text, source: text, nginx: text, keep: { type: 'boolean' } }, allowPositionals: true })
if (!values.build || positionals.some(name => !faults.includes(name))) {
  console.error(usage)
  process.exit(2)
}

// The firewall rules must never reach the machine's own network.
const namespace = readlinkSync('/proc/self/ns/net')
if ((process.env.OUTAGES_OUTER_NAMESPACE ?? namespace) === namespace) {
  const env = { ...process.env, OUTAGES_OUTER_NAMESPACE: namespace }
  process.exit(spawnSync('unshare', ['--net', ...process.argv], { env, stdio: 'inherit' }).status ?? 1)
}

const pathOf = relative => fileURLToPath(new URL(relative, import.meta.url))
const run = (command, args, options) => execFileSync(command, args, { stdio: ['pipe', 2, 2], ...options })
const source = resolve(values.source ?? pathOf('../..'))
const sdk = pathToFileURL(join(source, 'sdk/typescript/dist/esm/index.js')).href
const bed = new Testbed({ program: resolve(values.build, 'hyperspace'), sdk, keep: values.keep })
for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => bed.stop().finally(() => process.exit(130)))

/** Replaces the namespace's firewall rules. */
function filter(...rules) {
  run('nft', ['-f', '-'], { input: `flush ruleset\ntable inet outages { chain output { type filter hook output priority 0\n${rules.join('\n')}\n}\n}\n` })
}

/** Returns the command of each SDK's service. */
function buildShops() {
  run(process.execPath, ['build.mjs'], { cwd: join(source, 'sdk/typescript') })
  const folder = join(bed.folder, 'shop')
  mkdirSync(folder)
  copyFileSync(pathOf('shop/Shop.cs'), join(folder, 'Shop.cs'))

  // The assemblies of a packed build load only together with its runtime.
  const client = join(source, 'Hyperspace.Host/bin/Debug/net11.0')
  const references = ['Hyperspace.Client', 'Microsoft.Extensions.AI.Abstractions'].map(name => `<Reference Include="${join(client, name)}.dll" />`)
  const settings = '<TargetFramework>net11.0</TargetFramework><ImplicitUsings>enable</ImplicitUsings><Nullable>enable</Nullable><NuGetAudit>false</NuGetAudit>'
  const project = `<Project Sdk="Microsoft.NET.Sdk.Web"><PropertyGroup>${settings}</PropertyGroup><ItemGroup>${references.join('')}</ItemGroup></Project>`
  writeFileSync(join(folder, 'shop.csproj'), project)
  run('dotnet', ['build', '--disable-build-servers', '--verbosity', 'quiet', '--output', 'out', '-p:UseAppHost=false'], { cwd: folder })
  const python = [execFileSync('python3', ['-c', 'import sys; print(sys.executable)'], { encoding: 'utf8' }).trim(), pathOf('shop/shop.py')]
  return { typescript: [process.execPath, pathOf('shop/shop.mjs'), sdk], python, 'python-sync': python, csharp: ['dotnet', join(folder, 'out/shop.dll')] }
}

async function setUp() {
  run('ip', ['link', 'set', 'lo', 'up'])
  const shops = buildShops()
  // A group of its own lets the firewall recognize all sockets of a process.
  const machines = [1, 2, 3].map(n => ({ address: `127.0.1.${n}`, gid: 61_000 + n }))
  const options = machines.map(machine => ({ ...machine, args: ['--remote-listen', `${machine.address}:7425`, '--behind-proxy', '--cluster-listen', `${machine.address}:7426`] }))
  const { leader, followers, database } = await bed.startCluster(...options)
  const partner = await bed.startPeer('partner')
  await partner.api.circle.create({ name: 'team' })
  await leader.api.circle.join({ ticket: (await partner.api.circle.invite({ name: 'team' })).ticket })
  const convert = ({ answers, ask }) => delay(1000, answers.length > 0 ? answers[0].answer : ask('Which format?'))
  await partner.api.recursive.serve('convert', convert, { price: buyMicro / 1e6, atOnce: 32 })
  const types = Object.keys(shops).flatMap(name => ['--task-type', name])
  const { stdout } = await bed.command(leader, 'token', 'create', 'shop', '--scope', 'provider', '--remote', '--limit', '2', ...types)
  const site = values.nginx ? readFileSync(values.nginx, 'utf8') : readGuideSite()
  const certificate = await startNginx(bed, site.replaceAll('10.0.0.', '127.0.1.'))
  const trust = { NODE_EXTRA_CA_CERTS: certificate, SSL_CERT_FILE: certificate }
  const env = { HYPERSPACE_URL: 'https://127.0.0.1:8443', HYPERSPACE_TOKEN: stdout.trim(), PYTHONPATH: join(source, 'sdk/python'), ...trust }
  return { shops, env, partner, database, processes: [leader, ...followers] }
}

/** Starts a service, and the partner's purchases from it. Each item has its lane, its times, and its error if it was lost or not paid exactly once. */
async function startShop({ env, partner }, name, [command, ...args]) {
  const stdio = ['pipe', 'pipe', openSync(join(bed.folder, `${name}.log`), 'a')]
  const child = await bed.spawn(name, command, [...args, name, `${lanes}`, `${sellMicro / 1e6}`], { env, stdio })
  const shop = { name, child, bought: [], sold: [] }
  const record = (items, micro, { lane, startedAt, answer, output, spent = 0, error }) => {
    const isRight = output === answer && Math.round(spent * 1e6) === micro
    items.push({ lane, startedAt, endedAt: Date.now(), spent, error: error ?? (isRight ? undefined : `Received ${JSON.stringify(output)} for ${spent} USDC.`) })
  }
  createInterface(child.stdout).on('line', line => record(shop.bought, 2 * buyMicro, JSON.parse(line)))
  await until(`the first purchase of ${name}`, async () => shop.bought.length > 0)
  let isOpen = true
  const buy = async lane => {
    while (isOpen) {
      const [startedAt, answer] = [Date.now(), randomUUID()]
      const result = await partner.api.recursive.run({ task: answer, taskType: name, budget: 0.01 }).catch(error => delay(1000, { error: error.message }))
      record(shop.sold, sellMicro, { ...result, lane, startedAt, answer })
    }
  }
  const buying = Promise.all(Array.from({ length: lanes }, (_, lane) => buy(lane)))
  const close = async () => {
    isOpen = false
    await buying
    child.stdin.end()
    await until(`${name} to exit`, async () => child.exitCode !== null)
  }
  return Object.assign(shop, { close })
}

/** Returns the seconds from a fault until each lane has finished an item that began after `since`, or Infinity. */
function timeToContinue(items, faultAt, since) {
  const firstOf = lane => items.find(item => item.lane === lane && item.startedAt > since && !item.error)?.endedAt ?? Infinity
  return (Math.max(...Array.from({ length: lanes }, (_, lane) => firstOf(lane))) - faultAt) / 1000
}

async function measure(cluster, fault) {
  const { processes, database } = cluster
  const entries = await until('three members', async () => {
    const listed = await processes[0].api.node.processes()
    return listed.filter(({ state }) => state === 'member').length === 2 && listed
  })
  const victim = processes.find(({ child }) => child.pid === entries[fault.startsWith('leader') ? 0 : 1].process)

  // All workers and waiting programs connect through the victim.
  if (fault !== 'database') filter(`ip daddr != ${victim.address} tcp dport 7425 reject with tcp reset`)
  const shops = await Promise.all(Object.entries(cluster.shops).map(([name, command]) => startShop(cluster, name, command)))
  await until('the first sales', async () => shops.every(({ sold }) => sold.length >= lanes))
  filter(...(/cut-off|vanished/.test(fault) ? [`meta skgid ${victim.gid} drop`, `ip daddr ${victim.address} drop`, `tcp dport ${victim.port} drop`] : []))
  if (/frozen|vanished/.test(fault)) victim.child.kill('SIGSTOP')
  const faultAt = Date.now()
  if (fault === 'database') {
    await database.kill()
    await delay(databaseAwayMs)
    await database.start()
  }

  const since = Date.now()
  const timesOf = shop => [shop.bought, shop.sold].map(items => timeToContinue(items, faultAt, since))
  while (!shops.flatMap(timesOf).every(Number.isFinite) && Date.now() - faultAt < 1000 * cutoffSeconds) await delay(250)
  const times = shops.map(timesOf)
  const hasRecovered = times.flat().every(Number.isFinite)

  // The fault lasts until all work has ended, so that an item which reaches the victim later also counts.
  if (hasRecovered) await Promise.all(shops.map(shop => shop.close()))
  let isMet = hasRecovered
  for (const [index, { name, bought, sold }] of shops.entries()) {
    const items = [...bought, ...sold]
    const errors = items.flatMap(({ error }) => error ?? [])
    const longest = Math.max(...items.map(({ startedAt, endedAt }) => endedAt - startedAt)) / 1000
    const seconds = [...times[index], longest]
    console.log(`| ${fault} | ${name} | ${seconds.map(time => `${time.toFixed(0)} s`).join(' | ')} | ${bought.length} | ${sold.length} | ${errors.length} |`)
    if (errors.length > 0) console.error(`  ${errors[0]}`)
    isMet &&= errors.length === 0 && Math.max(...seconds) <= targetSeconds
    cluster.owedMicro += Math.round(1e6 * (bought.reduce((sum, { spent }) => sum + spent, 0) - sold.reduce((sum, { spent }) => sum + spent, 0)))
  }
  if (!hasRecovered) throw new Error(`The work did not continue within ${cutoffSeconds} s.`)
  if (fault !== 'database') {
    await kill(victim.child)
    filter()
    await bed.startProcess(victim)
  }
  return isMet
}

let isMet = true
try {
  const cluster = { ...(await setUp()), owedMicro: 0 }
  console.log('| Fault | SDK | Buys again after | Sells again after | Longest task | Bought | Sold | Errors |\n|---|---|--:|--:|--:|--:|--:|--:|')
  for (const fault of positionals.length > 0 ? positionals : faults) isMet = (await measure(cluster, fault)) && isMet
  const { agree, owed } = await bed.compareLedgers()
  const expected = Math.abs(cluster.owedMicro) / 1e6
  console.log(`The ledgers ${agree ? 'agree' : 'disagree'} on ${owed} USDC. The tasks' results add up to ${expected} USDC.`)
  isMet &&= agree && owed === expected
} catch (error) {
  console.error(error)
  isMet = false
} finally {
  await bed.stop()
}
process.exit(isMet ? 0 : 1)
