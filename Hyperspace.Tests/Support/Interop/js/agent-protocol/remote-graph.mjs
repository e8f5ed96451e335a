// Uses a peer as a LangGraph RemoteGraph. Prints one line of JSON.
// Usage: node remote-graph.mjs URL TOKEN AGENT BOOKING_AGENT
import { randomUUID } from 'node:crypto'
import { AIMessage, ToolMessage } from '@langchain/core/messages'
import { Command, MemorySaver, MessagesAnnotation, START, StateGraph } from '@langchain/langgraph'
import { Client } from '@langchain/langgraph-sdk'
import { RemoteGraph } from '@langchain/langgraph/remote'

const [apiUrl, apiKey, agent, bookingAgent] = process.argv.slice(2)
const client = new Client({ apiUrl, apiKey, callerOptions: { maxRetries: 0 } })
const [remote, booking] = [agent, bookingAgent].map((graphId) => new RemoteGraph({ graphId, client }))
const say = (content, id) => ({ messages: [{ role: 'user', content, id }] })
const textsOf = (values) => values.messages.map((message) => `${message.type}: ${message.content}`)
const newThread = (thread_id = randomUUID()) => [thread_id, { configurable: { thread_id } }]
const interruptOf = (call) => call.then((values) => Promise.reject(new Error(JSON.stringify(values))), (error) => error.interrupts?.[0] ?? Promise.reject(error))
const statusOf = (call) => call.then(() => 'done', (error) => error.status)
const seen = {}

// A parent graph sends the whole conversation on every turn.
const parent = new StateGraph(MessagesAnnotation).addNode('remote', remote).addEdge(START, 'remote')
const chat = parent.compile({ checkpointer: new MemorySaver() })
const [chatId, inChat] = newThread()
for (const text of ['one', 'two', 'three']) seen.turns = textsOf(await chat.invoke(say(text), inChat))
seen.stored = (await client.threads.getState(chatId)).values.messages.length

// The parent replaces its messages with the returned ones, so they must come back intact.
const call = new AIMessage({ content: '', tool_calls: [{ id: 'call_1', name: 'weather', args: {} }] })
const history = [...say('rain?').messages, call, new ToolMessage({ content: 'Dry.', tool_call_id: 'call_1' }), ...say('so?').messages]
const { messages } = await parent.compile().invoke({ messages: history })
seen.toolCalls = [messages[1].tool_calls[0].name, messages[2].tool_call_id, messages[4].content]

// Parallel nodes share a thread, so the second run waits for the first.
const parallel = new StateGraph(MessagesAnnotation).addNode('a', remote).addNode('b', remote).addEdge(START, 'a').addEdge(START, 'b').compile()
const [sharedId, { configurable }] = newThread()
await parallel.invoke(say('both'), { configurable: { ...configurable, user: 'ada' } })
seen.parallel = (await client.runs.list(sharedId)).map(({ status }) => status)

// A question interrupts the run, and the answer resumes the same run.
const [tripId, inTrip] = newThread()
const asked = await interruptOf(booking.invoke(say('book', 'first'), inTrip))
const [run] = await client.runs.list(tripId)
seen.asked = [
  asked.value,
  run.status,
  (await client.threads.get(tripId)).status,
  (await booking.getState(inTrip)).tasks[0].interrupts[0].value,
  (await client.runs.join(tripId, run.run_id)).__interrupt__[0].value,
]
seen.repeated = (await interruptOf(booking.invoke(say('book', 'first'), inTrip))).value
const resume = (threadId, value) => client.runs.wait(threadId, bookingAgent, { command: { resume: value } })
seen.refused = [await statusOf(resume(tripId, { ['0'.repeat(32)]: 'Oslo' })), await statusOf(resume(chatId, 'Oslo'))]
const [again] = (await resume(tripId, { [asked.id]: 'dunno' })).__interrupt__
seen.askedAgain = [again.value, again.id !== asked.id]
seen.resumed = textsOf(await booking.invoke(new Command({ resume: 'Oslo' }), inTrip))
seen.runs = (await client.runs.list(tripId)).map(({ run_id, status }) => [run_id === run.run_id, status])

const [droppedId, inDropped] = newThread()
await interruptOf(booking.invoke(say('book'), inDropped))
const [dropped] = await client.runs.list(droppedId)
await client.runs.cancel(droppedId, dropped.run_id)
seen.cancelled = [
  (await client.threads.get(droppedId)).status,
  (await client.runs.join(droppedId, dropped.run_id)).__error__.error,
  await statusOf(resume(droppedId, 'Oslo')),
]

// A thread's event stream stays open across interrupts.
const thread = client.threads.stream({ assistantId: bookingAgent })
// Subscribe before the run starts. Otherwise the client can miss the events of a fast run.
const [events] = await Promise.all([thread.subscribe({ channels: ['lifecycle', 'input', 'updates'] }), thread.run.start({ input: say('book') })])
seen.events = []
for (const response of ['dunno', 'Rome', undefined]) {
  let interrupt_id
  // The loop ends when the run is interrupted or has ended.
  for await (const { method, params: { data } } of events) {
    if (method !== 'lifecycle') seen.events.push(data.payload ?? data.values.messages[0].content)
    interrupt_id ??= data.interrupt_id
  }
  if (response) await thread.input.respond({ namespace: [], interrupt_id, response })
}
await thread.close()

const replyOf = (values) => new AIMessage(values.messages.at(-1))
const blocks = replyOf(await booking.invoke(say('ticket'))).contentBlocks
seen.files = blocks.map(({ type, mimeType, data, url, metadata }) => ({ type, mimeType, data, url, name: metadata.filename }))
const printing = client.threads.stream({ assistantId: bookingAgent })
const replies = printing.messages
await printing.run.start({ input: say('ticket') })
for await (const message of replies) seen.streamedFiles = (await message.output).content.map((block) => block.type)
await printing.close()
const seats = await booking.invoke(say('seats'))
seen.data = [JSON.parse(replyOf(seats).content), seats.seats, '__interrupt__' in seats]
console.log(JSON.stringify(seen))
