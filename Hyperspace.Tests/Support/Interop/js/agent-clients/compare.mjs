// Runs each client through the peers, and compares its results with those of the backend's own chat completions endpoint.
// Arguments: the peer's base URL, an API key, and a JSON object with the backend URL of each model. Prints a report as JSON.
import { isDeepStrictEqual } from 'node:util'
import { createOpenAI } from '@ai-sdk/openai'
import Anthropic from '@anthropic-ai/sdk'
import { ChatOpenAI } from '@langchain/openai'
import { Agent, OpenAIResponsesModel, Runner, tool as agentTool } from '@openai/agents'
import { jsonSchema, stepCountIs, streamText } from 'ai'
import OpenAI from 'openai'

const [baseURL, apiKey, backendsJson] = process.argv.slice(2)
const backends = JSON.parse(backendsJson)
const schema = { type: 'object', properties: { city: { type: 'string' } }, required: ['city'], additionalProperties: false }
const weather = { name: 'weather', description: 'Weather.', parameters: schema }
const messages = [{ role: 'user', content: 'Hi' }]
const openai = new OpenAI({ baseURL, apiKey, maxRetries: 0 })
const summarize = (text, calls, input, output, reason) => ({ text: (text ?? '').trim(), calls, input, output, reason })
const fromChat = ({ choices: [{ message, finish_reason }], usage }) =>
  summarize(message.content, (message.tool_calls ?? []).map((c) => JSON.parse(c.function.arguments)), usage.prompt_tokens, usage.completion_tokens, finish_reason)
const chatBody = ({ model, tools, max }) => ({ model, messages, max_tokens: max, tools: tools ? [{ type: 'function', function: weather }] : undefined })

function fromResponse({ output, usage, status }) {
  const calls = output.filter((item) => item.type === 'function_call').map((call) => JSON.parse(call.arguments))
  const text = output.filter((item) => item.type === 'message').flatMap((item) => item.content.map((part) => part.text)).join('')
  return summarize(text, calls, usage.input_tokens, usage.output_tokens, status === 'incomplete' ? 'length' : calls.length ? 'tool_calls' : 'stop')
}

const clients = {
  'openai chat': async (job) => fromChat(await openai.chat.completions.create(chatBody(job))),
  'openai chat stream': async (job) => fromChat(await openai.chat.completions.stream({ ...chatBody(job), stream_options: { include_usage: true } }).finalChatCompletion()),
  async 'openai responses stream'({ model, tools, max }) {
    const stream = openai.responses.stream({ model, input: 'Hi', max_output_tokens: max, tools: tools ? [{ type: 'function', ...weather }] : undefined })
    let last
    for await (const event of stream) last = event.response ?? last
    if (last.status === 'failed') throw new Error(last.error.message)
    return fromResponse(last)
  },
  async anthropic({ model, tools, max }) {
    const client = new Anthropic({ baseURL: baseURL.replace(/\/v1$/, ''), apiKey, maxRetries: 0 })
    const body = { model, messages, max_tokens: max, tools: tools ? [{ name: weather.name, description: weather.description, input_schema: schema }] : undefined }
    const { content, usage, stop_reason } = await client.messages.stream(body).finalMessage()
    const text = content.filter((block) => block.type === 'text').map((block) => block.text).join('')
    const calls = content.filter((block) => block.type === 'tool_use').map((block) => block.input)
    const reason = { end_turn: 'stop', max_tokens: 'length', tool_use: 'tool_calls' }[stop_reason]
    return summarize(text, calls, usage.input_tokens + (usage.cache_read_input_tokens ?? 0), usage.output_tokens, reason)
  },
  async ai({ model, tools, max }) {
    const result = await runAi({ model, max, tools: tools ? { weather: { description: weather.description, inputSchema: jsonSchema(schema) } } : undefined })
    const [usage, calls] = [await result.usage, (await result.toolCalls).map((call) => call.input)]
    return summarize(await result.text, calls, usage.inputTokens, usage.outputTokens, (await result.finishReason).replace('-', '_'))
  },
  async langchain({ model, tools, max }) {
    const chat = new ChatOpenAI({ model, apiKey, maxTokens: max, maxRetries: 0, configuration: { baseURL } })
    let whole
    for await (const chunk of await (tools ? chat.bindTools([{ type: 'function', function: weather }]) : chat).stream('Hi')) whole = whole?.concat(chunk) ?? chunk
    const { input_tokens, output_tokens } = whole.usage_metadata
    return summarize(whole.content, whole.tool_calls.map((call) => call.args), input_tokens, output_tokens, whole.response_metadata.finish_reason)
  },
}

