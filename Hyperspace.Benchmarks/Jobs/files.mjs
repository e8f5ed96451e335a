// The scenarios with large files. The handlers run in this process, and stream their files.
import { execFileSync } from 'node:child_process'
import { createHash, randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { connect as dial, createServer } from 'node:net'
import { createInterface } from 'node:readline'

const megabyte = 1_000_000
const rounds = 5

const median = values => values.toSorted((a, b) => a - b)[values.length >> 1]
export const residentMiB = ({ child }) => readFileSync(`/proc/${child.pid}/status`, 'utf8').match(/VmRSS:\s*(\d+)/)[1] / 1024

async function* generate(megabytes) {
  for (let sent = 0; sent < megabytes; sent++) yield randomBytes(megabyte)
}

// A changed file has another hash, so every step's output must travel.
async function* appendByte(file) {
  yield* file.stream()
  yield Buffer.of(1)
}

/** Returns a function that times a download over a plain libp2p stream between two processes, in seconds. */
async function startPlainStream(bed) {
  const build = ['build', `${import.meta.dirname}/../Net`, '-c', 'Release', '-t:Build', '-getProperty:TargetPath']
  const program = execFileSync('dotnet', build, { encoding: 'utf8' }).trim()
  const start = async name => {
    const child = await bed.spawn(name, 'dotnet', [program], { stdio: ['pipe', 'pipe', 'inherit'] })
    const lines = createInterface(child.stdout)[Symbol.asyncIterator]()
    const read = async () => JSON.parse((await lines.next()).value)
    const ask = async request => {
      child.stdin.write(`${JSON.stringify(request)}\n`)
      for (let line = await read(); ; line = await read()) if ('ok' in line) return line
    }
    return { ...(await read()), ask }
  }
  const [server, client] = await Promise.all(['net-server', 'net-client'].map(start))
  await client.ask({ cmd: 'dial', ma: server.addrs[0] })
  return async download => (await client.ask({ cmd: 'perf', peer: server.peerId, download })).downloadMs / 1000
}

export function fileScenarios({ batch, connect, runTask }) {
  async function serve(bed, peer, work) {
    const offer = await peer.api.recursive.serve('convert', work, { price: 0.001, atOnce: 4, audience: 'public' })
    bed.defer(() => offer.close({ timeoutMs: 0 }))
    return offer.id
  }

  async function assertIntact(file, size) {
    const hash = createHash('sha256')
    for await (const piece of file.stream()) hash.update(piece)
    if (file.size !== size || hash.digest('hex') !== file.$file) throw new Error('The file is damaged.')
  }

  return {
    async 'file-chain'(bed) {
      const peers = await Promise.all(['caller', 'a', 'b', 'c'].map(name => bed.startPeer(name)))
      const [caller, ...sellers] = peers
      await Promise.all(sellers.map(seller => connect(caller, seller)))
      const workers = await Promise.all(sellers.map(seller => serve(bed, seller, ({ data }) => appendByte(data))))
      const steps = workers.map((tool, index) => ({ id: `s${index}`, tool, input: { $from: index ? `s${index - 1}` : 'input' } }))
      const run = async size => assertIntact((await runTask(bed, caller, { task: generate(size), plan: { steps }, budget: 1 })).output, size * megabyte + 3)
      await run(0)
      const before = peers.map(residentMiB)
      let growth = peers.map(() => 0)
      const timer = setInterval(() => (growth = peers.map((peer, index) => Math.max(growth[index], residentMiB(peer) - before[index]))), 20)
      const result = await batch(bed, 1, () => run(200)).finally(() => clearInterval(timer))
      return { ...result, target: { value: Math.max(...growth), max: 64, unit: ' MiB' }, note: `peak growth: ${growth.map(Math.round).join(', ')} MiB` }
    },

    async 'file-transfer'(bed) {
      const [caller, seller, timePlain] = await Promise.all([bed.startPeer('caller'), bed.startPeer('seller'), startPlainStream(bed)])
      await connect(caller, seller)
      const worker = await serve(bed, seller, ({ data }) => data.size)
      const [results, plain] = [[], []]
      for (let round = 0; round < rounds; round++) {
        const task = await caller.api.files.upload(generate(200))
        results.push(await batch(bed, 1, () => runTask(bed, caller, { task, worker, budget: 1 })))
        plain.push(await timePlain(task.size))
      }
      const [seconds, ideal] = [median(results.map(result => result.seconds)), median(plain)]
      return { ...(results.find(result => !result.done) ?? results[0]), seconds, ideal, target: { value: seconds / ideal, max: 2, unit: '×' } }
    },

    async 'file-reuse'(bed) {
      const [caller, seller] = await Promise.all(['caller', 'seller'].map(name => bed.startPeer(name)))
      const sockets = []
      const proxy = createServer(inbound => {
        const outbound = dial(seller.port, '127.0.0.1').on('error', () => inbound.destroy())
        sockets.push(inbound.on('error', () => outbound.destroy()))
        inbound.pipe(outbound).pipe(inbound)
      })
      await once(proxy.listen(0, '127.0.0.1'), 'listening')
      bed.defer(() => proxy.close())
      await connect(caller, { id: seller.id, port: proxy.address().port })
      const tool = await serve(bed, seller, ({ data }) => data.file.size)
      const steps = Array.from({ length: 100 }, (_, page) => ({ id: `s${page}`, tool, input: { page, file: { $from: 'input' } } }))
      const result = await batch(bed, 1, () => runTask(bed, caller, { task: generate(20), plan: { steps }, budget: 1 }))
      const copies = sockets.reduce((sum, socket) => sum + socket.bytesRead, 0) / (20 * megabyte)
      if (result.done && copies < 1) throw new Error('The file bypassed the proxy.')
      return { ...result, target: { value: copies, max: 1.1, unit: ' copies' } }
    },
  }
}
