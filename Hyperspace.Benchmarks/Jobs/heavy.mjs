// The CPU time of a cluster's leader per empty task or call, against one SQLite peer in the same run. These scenarios have no cutoff.
import { execFileSync } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { mkdtempSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { cpuMs, freePort, now, until } from './testbed.mjs'

const atOnce = 32
const price = 0.00001
const idleMs = 3000

async function runAll(count, runItem) {
  let next = 0
  const lane = async () => {
    while (next++ < count) await runItem()
  }
  await Promise.all(Array.from({ length: atOnce }, lane))
}

/** Returns a process's CPU time per item in milliseconds, after as many items again have warmed it up. Its idle use is subtracted. */
async function measure(count, peer, runItem) {
  await runAll(count, runItem)
  const [before, start] = [cpuMs(peer), now()]
  await runAll(count, runItem)

  // The ledger and the call history follow with a delay.
  await delay(idleMs)
  const [after, busyMs] = [cpuMs(peer), 1000 * (now() - start)]
  await delay(idleMs)
  return (after - before - ((cpuMs(peer) - after) * busyMs) / idleMs) / count
}

/** Puts nginx in front of a node's listeners, and returns a function that connects a service through it. */
async function connectService(bed, node, listeners) {
  const [folder, port] = [mkdtempSync(join(bed.folder, 'nginx-')), await freePort()]
  execFileSync('openssl', ['req', '-x509', '-newkey', 'ed25519', '-nodes', '-subj', '/CN=peer', '-keyout', 'key.pem', '-out', 'key.pem'], { cwd: folder, stdio: 'pipe' })
  const upstream = `upstream peer { least_conn; ${listeners.map(({ remote }) => `server ${remote};`).join(' ')} }`
  const proxy = 'proxy_pass http://peer; proxy_set_header X-Forwarded-Proto $scheme; proxy_buffering off; proxy_http_version 1.1;'
  const server = `server { listen 127.0.0.1:${port} ssl; ssl_certificate key.pem; ssl_certificate_key key.pem; location / { ${proxy} } }`
  writeFileSync(join(folder, 'nginx.conf'), `daemon off; pid nginx.pid; events {} http { access_log off; ${upstream} ${server} }`)
  await bed.spawn('nginx', 'nginx', ['-p', folder, '-c', 'nginx.conf', '-e', 'stderr'], { stopSignal: 'SIGTERM' })

  // The certificate is self-signed, and the traffic stays on loopback.
  process.env.NODE_TLS_REJECT_UNAUTHORIZED = '0'
  const { Hyperspace } = await import(bed.options.sdk)
  const { stdout } = await bed.command(node, 'token', 'create', 'shop', '--scope', 'provider', '--remote', '--limit', '2', '--task-type', 'convert')
  return () => {
    const client = new Hyperspace({ url: `https://127.0.0.1:${port}`, token: stdout.trim() })
    bed.defer(() => client.close())
    return client
  }
}

async function runTask(client) {
  const { status, error } = await client.recursive.run({ task: 'x', taskType: 'convert', budget: price })
  if (status !== 'completed') throw new Error(error ?? status)
}

const offerOf = async (buyer, seller, name) => (await buyer.api.tool.list({ includeCircles: true })).find(({ id }) => id.startsWith(seller.id) && id.includes(name))

// Each workload prepares a node and returns the function that runs one item.
const workloads = {
  async 'sells-tasks'(bed, node, connect, partner) {
    for (let worker = 0; worker < 3; worker++) await connect().recursive.serve('convert', () => '', { price, atOnce })
    await until('the offer', () => offerOf(partner, node, 'convert'))
    return () => runTask(partner.api)
  },

  async 'buys-tasks'(bed, node, connect, partner) {
    await partner.api.recursive.serve('convert', () => '', { price, atOnce: 64 })
    await until('the offer', () => offerOf(node, partner, 'convert'))
    const client = connect()
    return () => runTask(client)
  },

  async 'sells-calls'(bed, node, connect, partner) {
    const server = createServer((request, response) => request.resume().on('end', () => response.end('{}'))).listen(0, '127.0.0.1')
    await once(server, 'listening')
    bed.defer(() => server.close().closeAllConnections())
    await bed.command(node, 'tools', 'add', 'echo', 'Return nothing.', '--url', `http://127.0.0.1:${server.address().port}`, '--price', `${price}`)
    const { id: toolId } = await until('the offer', () => offerOf(partner, node, 'echo'))
    const { id: sessionId } = await partner.api.state.begin({ budget: 1 })
    return async () => {
      const { ok, error } = await partner.api.tool.invoke({ toolId, sessionId, params: { item: randomUUID() }, maxPrice: price })
      if (!ok) throw new Error(error)
    }
  },
}

export function heavyScenarios({ createCircle }) {
  async function measureNode(bed, node, listeners, workload) {
    const partner = await bed.startPeer(`partner-of-${node.name}`)
    await createCircle(partner, node)
    const runItem = await workload(bed, node, await connectService(bed, node, listeners), partner)
    return measure(bed.options.tasks ?? 3000, node, runItem)
  }

  const compare = (workload, max) => async bed => {
    const listener = async () => {
      const remote = `127.0.0.1:${await freePort()}`
      return { remote, args: ['--remote-listen', remote, '--behind-proxy'] }
    }
    const start = now()
    const single = await bed.startPeer('single', {}, await listener())
    const alone = await measureNode(bed, single, [single], workload)
    const { leader, followers } = await bed.startCluster(await listener(), await listener(), await listener())
    const leading = await measureNode(bed, leader, [leader, ...followers], workload)
    const [count, note] = [bed.options.tasks ?? 3000, `${leading.toFixed(2)} ms against ${alone.toFixed(2)} ms`]
    return { count, done: count, failures: {}, seconds: now() - start, note, target: { value: leading / alone, max, unit: '×' } }
  }

  return Object.fromEntries(Object.entries(workloads).map(([name, workload]) => [`leader-${name}`, compare(workload, name === 'sells-calls' ? 0.5 : Infinity)]))
}
