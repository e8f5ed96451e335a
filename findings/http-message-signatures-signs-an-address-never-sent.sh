#!/usr/bin/env bash
# http-message-signatures 1.0.6 (npm) produces a signature for https://api.example that no server can verify, even with
#   the same package.
# Expected: A URL without a path is equivalent to the same URL with a trailing slash. fetch() sends "GET /" for both.
# Actual: @path is signed as "/", which matches the request, but @target-uri is signed as the caller wrote it. An
#   explicit :443 or a space in the query has the same effect.
# Source: RFC 9421, section 2.2.2: @target-uri is the target URI of RFC 9110, section 7.1, which the server reconstructs
#   from the request.
set -euo pipefail
dir=$(mktemp -d); trap 'rm -rf "$dir"' EXIT; cd "$dir"
npm install --silent --no-audit --no-fund --ignore-scripts http-message-signatures@1.0.6
cat > try.mjs <<'JS'
import { generateKeyPairSync } from 'node:crypto';
import { createServer } from 'node:http';
import signatures from 'http-message-signatures';
const { createSigner, createVerifier, httpbis } = signatures;
const { publicKey, privateKey } = generateKeyPairSync('ed25519');
const keyLookup = async () => ({ id: 'agent', algs: ['ed25519'], verify: createVerifier(publicKey, 'ed25519') });
const server = createServer(async ({ method, url, headers }, response) => {
  const isValid = await httpbis.verifyMessage({ keyLookup }, { method, url: `http://${headers.host}${url}`, headers });
  response.end(isValid ? 'valid' : 'not valid');
});
await new Promise((resolve) => server.listen(0, '127.0.0.1', resolve));
const base = `http://127.0.0.1:${server.address().port}`;
for (const field of ['@path', '@target-uri']) {
  for (const end of ['/', '']) {
    const { headers } = await httpbis.signMessage({ key: createSigner(privateKey, 'ed25519', 'agent'), fields: [field] }, { method: 'GET', url: base + end, headers: {} });
    console.log(`${field} of http://HOST${end}: ${await (await fetch(base + end, { headers })).text()}`);
  }
}
server.close();
server.closeAllConnections();
JS
diff - <(node try.mjs) <<'SEEN' && echo 'Seen again.'
@path of http://HOST/: valid
@path of http://HOST: valid
@target-uri of http://HOST/: valid
@target-uri of http://HOST: not valid
SEEN
