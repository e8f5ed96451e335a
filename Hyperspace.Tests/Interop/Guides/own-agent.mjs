// The parts of the reader's own agent that the README's first sample leaves out.
import { jsonSchema, tool } from 'ai'
import { MockLanguageModelV3 } from 'ai/test'

const reply = (part, reason) => ({
  content: [part],
  finishReason: { unified: reason },
  usage: { inputTokens: { total: 5 }, outputTokens: { total: 4 } },
  warnings: [],
})

globalThis.prompt = 'Where is order 9?'
globalThis.tools = { track: tool({ inputSchema: jsonSchema({ type: 'object' }), execute: async () => 'shipped' }) }
globalThis.model = new MockLanguageModelV3({
  doGenerate: async ({ prompt }) =>
    prompt.at(-1).role === 'tool'
      ? reply({ type: 'text', text: 'It has shipped.' }, 'stop')
      : reply({ type: 'tool-call', toolCallId: '1', toolName: 'track', input: '{}' }, 'tool-calls'),
})
