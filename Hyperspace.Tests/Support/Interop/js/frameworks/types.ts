// The adapters declare the frameworks' types by their shapes. This file compiles only if the real types accept them.
import { query } from '@anthropic-ai/claude-agent-sdk'
import { Agent, MCPServerStdio, OpenAIProvider, Runner, tool } from '@openai/agents'
import { createAgent } from 'langchain'
import { z } from 'zod'
import * as claude from '../../../../../sdk/typescript/dist/esm/claude-agent.js'
import * as langchain from '../../../../../sdk/typescript/dist/esm/langchain.js'
import * as openai from '../../../../../sdk/typescript/dist/esm/openai-agents.js'

{
  const hyperspace = new langchain.HyperspaceMiddleware()
  const agent = createAgent({ model: 'openai:gpt-5', middleware: [hyperspace] })
  await hyperspace.feedback(await agent.invoke({ messages: [{ role: 'user', content: '' }] }, { configurable: { hyperspace: { user: '' } } }), { reward: true })
}
{
  const hyperspace = new openai.HyperspaceMiddleware()
  const parameters = z.object({ order: z.string() })
  const agent = new Agent({
    name: 'support',
    model: hyperspace.wrap(await new OpenAIProvider().getModel('gpt-5'), 'gpt-5'),
    tools: [tool(hyperspace.wrapTool({ name: 'refund', description: '', parameters, execute: ({ order }: z.infer<typeof parameters>) => order.trim() }))],
    mcpServers: [hyperspace.wrapServer(new MCPServerStdio({ command: '' }))],
  })
  await hyperspace.feedback(await new Runner({ modelProvider: hyperspace.wrapProvider(new OpenAIProvider()) }).run(agent, ''), { reward: true })
}
{
  const hyperspace = new claude.HyperspaceMiddleware()
  for await (const message of hyperspace.wrap(query)({ prompt: '', options: { maxTurns: 1 }, hyperspace: { user: '' } })) {
    if (message.type === 'result') await hyperspace.feedback(message, { reward: message.subtype === 'success' })
  }
}
