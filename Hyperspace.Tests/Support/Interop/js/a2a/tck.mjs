// Prepares a running peer for the official a2a-tck (see docs/guides/a2a.md). Announces an agent that follows the kit's scenarios, and serves a proxy to that
// agent's URL on the peer. The proxy adds the token. The kit selects a scenario by messageId, which a peer does not forward, so the proxy copies the id to a
// data part. Usage: node tck.mjs PEER-URL TOKEN
import { once } from 'node:events'
import { createServer, request } from 'node:http'
import { buffer } from 'node:stream/consumers'
import { setTimeout } from 'node:timers/promises'
import express from 'express'
import { AgentCard, Message, Task, TaskArtifactUpdateEvent, TaskStatusUpdateEvent } from '@a2a-js/sdk'
import { AgentEvent, DefaultRequestHandler, InMemoryTaskStore } from '@a2a-js/sdk/server'
import { jsonRpcHandler, UserBuilder } from '@a2a-js/sdk/server/express'

const [peer, token] = process.argv.slice(2)
const authorization = `Bearer ${token}`
const file = { filename: 'output.txt', mediaType: 'text/plain' }
const chunksByScenario = [
  ['artifact-file-url', [{ ...file, url: 'https://example.com/output.txt' }]],
  ['artifact-file', [{ ...file, raw: btoa('A file.') }]],
  ['artifact-data', [{ data: { key: 'value', count: 42 } }]],
  ['artifact-chunked', [{ text: 'chunk-1 ' }, { text: 'chunk-2' }]],
  ['artifact-text', [{ text: 'Generated text content' }]],
  ['', [{ text: 'Hello from TCK' }]],
]

const agent = {
  async execute({ taskId, contextId, userMessage, task }, events) {
    const scenario = JSON.stringify(Message.toJSON(userMessage).parts).match(/scenario\W+([\w-]+)/)?.[1] ?? ''
    const say = (text) => ({ messageId: crypto.randomUUID(), role: 'ROLE_AGENT', contextId, parts: [{ text }] })
    const report = (state, text) =>
      events.publish(AgentEvent.statusUpdate(TaskStatusUpdateEvent.fromJSON({ taskId, contextId, status: { state, message: text && say(text) } })))
    if (scenario.includes('message-response')) return events.publish(AgentEvent.message(Message.fromJSON(say('Direct message response'))))
    events.publish(AgentEvent.task(task ?? Task.fromJSON({ id: taskId, contextId, status: { state: 'TASK_STATE_WORKING' } })))
    if (scenario.includes('input-required')) return report('TASK_STATE_INPUT_REQUIRED', 'Continue?')
    if (scenario.includes('reject-task')) return report('TASK_STATE_REJECTED', 'rejected')
    if (scenario.includes('resubscribe')) await setTimeout(4000)
    for (const [index, part] of chunksByScenario.find(([name]) => scenario.includes(name))[1].entries()) {
      const artifact = { artifactId: '1', parts: [part] }
      events.publish(AgentEvent.artifactUpdate(TaskArtifactUpdateEvent.fromJSON({ taskId, contextId, artifact, append: index > 0 })))
    }
    report('TASK_STATE_COMPLETED')
  },
  async cancelTask(taskId, events) {
    events.publish(AgentEvent.statusUpdate(TaskStatusUpdateEvent.fromJSON({ taskId, status: { state: 'TASK_STATE_CANCELED' } })))
  },
}

async function listen(handler) {
  const server = createServer(handler).listen(0, '127.0.0.1')
  await once(server, 'listening')
  return `http://127.0.0.1:${server.address().port}`
}

const app = express()
const agentCard = {
  name: 'tck',
  description: 'Follows the scenarios of the A2A compatibility kit.',
  version: '1',
  skills: [{ id: 'tck', name: 'Scenarios', description: 'Follows a scenario.', tags: ['tck'] }],
  capabilities: { streaming: true },
  supportedInterfaces: [{ url: await listen(app), protocolBinding: 'JSONRPC', protocolVersion: '1.0' }],
}
const requestHandler = new DefaultRequestHandler(AgentCard.fromJSON(agentCard), new InMemoryTaskStore(), agent)
app.use(jsonRpcHandler({ requestHandler, userBuilder: UserBuilder.noAuthentication }))
const call = { jsonrpc: '2.0', id: 1, method: 'bridge.announceA2AAgent', params: { agentCard, price: 0, audience: 'public' } }
const announced = await fetch(new URL('rpc', peer), {
  method: 'POST',
  headers: { authorization, 'content-type': 'application/json' },
  body: JSON.stringify(call),
})
const { toolId } = (await announced.json()).result

// The kit reuses each messageId in many tests, and a peer treats a repeated message as a retry. The counter makes each message distinct.
let messages = 0
function withScenario(body) {
  try {
    const json = JSON.parse(body)
    const { parts, messageId } = (json.params ?? json).message
    if (parts.length > 0) parts.push({ data: { scenario: messageId, number: ++messages } })
    return JSON.stringify(json)
  } catch {
    // Not a valid message, so the peer must receive it unchanged.
    return body
  }
}

const proxy = await listen(async (incoming, outgoing) => {
  const body = withScenario(await buffer(incoming))
  const path = incoming.url.startsWith('/a2a/') ? incoming.url : `/a2a/${toolId}${incoming.url}`
  const headers = { ...incoming.headers, authorization, 'content-length': Buffer.byteLength(body) }
  const forwarded = request(new URL(path, peer), { method: incoming.method, headers }, (response) =>
    response.pipe(outgoing.writeHead(response.statusCode, response.headers)))
  forwarded.on('error', () => outgoing.destroy()).end(body)
  outgoing.on('close', () => forwarded.destroy())
})
console.log(proxy)