async function runAi({ model, max, ...rest }) {
  const result = streamText({ model: createOpenAI({ baseURL, apiKey })(model), prompt: 'Hi', maxOutputTokens: max, maxRetries: 0, onError() {}, ...rest })
  for await (const part of result.fullStream) if (part.type === 'error') throw part.error
  return result
}

async function runAgent(model, tools) {
  const agent = new Agent({ name: 'test', model: new OpenAIResponsesModel(openai, model), tools })
  const run = await new Runner({ tracingDisabled: true }).run(agent, 'Hi', { stream: true })
  for await (const _ of run);
  await run.completed
  return run.finalOutput.trim()
}

const report = { compared: 0, differences: [] }
async function compare(name, expected, run) {
  const actual = await run().catch((error) => (expected === 'error' ? 'error' : `threw ${error?.message ?? JSON.stringify(error)}`))
  report.compared++
  if (!isDeepStrictEqual(actual, expected)) report.differences.push({ name, expected, actual })
}

const direct = (model) => new OpenAI({ baseURL: backends[model], apiKey: 'none' })
for (const job of [{ model: 'talker', max: 99 }, { model: 'caller', max: 99, tools: true }, { model: 'endless', max: 9 }]) {
  const expected = fromChat(await direct(job.model).chat.completions.create(chatBody(job)))
  if (job.model === 'talker') Object.assign(report, { text: expected.text, tokens: expected.input + expected.output })
  if (job.tools) await compare('the backend calls two tools', [{ city: 'Paris' }, { city: 'Rome' }], async () => expected.calls)
  for (const [name, run] of Object.entries(clients)) await compare(`${name}, ${job.model}`, expected, () => run(job))
}

for (const [name, run] of Object.entries(clients)) await compare(`${name}, broken`, 'error', () => run({ model: 'broken', max: 99 }))
await compare('agents, broken', 'error', () => runAgent('broken', []))
await compare('agents, text', report.text, () => runAgent('talker', []))
const cities = []
const execute = async ({ city }) => (cities.push(city), 'Sunny')
await compare('agents, tools', ['It is sunny.', ['Paris', 'Rome']], async () => [await runAgent('caller', [agentTool({ ...weather, execute })]), cities.splice(0)])

// The second step refers to the items of the first by their IDs.
const tools = { weather: { inputSchema: jsonSchema(schema), execute } }
await compare('ai, two steps', 'It is sunny.', async () => (await (await runAi({ model: 'caller', tools, stopWhen: stepCountIs(2) })).text).trim())
await compare('previous_response_id', 'It is sunny.', async () => {
  const first = await openai.responses.create({ model: 'caller', input: 'Hi', tools: [{ type: 'function', ...weather }] })
  const input = first.output.filter((item) => item.call_id).map(({ call_id }) => ({ type: 'function_call_output', call_id, output: 'Sunny' }))
  return (await openai.responses.create({ model: 'caller', previous_response_id: first.id, input })).output_text.trim()
})

// The client asks the peer for base64 by itself.
const embed = async (client, options) =>
  (await client.embeddings.create({ model: 'embedder', input: ['a b', 'c'], ...options })).data.map((item) => Array.from(item.embedding, Math.fround))
await compare('embeddings', await embed(direct('embedder'), { encoding_format: 'float' }), () => embed(openai))
console.log(JSON.stringify(report))
