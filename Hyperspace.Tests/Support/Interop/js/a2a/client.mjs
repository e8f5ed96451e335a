// Calls a peer as an A2A agent, using only its agent card. Prints one line of JSON.
// Usage: node client.mjs CARD-URL TOKEN BINDING [TEXT…]
import { createServer } from 'node:http'
import { TaskState } from '@a2a-js/sdk'
import { ClientFactory, ClientFactoryOptions, DefaultAgentCardResolver, JsonRpcTransportFactory, RestTransportFactory } from '@a2a-js/sdk/client'

const [cardUrl, token, binding, text] = process.argv.slice(2)
const withToken = (url, init = {}) => fetch(url, { ...init, headers: { ...Object.fromEntries(new Headers(init.headers)), authorization: `Bearer ${token}` } })
const factory = new ClientFactory({
  transports: [new JsonRpcTransportFactory({ fetchImpl: withToken }), new RestTransportFactory({ fetchImpl: withToken })],
  preferredTransports: [binding],
  cardResolver: new DefaultAgentCardResolver(),
})
const client = await factory.createFromUrl(cardUrl, '')
const say = (value, more = {}) => ({
  message: { messageId: crypto.randomUUID(), role: 1, parts: [{ content: { $case: 'text', value } }], extensions: [], referenceTaskIds: [], contextId: '', taskId: '', ...more },
})
const textOf = (task) => task.artifacts.flatMap((a) => a.parts).map((p) => p.content.value)
const seen = { card: (await client.getAgentCard()).name }

const done = await client.sendMessage(say(text))
seen.done = [TaskState[done.status.state], ...textOf(done)]
seen.spent = done.metadata.spent
seen.got = textOf(await client.getTask({ id: done.id }))
seen.listed = (await client.listTasks({ contextId: done.contextId, includeArtifacts: true, status: TaskState.TASK_STATE_COMPLETED })).tasks.map((t) => t.id === done.id)

seen.events = []
for await (const event of client.sendMessageStream(say(text))) seen.events.push(event.payload?.$case ?? event.kind ?? Object.keys(event)[0])

// Start a task that never finishes, subscribe to it, add a webhook, then cancel it.
const hooks = []
const receiver = createServer((request, response) => {
  let body = ''
  request.on('data', (piece) => (body += piece)).on('end', () => {
    hooks.push([request.headers['x-a2a-notification-token'], request.headers.authorization, Object.keys(JSON.parse(body))[0]])
    response.end()
  })
})
await new Promise((ready) => receiver.listen(0, '127.0.0.1', ready))
const taskPushNotificationConfig = { id: '', taskId: '', tenant: '', url: `http://127.0.0.1:${receiver.address().port}/`, token: 'for-you', authentication: { scheme: 'Bearer', credentials: 'secret' } }
const waiting = await client.sendMessage({ ...say('wait'), configuration: { returnImmediately: true, acceptedOutputModes: [], taskPushNotificationConfig } })
const news = client.resubscribeTask({ id: waiting.id })
await news.next()
seen.hooks = (await client.listTaskPushNotificationConfig({ taskId: waiting.id })).configs.length
seen.canceled = TaskState[(await client.cancelTask({ id: waiting.id })).status.state]
for await (const event of news) seen.last = event.payload?.$case ?? event.kind ?? Object.keys(event)[0]
while (hooks.length < 2) await new Promise((next) => setTimeout(next, 20))
// The agent's progress can arrive between the two.
seen.told = [hooks[0], hooks.at(-1)]
receiver.close()

seen.errors = []
for (const call of [() => client.getTask({ id: 'gone' }), () => client.cancelTask({ id: done.id }), () => client.sendMessage(say(text, { taskId: done.id }))])
  await call().catch((e) => seen.errors.push(e.constructor.name.replace(/^(JsonRpc|Rest)/, '')))
console.log(JSON.stringify(seen))
