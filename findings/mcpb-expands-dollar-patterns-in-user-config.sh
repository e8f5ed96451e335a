#!/usr/bin/env bash
# @anthropic-ai/mcpb 2.1.2 (npm) passes the password pa$word to a bundle's MCP server when the user entered pa$$word.
# Expected: ${user_config.password} in the manifest is replaced with the user's literal input.
# Actual: "$$", "$&" and "$'" are interpreted as String.replace patterns, both in env and inside longer arguments. An
#   argument that consists only of the variable is not affected.
# Source: replaceVariables in dist/shared/config.js. MCPB's MANIFEST.md, "Variable Substitution in User Configuration":
#   "Replaced with the user-provided value".
set -euo pipefail
dir=$(mktemp -d); trap 'rm -rf "$dir"' EXIT; cd "$dir"
npm install --silent --no-audit --no-fund --ignore-scripts @anthropic-ai/mcpb@2.1.2
cat > server.mjs <<'JS'
console.log(`env ${process.env.PASSWORD}, arguments ${process.argv.slice(2).join(' ')}`);
JS
cat > manifest.json <<'JSON'
{
  "manifest_version": "0.3", "name": "mail", "version": "1.0.0", "description": "Reads mail.", "author": { "name": "A" },
  "server": {
    "type": "node", "entry_point": "server.mjs",
    "mcp_config": {
      "command": "node",
      "args": ["${__dirname}/server.mjs", "${user_config.password}", "--password=${user_config.password}"],
      "env": { "PASSWORD": "${user_config.password}" }
    }
  },
  "user_config": { "password": { "type": "string", "title": "Password", "description": "Of the mailbox", "sensitive": true, "required": true } }
}
JSON
cat > host.mjs <<'JS'
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { getMcpConfigForManifest } from '@anthropic-ai/mcpb';
const manifest = JSON.parse(readFileSync('manifest.json', 'utf8'));
for (const password of ['pa$word', 'pa$$word']) {
  const { command, args, env } = await getMcpConfigForManifest({ manifest, extensionPath: process.cwd(), systemDirs: {}, userConfig: { password }, pathSeparator: '/' });
  process.stdout.write(`${password}: ${execFileSync(command, args, { env: { ...process.env, ...env } })}`);
}
JS
node_modules/.bin/mcpb validate manifest.json > validate.log || { cat validate.log; exit 1; }
diff - <(node host.mjs) <<'SEEN' && echo 'Seen again.'
pa$word: env pa$word, arguments pa$word --password=pa$word
pa$$word: env pa$word, arguments pa$$word --password=pa$word
SEEN
