// The JavaScript agents of GatewayConformanceTests. They know only a base URL and a key, and print the ID of each task's last response.
import Anthropic from '@anthropic-ai/sdk'
import { betaTool } from '@anthropic-ai/sdk/helpers/beta/json-schema'
import OpenAI from 'openai'

const { api, url, key: apiKey, streams, tasks, instructions, user, error } = JSON.parse(process.argv[2])
const openai = new OpenAI({ baseURL: `${url}/v1`, apiKey, maxRetries: 0 })
const anthropic = new Anthropic({ baseURL: url, apiKey, maxRetries: 0 })
const model = 'support'
const parameters = { type: 'object', properties: { order: { type: 'string' }, reason: { type: 'string' } } }
const names = ['refund', 'total', 'route']

function execute(name, { reason }) {
  if (reason.startsWith('RC-') || name === 'route') return 'Done.'
  if (name === 'total') return JSON.stringify({ success: false, error })
  throw new Error(error)
}

function executeForText(name, json) {
  try {
    return execute(name, JSON.parse(json))
  } catch (thrown) {
    return String(thrown)
  }
}

const agents = {
  chat(content, rounds) {
    const tools = names.map(name => ({ type: 'function', function: { name, parameters, function: json => executeForText(name, json) } }))
    const messages = [{ role: 'system', content: instructions }, { role: 'user', content }]
    const runner = openai.chat.completions.runTools({ model, messages, tools, user, store: false, stream: streams }, { maxChatCompletions: rounds })
    return runner.finalChatCompletion()
  },

  async responses(input, rounds, previous) {
    const tools = names.map(name => ({ type: 'function', name, parameters }))
    const request = { model, instructions, input, tools, safety_identifier: user, previous_response_id: previous }
    const response = await (streams ? openai.responses.stream(request).finalResponse() : openai.responses.create(request))
    const calls = response.output.filter(item => item.type === 'function_call')
    const results = calls.map(call => ({ type: 'function_call_output', call_id: call.call_id, output: executeForText(call.name, call.arguments) }))
    return calls.length > 0 && rounds > 1 ? agents.responses(results, rounds - 1, response.id) : response
  },

  messages: (content, rounds) =>
    anthropic.beta.messages.toolRunner({
      model,
      max_tokens: 1000,
      system: [{ type: 'text', text: instructions, cache_control: { type: 'ephemeral' } }],
      messages: [{ role: 'user', content }],
      tools: names.map(name => betaTool({ name, description: name, inputSchema: parameters, run: input => execute(name, input) })),
      metadata: { user_id: user },
      stream: streams,
      max_iterations: rounds,
    }),
}

const rate = body => (api === 'messages' ? anthropic.post('/v1/feedback', { body }) : openai.post('/feedback', { body }))
for (const task of tasks) {
  const { id } = await agents[api](task, task.startsWith('route') ? 1 : 9)
  if (task === 'hello') await rate({ id, by: 'reviewer', reward: false, correction: 'Greet by name.' })
  if (task.startsWith('route')) await rate({ id, reward: true })
  console.log(id)
}
