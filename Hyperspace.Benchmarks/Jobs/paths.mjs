// Files from one program's path to another's, including each program's exchange with its own peer. Every scenario is compared with --baseline.
import { execFile } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { residentMiB } from './files.mjs'
import { Testbed, freePort, now, until } from './testbed.mjs'

const megabytes = 200
const rounds = 3
const run = promisify(execFile)

const median = values => values.toSorted((a, b) => a - b)[values.length >> 1]
const checkoutOf = bed => fileURLToPath(new URL('../../../..', bed.options.sdk))

/** Returns the CPU seconds of running processes, and of the finished children of those and of this process. */
function cpuSeconds(children) {
  const read = (pid, first) => readFileSync(`/proc/${pid}/stat`, 'utf8').split(') ')[1].split(' ').slice(first, 15).reduce((sum, ticks) => sum + ticks / 100, 0)
  return children.reduce((sum, { pid }) => sum + read(pid, 11), read('self', 13))
}

/** Copies a new file in each round, after a small one for a warm-up. Returns the medians, and the peak growth of any process. */
async function measure(bed, children, copy) {
  const [source, target] = ['source.bin', 'target.bin'].map(name => join(bed.folder, name))
  const [cpu, seconds] = [[], []]
  let growth = 0
  for (const size of [1, ...Array(rounds).fill(megabytes)]) {
    const bytes = randomBytes(size * 1e6)
    writeFileSync(source, bytes, { flush: true })
    rmSync(target, { force: true })
    const memory = children.map(child => residentMiB({ child }))
    const timer = setInterval(() => (growth = Math.max(growth, ...children.map((child, index) => size > 1 && residentMiB({ child }) - memory[index]))), 50)
    const [cpuBefore, start] = [cpuSeconds(children), now()]
    await copy(source, target).finally(() => clearInterval(timer))
    seconds.push(now() - start)
    // A server counts its child's time only after that child's exit.
    await delay(200)
    cpu.push(cpuSeconds(children) - cpuBefore)
    if (!bytes.equals(readFileSync(target))) throw new Error('The file is damaged.')
  }
  return { cpu: median(cpu.slice(1)), seconds: median(seconds.slice(1)), growth }
}

async function measureScp(bed) {
  const sshd = '/usr/sbin/sshd'
  if (!existsSync(sshd)) return undefined
  const [key, port] = [join(bed.folder, 'key'), await freePort()]
  await run('ssh-keygen', ['-q', '-t', 'ed25519', '-N', '', '-f', key])
  const settings = { ListenAddress: `127.0.0.1:${port}`, HostKey: key, AuthorizedKeysFile: `${key}.pub`, StrictModes: 'no', PidFile: 'none', Subsystem: 'sftp internal-sftp' }
  const server = await bed.spawn('sshd', sshd, ['-D', '-e', '-f', '/dev/null', ...Object.entries(settings).map(setting => `-o${setting.join('=')}`)])
  const scp = (...paths) => run('scp', ['-F', 'none', '-i', key, '-P', `${port}`, '-oStrictHostKeyChecking=no', '-oUserKnownHostsFile=/dev/null', '-oBatchMode=yes', ...paths])
  await until('sshd to start', () => scp(key, `127.0.0.1:${key}.copy`))
  return measure(bed, [server], (source, target) => scp(source, `127.0.0.1:${target}`))
}

// Each program takes a data directory and a path. It uploads the path and prints the reference, or saves the reference that follows.
const programs = {
  typescript: bed => [process.execPath, '--input-type=module', '-e', `
    const { files } = new (await import(${JSON.stringify(bed.options.sdk)})).Hyperspace({ data: process.argv[1] })
    const [path, reference] = process.argv.slice(2)
    console.log(JSON.stringify(await (reference ? files.open(JSON.parse(reference)).save(path) : files.upload(path))))`],

  python: bed => ['python3', '-c', `if True:
    import json, sys
    sys.path.insert(0, ${JSON.stringify(join(checkoutOf(bed), 'sdk/python'))})
    from hap_sdk import SyncHAPClient
    files = SyncHAPClient(data=sys.argv[1]).files
    print(json.dumps(files.open(json.loads(sys.argv[3])).save(sys.argv[2]) if sys.argv[3:] else files.upload(sys.argv[2])))`],

  async csharp(bed) {
    const folder = join(bed.folder, 'copy')
    mkdirSync(folder)
    writeFileSync(join(folder, 'copy.cs'), `#:project ${join(checkoutOf(bed), 'Hyperspace.Client')}
      #:property PublishAot=false
      using Hyperspace.Client;
      using var client = new HyperspaceClient(new() { DataDirectory = args[0] });
      using var target = args.Length > 2 ? File.Create(args[1]) : null;
      if (target is null) Console.Write((await client.UploadAsync(args[1])).ToJsonElement());
      else await client.DownloadAsync(System.Text.Json.JsonElement.Parse(args[2]), target);`)
    await run('dotnet', ['build', 'copy.cs', '-c', 'Release', '-o', 'bin', '--disable-build-servers'], { cwd: folder })
    return ['dotnet', join(folder, 'bin/copy.dll')]
  },
}

