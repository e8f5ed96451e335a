#!/usr/bin/env bash
# @langchain/openai 1.8.5 (npm) repeats a successful Responses request if its structured answer is not JSON.
# Expected: maxRetries applies to failed requests. An answer with status 200 is paid for once, and its usage is reported.
# Actual: The request is sent again for each retry, and the final error has no usage, so a budget cannot count these calls.
set -euo pipefail
dir=$(mktemp -d); trap 'rm -rf "$dir"' EXIT; cd "$dir"
npm install --silent --no-audit --no-fund --ignore-scripts @langchain/openai@1.8.5 @langchain/core@1.5.1
cat > try.mjs <<'JS'
import { ChatOpenAI } from '@langchain/openai';
let requests = 0;
const output = [{ type: 'message', id: 'msg_1', role: 'assistant', content: [{ type: 'output_text', text: 'Done.', annotations: [] }] }];
globalThis.fetch = async () => Response.json({ id: `resp_${++requests}`, status: 'completed', output, usage: { input_tokens: 1, output_tokens: 1 } });
const model = new ChatOpenAI({ model: 'm', apiKey: 'none', useResponsesApi: true, maxRetries: 2 });
const response_format = { type: 'json_schema', json_schema: { name: 'answer', schema: { type: 'object' } } };
await model.invoke('Hi.', { response_format }).catch(error => console.log(error.name, requests, error.usage));
JS
diff - <(node try.mjs) <<'SEEN' && echo 'Seen again.'
SyntaxError 3 undefined
SEEN
