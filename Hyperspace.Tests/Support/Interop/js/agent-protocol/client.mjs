// Calls a peer with the LangGraph client. Prints one line of JSON.
// Usage: node client.mjs URL TOKEN AGENT
import { setTimeout as delay } from 'node:timers/promises'
import { AIMessage, HumanMessage, SystemMessage, ToolMessage } from '@langchain/core/messages'
import { Client } from '@langchain/langgraph-sdk'

const [apiUrl, token, agent] = process.argv.slice(2)
const client = new Client({ apiUrl, apiKey: token })
const say = (content) => ({ input: { messages: [{ role: 'user', content }] } })
const textsOf = (values) => values.messages.map((message) => `${message.type}: ${message.content}`)
const statusOf = (call) => call.then(() => 'done', (error) => error.status ?? error.message)
const seen = {}

const assistants = await client.assistants.search()
seen.agent = [(await client.assistants.get(agent)).name, assistants.some((a) => a.assistant_id === agent), (await client.assistants.getSchemas(agent)).graph_id]

const { thread_id } = await client.threads.create({ metadata: { topic: 'tests' } })
let run
seen.waited = textsOf(await client.runs.wait(thread_id, agent, { ...say('hello'), onRunCreated: (created) => (run = created) }))
seen.run = [run.thread_id === thread_id, (await client.runs.get(thread_id, run.run_id)).status, textsOf(await client.runs.join(thread_id, run.run_id)).length]

seen.streamed = []
for await (const { event, data } of client.runs.stream(thread_id, agent, { ...say('again'), streamMode: ['updates', 'values'] }))
  seen.streamed.push(event === 'values' ? textsOf(data).at(-1) : event)
seen.runs = (await client.runs.list(thread_id)).length
seen.history = (await client.threads.getHistory(thread_id)).map((state) => state.values.messages.length)

const copy = await client.threads.copy(thread_id)
await client.threads.update(copy.thread_id, { metadata: { topic: 'copies' } })
seen.copy = [(await client.threads.getState(copy.thread_id)).values.messages.length, (await client.threads.search({ metadata: { topic: 'copies' } })).length]

// Start a run that never finishes, check that its thread accepts no other run, then cancel it.
const waiting = await client.runs.create(thread_id, agent, say('wait'))
seen.busy = [(await client.threads.get(thread_id)).status, await statusOf(client.runs.wait(thread_id, agent, { ...say('too early'), multitaskStrategy: 'reject' }))]
seen.joined = []
for await (const { event, data } of client.runs.joinStream(thread_id, waiting.run_id, { streamMode: 'custom' })) {
  seen.joined.push(data.progress ?? data.error ?? event)
  if (data.progress) await client.runs.cancel(thread_id, waiting.run_id)
}
seen.cancelled = (await client.runs.get(thread_id, waiting.run_id)).status
seen.failed = await statusOf(client.runs.wait(null, agent, say('fail')))
seen.alone = textsOf(await client.runs.wait(null, agent, say('alone')))
await client.runs.delete(thread_id, run.run_id)
await client.threads.delete(thread_id)
seen.gone = [await statusOf(client.threads.get(thread_id)), await statusOf(client.runs.wait(thread_id, agent, say('hello')))]

await client.store.putItem(['users', 'ada'], 'likes', { colour: 'green' })
await client.store.putItem(['users', 'ada'], 'likes', { colour: 'blue' })
await client.store.putItem(['users', 'bob'], 'likes', { colour: 'red' })
seen.item = [(await client.store.getItem(['users', 'ada'], 'likes')).value.colour, await client.store.getItem(['users', 'ada'], 'hates')]
seen.found = (await client.store.searchItems(['users', 'ada'])).items.map((item) => item.value.colour)
seen.asked = (await client.store.searchItems(['users'], { query: 'red' })).items.map((item) => item.namespace[1])
await client.store.deleteItem(['users', 'ada'], 'likes')
seen.namespaces = (await client.store.listNamespaces({ prefix: ['users'] })).namespaces

await Promise.all([1, 2, 3, 4, 5, 6, 7, 8].map((n) => client.store.putItem(['race'], 'key', { n })))
seen.raced = (await client.store.searchItems(['race'])).items.length
const keysOf = async (options) => (await client.store.searchItems(['scores'], options)).items.map((item) => item.key)
for (const [key, score] of [['a', 2], ['b', 9], ['c', 10]]) await client.store.putItem(['scores', key], key, { score }, { ttl: 600 })
seen.filtered = await keysOf({ filter: { score: { $gt: 4.5 } } })
seen.wildcard = (await client.store.listNamespaces({ prefix: ['*', 'a'] })).namespaces
await client.store.putItem(['scores'], 'brief', { score: 0 }, { ttl: 0.005 })
while (await client.store.getItem(['scores'], 'brief')) await delay(50)
seen.expired = await keysOf()

const traced = (await client.threads.create()).thread_id
const messages = [new SystemMessage('Be loud.'), new AIMessage('Yes.'), new ToolMessage({ content: 'Dry.', tool_call_id: 'c' }), new HumanMessage('hi')]
seen.traced = []
for await (const { event, data } of client.runs.stream(traced, agent, { input: { messages }, streamMode: ['events', 'tasks', 'debug', 'checkpoints'] })) {
  seen.traced.push(data.event ?? data.type ?? event)
  if (data.event === 'on_chain_end') seen.instances = textsOf(data.data.output)
}
seen.byGraph = [(await client.threads.search({ metadata: { graph_id: agent } }))[0].thread_id === traced]
for (const graphId of [agent, agent.slice(1), 'hyperspace', 'No Such']) seen.byGraph.push((await client.assistants.search({ graphId })).length)
console.log(JSON.stringify(seen))
