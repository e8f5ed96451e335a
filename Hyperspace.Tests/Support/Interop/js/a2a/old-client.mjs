// Calls a peer as an A2A 0.3 agent, using only its agent card. Prints one line of JSON.
// Usage: node old-client.mjs CARD-URL TOKEN TEXT
import { createServer } from 'node:http'
import { ClientFactory, ClientFactoryOptions, JsonRpcTransportFactory } from '@a2a-js/sdk-0.3/client'

const [cardUrl, token, text] = process.argv.slice(2)
const fetchImpl = (url, init = {}) => fetch(url, { ...init, headers: { ...Object.fromEntries(new Headers(init.headers)), authorization: `Bearer ${token}` } })
const factory = new ClientFactory(ClientFactoryOptions.createFrom(ClientFactoryOptions.default, { transports: [new JsonRpcTransportFactory({ fetchImpl })] }))
const client = await factory.createFromUrl(cardUrl, '')
const say = (...parts) => ({ message: { kind: 'message', messageId: crypto.randomUUID(), role: 'user', parts } })
const words = (value) => ({ kind: 'text', text: value })
const textsOf = (task) => task.artifacts.flatMap((a) => a.parts).map((p) => [p.kind, p.text ?? p.data])
const seen = {}

const done = await client.sendMessage(say(words(text), { kind: 'data', data: { seats: 2 } }))
seen.done = [done.kind, done.status.state, ...textsOf(done)]
const got = await client.getTask({ id: done.id })
seen.got = [got.id === done.id, got.history[0].kind, got.history[0].role, got.history[0].parts.map((p) => p.kind)]

seen.events = []
for await (const event of client.sendMessageStream(say(words(text)))) seen.events.push([event.kind, event.final ?? event.status?.state ?? event.artifact.parts[0].kind])

// Start a task that never finishes, subscribe to it, add a webhook, then cancel it.
const told = []
const receiver = createServer((request, response) => {
  let body = ''
  request.on('data', (piece) => (body += piece)).on('end', () => {
    const task = JSON.parse(body)
    told.push([request.headers['x-a2a-notification-token'], request.headers.authorization, task.kind, task.status.state])
    response.end()
  })
})
await new Promise((ready) => receiver.listen(0, '127.0.0.1', ready))
const url = `http://127.0.0.1:${receiver.address().port}/`
const pushNotificationConfig = { id: 'first', url, token: 'for-you', authentication: { schemes: ['Bearer'], credentials: 'secret' } }
const waiting = await client.sendMessage({ ...say(words('wait')), configuration: { blocking: false, pushNotificationConfig } })
const news = client.resubscribeTask({ id: waiting.id })
await news.next()
const second = await client.setTaskPushNotificationConfig({ taskId: waiting.id, pushNotificationConfig: { url } })
const hooks = await client.listTaskPushNotificationConfig({ id: waiting.id })
const first = await client.getTaskPushNotificationConfig({ id: waiting.id, pushNotificationConfigId: 'first' })
await client.deleteTaskPushNotificationConfig({ id: waiting.id, pushNotificationConfigId: second.pushNotificationConfig.id })
seen.hooks = [hooks.length, first.pushNotificationConfig.authentication.schemes, (await client.listTaskPushNotificationConfig({ id: waiting.id })).length]
seen.canceled = [waiting.status.state, (await client.cancelTask({ id: waiting.id })).status.state]
for await (const event of news) seen.last = [event.kind, event.status.state]
while (!told.some(([token, , , state]) => token && state === 'canceled')) await new Promise((next) => setTimeout(next, 20))
// The agent's progress can repeat the state 'working'.
seen.told = told.filter(([token]) => token).filter((event, index, all) => `${event}` !== `${all[index - 1]}`)
receiver.close()

seen.errors = []
const hook = { taskId: done.id, pushNotificationConfig: { url: 'https://example.org/' } }
for (const call of [() => client.getTask({ id: 'gone' }), () => client.cancelTask({ id: done.id }), () => client.setTaskPushNotificationConfig(hook)])
  await call().catch((e) => seen.errors.push(e.constructor.name))
console.log(JSON.stringify(seen))
