// An ordinary AI SDK agent, which knows nothing about Hyperspace. Its tool has a rule that the description omits.
import { generateText, jsonSchema, stepCountIs, tool } from 'ai'

const refund = tool({
  description: 'Refunds an order.',
  inputSchema: jsonSchema({ type: 'object', properties: { order: { type: 'string' }, reason: { type: 'string' } }, required: ['order', 'reason'] }),
  execute({ order, reason }) {
    if (!['RC-DAMAGED', 'RC-LATE'].includes(reason)) throw new Error('Invalid reason: expected a reason code such as RC-DAMAGED or RC-LATE.')
    return `Order ${order} was refunded.`
  },
})

/** Does each task in a new conversation, and returns the number of failed calls. */
export async function work(model, tasks) {
  let failures = 0
  for (const prompt of tasks) {
    const { steps } = await generateText({ model, instructions: 'You are a support agent.', prompt, tools: { refund }, stopWhen: stepCountIs(6) })
    for (const call of steps.flatMap(step => step.content).filter(part => ['tool-result', 'tool-error'].includes(part.type))) {
      const hasFailed = call.type === 'tool-error'
      console.log(`  ${hasFailed ? 'failed' : 'ok    '} ${call.toolName} ${JSON.stringify(call.input)}`)
      if (hasFailed) failures++
    }
  }
  return failures
}
