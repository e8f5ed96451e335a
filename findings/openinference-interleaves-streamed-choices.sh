#!/usr/bin/env bash
# @arizeai/openinference-instrumentation-openai 4.4.6 (npm) records "Do Sell not now.sell." when a model streams the two
#   choices "Do not sell." and "Sell now."
# Expected: The trace of a request with n: 2 contains both choices, or the first. Evaluations read the model's output
#   from the trace.
# Actual: The chunks of all choices are concatenated into one message in arrival order. openai 6.49.0 (npm) separates
#   them correctly in the same call.
# Source: consumeChatCompletionStreamChunks in instrumentation.js accumulates a single string and ignores the choice
#   index.
set -euo pipefail
dir=$(mktemp -d); trap 'rm -rf "$dir"' EXIT; cd "$dir"
npm install --silent --no-audit --no-fund --ignore-scripts openai@6.49.0 @opentelemetry/{api@1.9.1,sdk-trace-base@2.12.2} @arizeai/openinference-instrumentation-openai@4.4.6
cat > try.cjs <<'JS'
const { BasicTracerProvider, InMemorySpanExporter, SimpleSpanProcessor } = require('@opentelemetry/sdk-trace-base');
const { OpenAIInstrumentation } = require('@arizeai/openinference-instrumentation-openai');
const spans = new InMemorySpanExporter();
new OpenAIInstrumentation({ tracerProvider: new BasicTracerProvider({ spanProcessors: [new SimpleSpanProcessor(spans)] }) });
const { OpenAI } = require('openai');
const events = [[0, 'Do '], [1, 'Sell '], [0, 'not '], [1, 'now.', 'stop'], [0, 'sell.', 'stop']].map(([index, content, finish_reason = null]) =>
  JSON.stringify({ id: '1', object: 'chat.completion.chunk', created: 1, model: 'm', choices: [{ index, delta: { role: 'assistant', content }, finish_reason }] }));
const fetch = async () => new Response([...events, '[DONE]'].map(data => `data: ${data}\n\n`).join(''), { headers: { 'content-type': 'text/event-stream' } });
new OpenAI({ apiKey: 'none', fetch }).chat.completions.stream({ model: 'm', n: 2, messages: [{ role: 'user', content: 'Shall I sell?' }] })
  .finalChatCompletion().then(({ choices }) => choices.forEach(choice => console.log('said:', choice.message.content)));
process.once('beforeExit', () => {
  for (const [name, value] of Object.entries(spans.getFinishedSpans()[0].attributes)) if (/output_messages.*content/.test(name)) console.log('recorded:', value);
});
JS
diff - <(node try.cjs) <<'SEEN' && echo 'Seen again.'
said: Do not sell.
said: Sell now.
recorded: Do Sell not now.sell.
SEEN
