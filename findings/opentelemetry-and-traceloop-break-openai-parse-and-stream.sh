#!/usr/bin/env bash
# Tracing breaks calls in openai 6.49.0 (npm): parse() fails with @opentelemetry/instrumentation-openai 0.21.0, and
#   stream() fails with @traceloop/instrumentation-openai 0.27.0.
# Expected: Instrumentation does not change the results that the application receives.
# Actual: The request succeeds, but the caller receives an error. Each instrumentation breaks only one of the two calls.
# Source: The OpenTelemetry package awaits create() itself, and parse() then reads the body a second time (_thenUnwrap
#   in openai's api-promise.js). The Traceloop package returns a plain generator (_streamingWrapPromise) instead of the
#   SDK's Stream.
set -euo pipefail
dir=$(mktemp -d); trap 'rm -rf "$dir"' EXIT; cd "$dir"
npm install --silent --no-audit --no-fund --ignore-scripts openai@6.49.0 @opentelemetry/{api@1.9.1,instrumentation@0.223.3,instrumentation-openai@0.21.0} @traceloop/instrumentation-openai@0.27.0
cat > try.cjs <<'JS'
const maker = process.argv[2];
if (maker) {
  const { OpenAIInstrumentation } = require(`@${maker}/instrumentation-openai`);
  require('@opentelemetry/instrumentation').registerInstrumentations({ instrumentations: [new OpenAIInstrumentation()] });
}
const { OpenAI } = require('openai');
const message = { role: 'assistant', content: 'Paris' };
const answer = (object, choice) => ({ id: '1', object, created: 1, model: 'm', choices: [{ index: 0, finish_reason: 'stop', ...choice }] });
const fetch = async (_, { body }) => JSON.parse(body).stream
  ? new Response(`data: ${JSON.stringify(answer('chat.completion.chunk', { delta: message }))}\n\ndata: [DONE]\n\n`, { headers: { 'content-type': 'text/event-stream' } })
  : Response.json(answer('chat.completion', { message }));
const { completions } = new OpenAI({ apiKey: 'none', fetch }).chat;
const question = { model: 'm', messages: [{ role: 'user', content: 'The capital of France?' }] };
const show = async (name, call) => console.log(maker ?? 'untraced', name, await call.then(got => got.choices[0].message.content, error => error.message));
show('parse:', completions.parse(question)).then(() => show('stream:', completions.stream(question).finalChatCompletion()));
JS
diff - <(node try.cjs; node try.cjs opentelemetry; node try.cjs traceloop) <<'SEEN' && echo 'Seen again.'
untraced parse: Paris
untraced stream: Paris
opentelemetry parse: Body is unusable: Body has already been read
opentelemetry stream: Paris
traceloop parse: Paris
traceloop stream: Cannot read properties of undefined (reading 'signal')
SEEN
