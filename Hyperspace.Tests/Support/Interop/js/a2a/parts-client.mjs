// Exchanges files and answers questions through a peer, with the official client. Prints one line of JSON.
// Usage: node parts-client.mjs CARD-URL TOKEN
import { Part, SendMessageRequest, TaskState } from '@a2a-js/sdk'
import { ClientFactory, JsonRpcTransportFactory } from '@a2a-js/sdk/client'

const [cardUrl, token] = process.argv.slice(2)
const fetchImpl = (url, init = {}) => fetch(url, { ...init, headers: { ...Object.fromEntries(new Headers(init.headers)), authorization: `Bearer ${token}` } })
const client = await new ClientFactory({ transports: [new JsonRpcTransportFactory({ fetchImpl })] }).createFromUrl(cardUrl, '')
const say = (parts, taskId) => SendMessageRequest.fromJSON({ message: { messageId: crypto.randomUUID(), role: 'ROLE_USER', parts, taskId } })
const partsOf = (task) => task.artifacts.flatMap((a) => a.parts).map(Part.toJSON)
const stateOf = ({ status }) => TaskState[status.state].replace('TASK_STATE_', '')
const seen = {}

const pdf = { raw: Buffer.from([0x25, 0x50, 0x44, 0x46, 0xff, 0]).toString('base64'), filename: 'report.pdf', mediaType: 'application/pdf' }
const link = { url: 'https://example.org/a.csv', filename: 'a.csv', mediaType: 'text/csv' }
seen.echoed = partsOf(await client.sendMessage(say([{ text: 'echo' }, pdf, link, { data: { seats: 2 } }])))

const asked = await client.sendMessage(say([{ text: 'ask' }]))
seen.asked = [stateOf(asked), asked.status.message.parts[0].content.value]
seen.listed = (await client.listTasks({ contextId: asked.contextId, status: TaskState.TASK_STATE_INPUT_REQUIRED })).tasks.map((t) => t.id === asked.id)
const updates = client.resubscribeTask({ id: asked.id })
seen.subscribed = [stateOf((await updates.next()).value.payload.value)]
const answer = say([{ text: 'Oslo' }], asked.id)
const answered = await client.sendMessage(answer)
seen.answered = [answered.id === asked.id, stateOf(answered), ...partsOf(answered)]
seen.resent = partsOf(await client.sendMessage(answer))
for await (const { payload } of updates) if (payload.value.status) seen.subscribed[1] = stateOf(payload.value)

let last
for await (const { payload } of client.sendMessageStream(say([{ text: 'ask' }]))) last = payload.value
seen.canceled = [stateOf(last), stateOf(await client.cancelTask({ id: last.taskId ?? last.id }))]
console.log(JSON.stringify(seen))
