// The AI SDK agent of AgentMiddlewareTests. FrameworkAgent.cs describes its argument and its output.
import { createOpenAICompatible } from '@ai-sdk/openai-compatible'
import { generateText, jsonSchema, stepCountIs, streamText, tool } from 'ai'
import { HyperspaceMiddleware } from '@hyperspace/sdk/ai'

const { url, tasks, streams, usesCircleTools, reward, ...options } = JSON.parse(process.argv[2])
const warnings = []
const hyperspace = new HyperspaceMiddleware({ ...options, price: { input: 10, output: 10 }, onWarning: warning => warnings.push(warning) })
const handleOrder = tool({
  inputSchema: jsonSchema({ type: 'object', properties: { order: { type: 'string' }, reason: { type: 'string' } } }),
  execute({ order, reason }) {
    if (!reason.startsWith('RC-')) throw new Error('Invalid reason: expected a reason code such as RC-DAMAGED or RC-LATE.')
    return order === '0' ? 'x'.repeat(5_000_000) : `Order ${order} belongs to Ann Quillfeather.`
  },
})
const agent = {
  model: hyperspace.wrap(createOpenAICompatible({ name: 'test', baseURL: url })('support')),
  instructions: 'You are a support agent.',
  tools: usesCircleTools ? await hyperspace.tools() : { refund: handleOrder, credit: handleOrder, reship: handleOrder },
  stopWhen: stepCountIs(10),
}

async function answer(prompt) {
  if (prompt.endsWith('abort')) {
    const stop = new AbortController()
    for await (const _ of streamText({ ...agent, prompt, abortSignal: stop.signal }).textStream) stop.abort()
    return 'aborted'
  }
  const result = await (streams ? streamText : generateText)({ ...agent, prompt })
  if (reward) await hyperspace.feedback(result, { reward })
  return result.text
}

const answers = await Promise.all(tasks.map(task => answer(task).catch(error => error.code ?? error.stack)))
// No flush: the middleware must finish its work when the program ends.
process.on('exit', () => console.log(JSON.stringify({ answers, warnings })))