export function pathScenarios({ connect, runTask }) {
  async function startPair(bed, roundTripMs) {
    const [caller, seller] = await Promise.all(['caller', 'seller'].map(name => bed.startPeer(name)))
    await connect(caller, roundTripMs ? { id: seller.id, port: await bed.startDelayProxy(seller.port, roundTripMs) } : seller)
    return [caller, seller]
  }

  async function serve(bed, seller, work) {
    const offer = await seller.api.recursive.serve('copy', work, { price: 0.001, audience: 'public' })
    bed.defer(() => offer.close({ timeoutMs: 0 }))
    return offer.id
  }

  const withSdk = name => async bed => {
    const [command, ...args] = await programs[name](bed)
    const [caller, seller] = await startPair(bed)
    const worker = await serve(bed, seller, async ({ data }) => void (await run(command, [...args, seller.data, data.target, JSON.stringify(data.file)])))
    return measure(bed, [caller.child, seller.child], async (source, target) => {
      const file = caller.api.files.open(JSON.parse((await run(command, [...args, caller.data, source])).stdout))
      await runTask(bed, caller, { task: { file, target }, worker, budget: 1 })
    })
  }

  async function withCommands(bed) {
    const [caller, seller] = await startPair(bed)
    const move = ['sh', '-c', `mv "$HYPERSPACE_FILES"/input-1* ${join(bed.folder, 'target.bin')}`]
    const args = ['task', 'serve', 'copy', '--price', '0.001', '--audience', 'public', '--no-sandbox', '--data', seller.data, '--', ...move]
    const server = await bed.spawn('worker', bed.options.program, args, { env: { HYPERSPACE_APPROVE: '1' } })
    await until('the worker', async () => JSON.stringify(await seller.api.tool.list()).includes('task.copy'))
    return measure(bed, [caller.child, seller.child, server], source =>
      bed.command(caller, 'task', 'run', 'Copy.', '--worker', `${seller.id}/task.copy`, '--budget', '1', '--file', source))
  }

  async function sendSmallFiles(bed) {
    const [caller, seller] = await startPair(bed, 100)
    const worker = await serve(bed, seller, ({ files }) => files.length)
    const seconds = []
    for (const count of [1, ...Array(rounds).fill(400)]) {
      const [task, start] = [Array.from({ length: count }, () => randomBytes(20_000)), now()]
      if ((await runTask(bed, caller, { task, worker, budget: 1 })).output !== count) throw new Error('A file is missing.')
      seconds.push(now() - start)
    }
    return { seconds: median(seconds.slice(1)) }
  }

  async function runAlone(options, scenario) {
    const bed = new Testbed({ ...options, cutoff: 600 })
    try {
      return await scenario(bed)
    } finally {
      await bed.stop()
    }
  }

  const compare = (scenario, judge) => async ({ options }) => {
    if (!options.baseline) throw new Error('Pass --baseline and --sdk.')
    const after = await runAlone(options, scenario)
    const before = await runAlone({ ...options, program: options.baseline, sdk: options.baselineSdk }, scenario)
    return { count: 1, done: 1, failures: {}, seconds: after.seconds, ...(await judge(after, before, options)) }
  }

  async function judgeCpu(after, before, options) {
    const describe = ({ cpu, seconds }) => `${cpu.toFixed(1)} CPU-seconds in ${seconds.toFixed(1)} s`
    const scp = await runAlone(options, measureScp)
    const note = `${describe(after)} against ${describe(before)}; scp ${scp ? describe(scp) : 'needs sshd'}; peak growth ${Math.round(after.growth)} MiB`
    return { note, isMet: after.growth <= 64, target: { value: after.cpu / before.cpu, max: 0.55, unit: '×' } }
  }

  return {
    ...Object.fromEntries(Object.keys(programs).map(name => [`path-${name}`, compare(withSdk(name), judgeCpu)])),
    'path-commands': compare(withCommands, judgeCpu),
    'path-small-files': compare(sendSmallFiles, (after, before) => ({
      note: `against ${before.seconds.toFixed(1)} s`,
      target: { value: after.seconds / before.seconds, max: 0.35, unit: '×' },
    })),
  }
}
