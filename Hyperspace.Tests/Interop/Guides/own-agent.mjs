// The parts of the reader's own agent that the README's first sample leaves out.
import { MockLanguageModelV3 } from 'ai/test'

globalThis.prompt = 'Where is order 9?'
globalThis.tools = {}
globalThis.model = new MockLanguageModelV3({
  doGenerate: {
    content: [{ type: 'text', text: 'It has shipped.' }],
    finishReason: { unified: 'stop' },
    usage: { inputTokens: { total: 5 }, outputTokens: { total: 4 } },
    warnings: [],
  },
})
