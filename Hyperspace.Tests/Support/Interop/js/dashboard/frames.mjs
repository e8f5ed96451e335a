// Usage: node frames.mjs LINK TOKEN SECONDS PEERS EVENTS
// Measures the dashboard's first paint and its main-thread time per frame, with PEERS peers and EVENTS events per second. The peers and events are
// simulated. All other responses come from a real peer.
import { readFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { extname } from 'node:path'
import { WebSocketServer } from 'ws'
import { launch } from './browser.mjs'

const [link, token, seconds, peers, events] = process.argv.slice(2)
const files = new URL('../../../../../Hyperspace.Host/Endpoints/Dashboard/files/', import.meta.url)
const types = { '.html': 'text/html', '.js': 'text/javascript', '.css': 'text/css', '.svg': 'image/svg+xml' }
const interval = 250

const neighbours = Array.from({ length: Number(peers) }, (_, i) => ({
  peerId: '12D3KooW' + String(i * 7919).padStart(44, 'ABCDEFGHJKLMNPQRSTUVWXYZabcdefghijkmnopqrstuvwxyz'),
  latencyMs: 1 + ((i * 37) % 400),
  path: 'direct',
  relay: null,
  limited: false,
  reputation: ((i * 13) % 100) / 100,
  distrusted: i % 97 === 0,
  agentVersion: 'hyperspace/0.1.0',
}))

let number = 0
const createEvent = () => ({
  number: ++number,
  at: new Date().toISOString(),
  kind: number % 2 ? 'sale' : 'call',
  name: 'search',
  peerId: neighbours[(number * 31) % neighbours.length].peerId,
  sessionId: null,
  amount: 0.001,
  currency: 'USDC',
  ok: number % 20 !== 0,
  durationMs: 3,
  error: null,
})

async function respond(text) {
  const { id, method } = JSON.parse(text)
  if (method === 'node.neighbours') return JSON.stringify({ jsonrpc: '2.0', id, result: neighbours })
  const reply = await fetch(new URL('/rpc', link), { method: 'POST', headers: { authorization: `Bearer ${token}` }, body: text })
  return reply.text()
}

const server = createServer(async (request, response) => {
  if (request.url.startsWith('/proof')) return response.writeHead(204, Object.fromEntries((await fetch(new URL(request.url, link))).headers)).end()
  const path = request.url === '/' ? 'index.html' : request.url.slice(1)
  response.setHeader('content-type', types[extname(path)])
  response.end(readFileSync(new URL(path, files)))
})
new WebSocketServer({ server }).on('connection', socket => {
  socket.on('message', async text => socket.send(await respond(String(text))))
  const batch = () => Array.from({ length: (Number(events) * interval) / 1000 }, createEvent)
  const timer = setInterval(() => socket.send(JSON.stringify({ jsonrpc: '2.0', method: 'node.events', params: { events: batch(), leftOut: 0 } })), interval)
  socket.on('close', () => clearInterval(timer))
})
await new Promise(listening => server.listen(0, '127.0.0.1', listening))

/** Returns the main thread's CPU time between consecutive committed frames, in milliseconds, sorted ascending. */
function getFrameTimes({ traceEvents }) {
  const threadOf = event => `${event.pid} ${event.tid}`
  const frames = traceEvents.filter(e => e.name === 'BeginCommitCompositorFrame')
  const page = threadOf(frames[0])
  const ends = frames.filter(e => threadOf(e) === page).map(e => e.ts).sort((a, b) => a - b)
  const work = new Array(ends.length - 1).fill(0)
  let frame = 0
  for (const task of traceEvents.filter(e => e.name === 'RunTask' && e.ph === 'X' && threadOf(e) === page).sort((a, b) => a.ts - b.ts)) {
    while (frame < work.length && task.ts >= ends[frame + 1]) frame++
    if (frame < work.length && task.ts >= ends[0]) work[frame] += task.tdur / 1000
  }
  return work.sort((a, b) => a - b)
}

const browser = await launch()
try {
  const context = await browser.newContext({ viewport: { width: 1440, height: 900 } })
  const page = await context.newPage()
  await page.goto(link)
  await page.getByRole('heading', { level: 1, name: 'Overview' }).waitFor()

  // Measure the first paint in a running browser with the cache disabled.
  const paints = []
  const session = await context.newCDPSession(page)
  await session.send('Network.setCacheDisabled', { cacheDisabled: true })
  for (let i = 0; i < 11; i++) {
    await page.reload()
    await page.getByRole('heading', { level: 1, name: 'Overview' }).waitFor()
    await page.waitForFunction(() => performance.getEntriesByName('first-contentful-paint').length > 0)
    paints.push(await page.evaluate(() => performance.getEntriesByName('first-contentful-paint')[0].startTime))
  }

  await page.addInitScript(key => localStorage.setItem('hyperspace-key', key), await page.evaluate(() => localStorage.getItem('hyperspace-key')))
  await page.goto(`http://127.0.0.1:${server.address().port}/#/network`)
  await page.getByText(`Show all ${Number(peers).toLocaleString('en-US')}`).waitFor()
  await browser.startTracing(page, { categories: ['toplevel', 'devtools.timeline', 'disabled-by-default-devtools.timeline'] })
  await new Promise(done => setTimeout(done, Number(seconds) * 1000))
  const work = getFrameTimes(JSON.parse((await browser.stopTracing()).toString()))
  const at = share => work[Math.min(work.length - 1, Math.floor(share * work.length))] ?? null
  console.log(JSON.stringify({ firstPaintMs: paints.sort((a, b) => a - b)[5], frames: work.length, p50Ms: at(0.5), p95Ms: at(0.95), p99Ms: at(0.99), mostMs: at(1) }))
} finally {
  await browser.close()
  server.closeAllConnections()
  server.close()
}
