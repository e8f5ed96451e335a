// Tests the SDK against a fake peer that drops responses, restarts or is absent. See also the tests with real peers in Hyperspace.Tests.Interop.
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { createHash, createHmac } from 'node:crypto'
import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { createRequire } from 'node:module'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { promisify } from 'node:util'
import { Hyperspace, HyperspaceError, methods } from '../dist/esm/index.js'

const folder = mkdtempSync(join(tmpdir(), 'hyperspace-sdk-'))
const peers = []
after(() => {
  // A failed test leaves its peer open.
  for (const peer of peers) peer.close()
  rmSync(folder, { recursive: true })
})

/** Starts a fake peer that passes each call to `handler` and records the calls. */
async function startFakePeer(handler) {
  const calls = []
  const server = createServer(async (request, response) => {
    if (request.method === 'GET') {
      const nonce = new URL(request.url, peer.url).searchParams.get('nonce')
      const proof = createHmac('sha256', createHash('sha256').update('t').digest()).update(`127.0.0.1:${bound} ${nonce}`).digest('hex')
      return response.writeHead(204, { 'Hyperspace-Proof': proof }).end()
    }
    const parts = []
    for await (const part of request) parts.push(part)
    const call = JSON.parse(Buffer.concat(parts).toString())
    calls.push(call)
    handler(response, call, calls.length)
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const { port: bound } = server.address()
  const peer = {
    calls,
    url: `http://127.0.0.1:${bound}`,
    close: () =>
      new Promise(resolve => {
        server.close(resolve)
        server.closeAllConnections()
      }),
  }
  peers.push(peer)
  return peer
}

const reply = (response, id, result) => response.end(JSON.stringify({ jsonrpc: '2.0', id, result }))
const dropFirstResponse = (response, { id }, count) => (count === 1 ? response.destroy() : reply(response, id, { ok: true, trace: [] }))

test('a listener that does not know the token receives no call', async () => {
  const peer = await startFakePeer((response, { id }) => reply(response, id, {}))
  await assert.rejects(new Hyperspace({ url: peer.url, token: 'other' }).node.info(), { code: 'UNAUTHORIZED' })
  assert.deepEqual(peer.calls, [])
})

test('a burst of tasks without a worker costs two more requests and logs one warning', { timeout: 30_000 }, async t => {
  const warning = new Promise(resolve => t.mock.method(console, 'warn', resolve))
  const progress = { waitReason: "no worker is known for task type 'typo'" }
  const peer = await startFakePeer(async (response, { id, params }) => {
    if (params.task && params.wait !== false) await warning
    reply(response, id, { taskId: 'task_1', progress })
  })
  const { recursive } = new Hyperspace({ url: peer.url, token: 't' })
  await Promise.all(['a', 'b', 'c'].map(task => recursive.run({ task, taskType: 'typo' })))
  assert.match(await warning, /task_1 .* 'typo'/)
  assert.deepEqual([console.warn.mock.callCount(), peer.calls.length, new Set(peer.calls.flatMap(call => call.params.idempotencyKey ?? [])).size], [1, 5, 3])
})

test('an unpaired surrogate is sent as a replacement character', async () => {
  const peer = await startFakePeer((response, { id }) => reply(response, id, {}))
  await new Hyperspace({ url: peer.url, token: 't' }).memory.store({ content: '😀 \\ud83d \\\ud83d \ude00' })
  assert.equal(peer.calls[0].params.content, '😀 \\ud83d \\\ufffd \ufffd')
})

test('a paid call is retried with the same idempotency key after a lost response', async () => {
  const peer = await startFakePeer(dropFirstResponse)
  const hyperspace = new Hyperspace({ url: peer.url, token: 't' })
  await hyperspace.tool.invoke({ toolId: 'a/b', sessionId: 's' })
  await hyperspace.tool.invoke({ toolId: 'a/b', sessionId: 's' })
  const keys = peer.calls.map(call => call.params.idempotencyKey)
  assert.equal(keys.length, 3)
  assert.equal(keys[0], keys[1])
  assert.match(keys[0], /^sdk-auto-/)
  assert.notEqual(keys[1], keys[2])
  await hyperspace.tool.invoke({ toolId: 'a/b', sessionId: 's', idempotencyKey: 'mine' })
  assert.equal(peer.calls[3].params.idempotencyKey, 'mine')
  await peer.close()
})

test('a deleted default session is begun again with the same keys', async () => {
  const error = { code: -32001, message: 'Deleted.', data: { code: 'SESSION_NOT_FOUND' } }
  const peer = await startFakePeer((response, { id, method }, count) =>
    method === 'state.begin' || count === 4
      ? reply(response, id, { id: 's', ok: true, trace: [] })
      : response.end(JSON.stringify({ jsonrpc: '2.0', id, error })),
  )
  const hyperspace = new Hyperspace({ url: peer.url, token: 't' })
  assert.ok((await hyperspace.tool.call('a/b')).ok)
  assert.match(peer.calls[1].params.idempotencyKey, /^sdk-auto-/)
  assert.deepEqual([peer.calls[2].params, peer.calls[3].params], [peer.calls[0].params, peer.calls[1].params])
  await assert.rejects(hyperspace.tool.call('a/b', {}, { sessionId: 'mine' }), { code: 'SESSION_NOT_FOUND' })
  await hyperspace.close()
  assert.deepEqual(peer.calls.slice(4).map(call => call.method), ['tool.invoke', 'state.end'])
  await peer.close()
})

test('proxy variables are ignored', async () => {
  const answer = (response, { id }) => reply(response, id, {})
  const [peer, proxy] = [await startFakePeer(answer), await startFakePeer(answer)]
  const script = `import { Hyperspace } from '${new URL('../dist/esm/index.js', import.meta.url)}'
    const hyperspace = new Hyperspace({ url: '${peer.url}', token: 't' })
    await hyperspace.call('node.info', {})
    await hyperspace.close()`
  const env = { NODE_USE_ENV_PROXY: '1', HTTP_PROXY: proxy.url, http_proxy: proxy.url, ALL_PROXY: proxy.url }
  await promisify(execFile)(process.execPath, ['--input-type=module', '-e', script], { env })
  assert.deepEqual([peer.calls.length, proxy.calls.length], [1, 0])
})

test('a non-idempotent call is not retried and fails with CONNECTION_LOST', async () => {
  // The SDK makes an answer repeatable, by naming its round.
  const never = Object.keys(methods).filter(method => methods[method] === false && method !== 'recursive.answer')
  assert.ok(never.includes('micropayments.channel.topUp') && never.includes('tool.stream'))
  for (const method of never) {
    const peer = await startFakePeer(dropFirstResponse)
    const lost = await new Hyperspace({ url: peer.url, token: 't' }).call(method, {}).catch(error => error)
    assert.ok(lost instanceof HyperspaceError)
    assert.deepEqual([lost.code, lost.method, lost.requestId, peer.calls.length], ['CONNECTION_LOST', method, peer.calls[0].id, 1])
    await peer.close()
  }
})

/** Starts a fake peer with one session. `onCall` receives a function that answers a call, which has already added its step. */
async function startSession(onCall, output = 'ok') {
  const steps = []
  const fetched = []
  const addStep = () => steps[steps.push({ index: steps.length, name: 'a/b', input: null, output }) - 1]
  const peer = await startFakePeer((response, { id, method, params }) => {
    if (method !== 'tool.invoke') {
      if (method === 'state.get') fetched.push(steps.length - params.from)
      return reply(response, id, { id: 's', budget: { spent: steps.length }, steps: steps.length, trace: steps.slice(params.from) })
    }
    const step = addStep()
    onCall((hasStep = true) => reply(response, id, { ok: true, ...(hasStep && { step, budget: { spent: step.index + 1 } }) }))
  })
  const hyperspace = new Hyperspace({ url: peer.url, token: 't' })
  const session = await hyperspace.state.begin({ budget: 5 })
  const invoke = count => Promise.all(Array.from({ length: count }, () => hyperspace.tool.invoke({ toolId: 'a/b', sessionId: 's' })))
  return { peer, session, steps, fetched, addStep, invoke }
}

test("a session's trace is built from reordered responses, and only another client's steps are fetched", async () => {
  const waiting = []
  const { peer, session, steps, fetched, addStep, invoke } = await startSession(answer => {
    if (waiting.unshift(answer) === 20) for (const next of waiting.splice(0)) next()
  })
  await invoke(20)
  assert.deepEqual([session.trace, session.budget.spent, fetched], [steps, 20, []])
  addStep()
  await invoke(20)
  assert.deepEqual([session.trace, session.budget.spent, fetched], [steps, 41, [21]])
  await peer.close()
})

test('responses without a step fetch each step once', async () => {
  const { peer, session, steps, fetched, invoke } = await startSession(answer => answer(false))
  await invoke(50)
  assert.deepEqual([session.trace, fetched.reduce((a, b) => a + b)], [steps, 50])
  await peer.close()
})

test('a burst waits in the client, and its full trace keeps the last result', async () => {
  const waiting = []
  let sentAtOnce
  const release = () => {
    sentAtOnce = waiting.length
    for (const next of waiting) next()
  }
  const { peer, session, invoke } = await startSession(answer => {
    if (sentAtOnce) answer()
    else if (waiting.push(answer) === 512) setImmediate(release)
  }, 'x'.repeat(8000))
  await invoke(600)
  assert.deepEqual([sentAtOnce, session.steps, session.trace.length, session.trace.at(-1).output.length], [512, 600, 600, 8000])
  assert.match(session.trace[0].output, /trace is full/)
  await peer.close()
})

test('tool.invoke sends the working directory unless a folder or URL is specified', async () => {
  const peer = await startFakePeer((response, { id }) => reply(response, id, { ok: true }))
  writeFileSync(join(folder, 'api-token'), 't')
  writeFileSync(join(folder, 'api-url'), `${peer.url}/`)
  const call = { toolId: 'a/b', sessionId: 's' }
  await new Hyperspace({ data: folder }).tool.invoke(call)
  await new Hyperspace({ data: folder, folder: '/srv' }).tool.invoke(call)
  await new Hyperspace({ data: folder }).tool.invoke({ ...call, folder: '/own' })
  await new Hyperspace({ url: peer.url, token: 't' }).tool.invoke(call)
  assert.deepEqual(peer.calls.map(({ params }) => params.folder), [process.cwd(), '/srv', '/own', undefined])
  await peer.close()
})

test('the client reconnects to a peer that restarts on another port', async () => {
  const first = await startFakePeer((response, { id }) => reply(response, id, { peerId: 'first' }))
  writeFileSync(join(folder, 'api-token'), 't')
  writeFileSync(join(folder, 'api-url'), `${first.url}/`)
  const hyperspace = new Hyperspace({ data: folder })
  assert.equal((await hyperspace.node.info()).peerId, 'first')
  await first.close()
  const again = hyperspace.node.info()
  const second = await startFakePeer((response, { id }) => reply(response, id, { peerId: 'second' }))
  writeFileSync(join(folder, 'api-url'), `${second.url}/`)
  assert.equal((await again).peerId, 'second')
  await second.close()
})

test('a redelivered task resends its result without running again, and a cancelled task is aborted', async () => {
  const lines = []
  const send = message => lines.at(-1).write(`${JSON.stringify({ jsonrpc: '2.0', ...message })}\n`)
  const assign = taskId => send({ method: 'recursive.task', params: { taskId, taskType: 'echo', task: taskId, sessionId: 's' } })
  const results = []
  const peer = await startFakePeer((response, { id, method, params }) => {
    if (method === 'recursive.serve') {
      lines.push(response)
      send({ id, result: { taskType: 'echo', toolId: 'a/task.echo' } })
      assign('first')
      return
    }
    results.push(`${method} ${params.taskId} ${params.output}`)
    if (results.length > 2) {
      assign('second')
      return reply(response, id, { taskId: params.taskId })
    }
    // Drop the result, and then act as a restarted peer, which does not know the task yet.
    if (results.length === 1) return response.destroy()
    response.end(JSON.stringify({ jsonrpc: '2.0', id, error: { code: -32000, message: 'Unknown task.', data: { code: 'NOT_FOUND' } } }))
    lines[0].destroy()
  })
  const ended = new AbortController()
  const done = []
  const work = async ({ taskId, signal }) => {
    done.push(taskId)
    if (taskId === 'first') return 'echo'
    send({ method: 'recursive.cancelled', params: { taskId } })
    await once(signal, 'abort')
    ended.abort()
  }
  const serving = await new Hyperspace({ url: peer.url, token: 't' }).recursive.serve('echo', work, { price: 0.01, signal: ended.signal })
  await serving.closed
  assert.deepEqual(done, ['first', 'second'])
  assert.deepEqual(results, Array(3).fill('recursive.complete first echo'))
  assert.deepEqual(peer.calls[0].params, { taskType: 'echo', price: 0.01 })
  await peer.close()
})

test('serve rejects with the error from the peer when the task type is invalid', async () => {
  const refusal = { code: -32602, message: 'No such type.', data: { code: 'INVALID_PARAMS' } }
  const peer = await startFakePeer((response, { id }) => response.end(`${JSON.stringify({ jsonrpc: '2.0', id, error: refusal })}\n`))
  await assert.rejects(new Hyperspace({ url: peer.url, token: 't' }).recursive.serve('?', () => ''), { code: 'INVALID_PARAMS', advice: 'No such type.' })
  assert.equal(peer.calls.length, 1)
  await peer.close()
})

test('an error exposes its code, advice, request ID and data', async () => {
  const peer = await startFakePeer((response, { id }) =>
    response.end(JSON.stringify({ jsonrpc: '2.0', id, error: { code: -32031, message: 'It costs 2.', data: { code: 'PRICE_CHANGED', price: 2 } } })),
  )
  const error = await new Hyperspace({ url: peer.url, token: 't' }).tool.invoke({ toolId: 'a/b', sessionId: 's' }).catch(e => e)
  assert.ok(error instanceof HyperspaceError)
  assert.deepEqual([error.code, error.advice, error.data], ['PRICE_CHANGED', 'It costs 2.', { price: 2 }])
  assert.equal(error.requestId, peer.calls[0].id)
  assert.equal(error.idempotencyKey, peer.calls[0].params.idempotencyKey)
  await peer.close()
})

test('the NO_PEER error explains how to start a peer', async () => {
  const data = join(folder, 'nobody')
  const alone = await new Hyperspace({ data }).node.info().catch(error => error)
  assert.equal(alone.code, 'NO_PEER')
  assert.match(alone.advice, /hyperspace start.*autostart/)
  const missing = await new Hyperspace({ data, autostart: true, command: 'no-such-hyperspace' }).node.info().catch(error => error)
  assert.equal(missing.code, 'NO_PEER')
  assert.match(missing.advice, /'no-such-hyperspace' cannot be started.*PATH/)
})

test('an abort signal cancels a call', async () => {
  const aborted = new AbortController()
  const peer = await startFakePeer(() => aborted.abort())
  const call = new Hyperspace({ url: peer.url, token: 't' }).node.info(undefined, { signal: aborted.signal })
  await assert.rejects(call, { name: 'AbortError' })
  assert.equal(peer.calls.length, 1)
  await peer.close()
})

test('the package can be loaded with require()', () => {
  const { Hyperspace: required } = createRequire(import.meta.url)('../dist/cjs/index.js')
  assert.equal(typeof new required({ data: folder }).tool.invoke, 'function')
})

const fail = (response, id, data) => response.end(JSON.stringify({ jsonrpc: '2.0', id, error: { code: -32024, message: 'No database.', data: { code: 'JOURNAL_FAILED', ...data } } }))

for (const [data, code] of [[{ unavailable: true, unstarted: true }], [{ unavailable: true }, 'CONNECTION_LOST'], [{}, 'JOURNAL_FAILED']]) {
  test(`a call that cannot be repeated ends with ${code ?? 'its result'} after the error ${JSON.stringify(data)}`, async () => {
    const peer = await startFakePeer((response, { id }, count) => (count === 1 ? fail(response, id, data) : reply(response, id, {})))
    assert.equal((await new Hyperspace({ url: peer.url, token: 't' }).recursive.plan({ task: 'a' }).catch(error => error)).code, code)
  })
}

test('an answer names its question, and is repeated after a lost response', async () => {
  const peer = await startFakePeer((response, { id }, count) => (count === 2 ? response.destroy() : reply(response, id, { questions: [{ stepId: 's', round: count }] })))
  await new Hyperspace({ url: peer.url, token: 't' }).recursive.answer({ taskId: 't', input: 'Oslo', wait: false })
  assert.deepEqual(peer.calls.slice(1).map(({ params }) => [params.stepId, params.round]), [['s', 1], ['s', 1]])
})

/** Replaces the network and the intervals of a remote client. Returns its requests, and a function that lets heartbeat intervals pass. */
function mockRemotePeer(t) {
  const [requests, ticks] = [[], new Set()]
  t.mock.method(globalThis, 'setInterval', tick => ticks.add(tick) && tick)
  t.mock.method(globalThis, 'clearInterval', tick => ticks.delete(tick))
  t.mock.method(globalThis, 'fetch', (_, { signal }) => new Promise((resolve, reject) => {
    let stream
    const body = new ReadableStream({ start: controller => void (stream = controller) })
    signal.addEventListener('abort', () => {
      reject(signal.reason)
      stream.error(signal.reason)
    })
    const send = text => {
      resolve({ status: 200, headers: new Headers(), body })
      stream.enqueue(Buffer.from(text))
    }
    requests.push({ signal, send, end: () => stream.close() })
  }))
  const pass = async intervals => {
    for (let passed = 0; passed < intervals; passed++) {
      await new Promise(setImmediate)
      for (const tick of ticks) tick()
    }
  }
  return { requests, pass, client: new Hyperspace({ url: 'https://peer.example', token: 't' }) }
}

test('a remote call outlasts any wait with heartbeats, and is repeated when they stop', async t => {
  const { client, requests, pass } = mockRemotePeer(t)
  const info = client.node.info()
  for (let beat = 0; beat < 3; beat++) await pass(7).then(() => requests[0].send(' '))
  assert.equal(requests[0].signal.aborted, false)
  await pass(8)
  assert.equal(requests[0].signal.aborted, true)
  while (requests.length < 2) await new Promise(setImmediate)
  requests[1].send(' {"result":{"peerId":"p"}}')
  requests[1].end()
  assert.equal((await info).peerId, 'p')
})

for (const [bytes, intervals] of [[1, 8], [409_600, 28]]) {
  test(`a remote call of ${bytes} bytes that cannot be repeated is lost after ${intervals} intervals without headers`, async t => {
    const { client, requests, pass } = mockRemotePeer(t)
    const planned = client.recursive.plan({ task: 'a'.repeat(bytes) })
    await pass(intervals - 1)
    assert.equal(requests[0].signal.aborted, false)
    await pass(1)
    await assert.rejects(planned, { code: 'CONNECTION_LOST' })
    assert.equal(requests.length, 1)
  })
}

test('a transfer outlasts attempts at a frozen process and downloads that bring nothing', async t => {
  let clock = 0
  const reference = { $file: 'a'.repeat(64), size: 4 }
  const frozen = () => ((clock += 35_000), new Response('', { status: 504 }))
  const breaksAfter = (...pieces) => {
    const pull = stream => (pieces.length > 0 ? stream.enqueue(Buffer.from(pieces.shift())) : stream.error(new Error('The connection was reset.')))
    return () => new Response(new ReadableStream({ pull }, { highWaterMark: 0 }))
  }
  const upload = [frozen, frozen, frozen, () => Response.json(reference)]
  const responses = [...upload, breaksAfter('ab'), breaksAfter(), breaksAfter('a'), breaksAfter(), () => new Response('abcd'), frozen, frozen, frozen]
  t.mock.method(Date, 'now', () => clock)
  t.mock.method(globalThis, 'fetch', async () => responses.shift()())
  const connect = options => new Hyperspace({ url: 'https://127.0.0.1:1', token: 't', ...options })

  const file = await connect().files.upload(Buffer.from('abcd'))

  assert.equal(await file.text(), 'abcd')
  await assert.rejects(connect({ connectTimeoutMs: 60_000 }).files.upload(Buffer.from('abcd')), { code: 'CONNECTION_LOST' })
})
