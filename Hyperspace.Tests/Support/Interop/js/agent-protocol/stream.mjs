// Streams a thread's events as newer LangGraph clients do. Prints one line of JSON.
// Usage: node stream.mjs URL TOKEN AGENT
import { Client } from '@langchain/langgraph-sdk'

const [apiUrl, token, agent] = process.argv.slice(2)
const client = new Client({ apiUrl, apiKey: token })
const say = (content) => ({ input: { messages: [{ role: 'user', content }] } })
const textsOf = (values) => values.messages.map((message) => `${message.type}: ${message.content}`)
const seen = {}

// The first run creates the thread.
const thread = client.threads.stream({ assistantId: agent })
// Subscribe before the run starts. Otherwise the client can miss the events of a fast run.
const replies = thread.messages
const { run_id } = await thread.run.start(say('hello'))
seen.messages = []
for await (const message of replies) seen.messages.push(await message.text)
seen.output = textsOf(await thread.output)
seen.run = (await client.runs.get(thread.threadId, run_id)).status
seen.state = textsOf((await thread.state.get({ namespace: [] })).values)
seen.checkpoints = (await thread.state.listCheckpoints({})).checkpoints.map((checkpoint) => checkpoint.step)
seen.joined = []
const leaving = new AbortController()
for await (const { event } of client.threads.joinStream(thread.threadId, leaving)) if (seen.joined.push(event) === 2) break
leaving.abort()

// Start a run that never finishes, receive its events, then cancel it.
const news = await thread.subscribe({ channels: ['lifecycle', 'custom:progress'] })
const waiting = await thread.run.start(say('wait'))
seen.tree = (await thread.agent.getTree()).tree.status
seen.news = []
for await (const { params } of news) {
  seen.news.push(params.data.event ?? params.data.payload)
  if (params.data.name === 'progress') await client.runs.cancel(thread.threadId, waiting.run_id)
}
seen.refused = await thread.state.fork({ checkpoint_id: run_id }).catch((error) => error.code)
await thread.close()
console.log(JSON.stringify(seen))
