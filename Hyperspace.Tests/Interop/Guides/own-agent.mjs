// The parts of the reader's own agent that the samples leave out.
import { jsonSchema, tool } from 'ai'
import { MockLanguageModelV3 } from 'ai/test'

const reply = (part, reason) => ({
  content: [part],
  finishReason: { unified: reason },
  usage: { inputTokens: { total: 5 }, outputTokens: { total: 4 } },
  warnings: [],
})

// Returns the answer to a reflection or an audit, which have one JSON object per run or lesson.
function reflect(request) {
  const lines = request.split('\n\n')[1].split('\n').map(line => JSON.parse(line))
  const proposals = lines.filter(line => line.correction).map(line => ({ when: 'a ticket is about a voucher', do: line.correction, for: [line.run] }))
  const findings = lines.filter(line => line.lesson).map(({ lesson }) => ({ lesson, finding: 'none' }))
  return JSON.stringify({ lessons: [...proposals, ...findings] })
}

globalThis.tools = { track: tool({ inputSchema: jsonSchema({ type: 'object' }), execute: async () => 'shipped' }) }
globalThis.model = new MockLanguageModelV3({
  doGenerate: async ({ prompt, tools }) => {
    if (!tools?.length) return reply({ type: 'text', text: reflect(prompt.at(-1).content[0].text) }, 'stop')
    return prompt.at(-1).role === 'tool'
      ? reply({ type: 'text', text: 'It has shipped.' }, 'stop')
      : reply({ type: 'tool-call', toolCallId: '1', toolName: 'track', input: '{}' }, 'tool-calls')
  },
})
