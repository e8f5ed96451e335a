#!/usr/bin/env bash
# @langchain/openai 1.8.5 (npm, with @langchain/core 1.5.1) contacts a third-party host when it streams from a local model server.
# Expected: A client with a loopback baseURL contacts only that server, and reports the usage that the server sent.
# Actual: With streaming: true, generate() and invoke() try to download a tokenizer to estimate the usage, although the stream
#   contained it. llmOutput then has only the estimate, here 0. The message itself keeps the server's numbers.
# Source: _generate in chat_models/completions.ts always estimates, and getEncoding in the core's utils/tiktoken.ts fetches the ranks.
# This script replaces fetch, so it sends nothing.
set -euo pipefail
dir=$(mktemp -d); trap 'rm -rf "$dir"' EXIT; cd "$dir"
npm install --silent --no-audit --no-fund --ignore-scripts @langchain/openai@1.8.5 @langchain/core@1.5.1
cat > main.mjs <<'JS'
const hosts = new Set();
const usage = { prompt_tokens: 700, completion_tokens: 30, total_tokens: 730 };
const message = { role: 'assistant', content: 'Hi.' };
globalThis.fetch = async (url, request) => {
  hosts.add(new URL(url).hostname);
  if (!request?.body) return Response.json({});
  if (!JSON.parse(request.body).stream) return Response.json({ choices: [{ index: 0, message, finish_reason: 'stop' }], usage });
  const chunks = [{ choices: [{ index: 0, delta: message, finish_reason: 'stop' }] }, { choices: [], usage }];
  return new Response(chunks.map(chunk => `data: ${JSON.stringify(chunk)}\n\n`).join('') + 'data: [DONE]\n\n');
};
console.warn = () => {};
const { ChatOpenAI } = await import('@langchain/openai');
for (const streaming of [false, true]) {
  const model = new ChatOpenAI({ model: 'local', apiKey: 'none', streaming, configuration: { baseURL: 'http://127.0.0.1:1/v1' } });
  const { generations, llmOutput } = await model.generate([['Hello.']]);
  const reported = generations[0][0].message.usage_metadata.input_tokens;
  console.log(`streaming ${streaming}: ${[...hosts].join(' ')}; message ${reported}; llmOutput ${llmOutput.tokenUsage?.promptTokens}`);
}
JS
diff - <(LANGSMITH_TRACING=false node main.mjs) <<'SEEN' && echo 'Seen again.'
streaming false: 127.0.0.1; message 700; llmOutput 700
streaming true: 127.0.0.1 tiktoken.pages.dev; message 700; llmOutput 0
SEEN
