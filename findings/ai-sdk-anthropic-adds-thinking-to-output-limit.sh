#!/usr/bin/env bash
# @ai-sdk/anthropic 4.0.119 (npm, with ai 7.1.5) requests more output tokens than maxOutputTokens allows.
# Expected: maxOutputTokens, the "maximum number of tokens to generate", bounds the billed output, as max_tokens does
#   in Anthropic's API, where it includes thinking.
# Actual: The provider adds the thinking budget. With the portable option reasoning: 'high', it derives that budget from
#   the model's maximum, so a limit of 100 tokens becomes one of tens of thousands. There is no warning.
# Source: getArgs in anthropic-language-model.ts sets max_tokens to maxTokens + thinkingBudget.
set -euo pipefail
dir=$(mktemp -d); trap 'rm -rf "$dir"' EXIT; cd "$dir"
npm install --silent --no-audit --no-fund --ignore-scripts ai@7.1.5 @ai-sdk/anthropic@4.0.119 zod@4.6.7
cat > main.mjs <<'JS'
import { createAnthropic } from '@ai-sdk/anthropic';
import { generateText } from 'ai';
let sent;
async function fetch(_, { body }) {
  sent = JSON.parse(body).max_tokens;
  return Response.json({ type: 'message', content: [{ type: 'text', text: 'Hi.' }], stop_reason: 'end_turn', usage: { input_tokens: 1, output_tokens: 1 } });
}
const model = createAnthropic({ apiKey: 'none', fetch })('claude-sonnet-4-5');
const cases = { plain: {}, budget: { providerOptions: { anthropic: { thinking: { type: 'enabled', budgetTokens: 2000 } } } }, high: { reasoning: 'high' } };
for (const [name, options] of Object.entries(cases)) {
  const { warnings } = await generateText({ model, prompt: 'Hello.', maxOutputTokens: 100, ...options });
  console.log(`${name}: max_tokens ${sent}, ${warnings.length} warnings`);
}
JS
diff - <(node main.mjs) <<'SEEN' && echo 'Seen again.'
plain: max_tokens 100, 0 warnings
budget: max_tokens 2100, 0 warnings
high: max_tokens 38500, 0 warnings
SEEN
