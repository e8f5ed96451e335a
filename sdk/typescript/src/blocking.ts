import { Worker } from 'node:worker_threads'
import type { BlockingRequest } from './transport.js'

// The source is text, because a bundle has no file that a worker could load.
const source = `
const { url, socketPath, headers, body, proof, outcome } = require('node:worker_threads').workerData
const { Agent, request } = require(url.startsWith('https:') ? 'node:https' : 'node:http')
const agent = new Agent({ keepAlive: true, maxSockets: 1 })
const finish = isConfirmed => {
  Atomics.store(outcome, 0, isConfirmed ? 1 : 2)
  Atomics.notify(outcome, 0)
}
const post = () => {
  const read = async response => finish((await require('node:stream/consumers').text(response)).includes('"result"'))
  const sending = request(url, { method: 'POST', agent, socketPath, headers }, read)
  // The token goes only to the connection that gave the proof.
  sending.on('socket', () => (proof && !sending.reusedSocket ? finish(false) : sending.end(body)))
}
process.on('uncaughtException', () => finish(false))
if (proof) {
  const check = response => response.resume().on('end', () => (response.headers['hyperspace-proof'] === proof.expected ? setImmediate(post) : finish(false)))
  request(new URL(proof.path, url), { agent, socketPath }, check).end()
} else {
  post()
}
`

/** Posts a JSON-RPC call from another thread, and blocks this one, as an exiting process must. Returns whether a result arrived in time. */
export function postBlocking(request: BlockingRequest, timeoutMs: number): boolean {
  const outcome = new Int32Array(new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT))
  new Worker(source, { eval: true, execArgv: [], workerData: { ...request, outcome } }).unref()
  Atomics.wait(outcome, 0, 0, timeoutMs)
  return outcome[0] === 1
}
