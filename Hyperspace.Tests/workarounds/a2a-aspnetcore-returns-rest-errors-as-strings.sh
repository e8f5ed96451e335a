#!/usr/bin/env bash
# A2A.AspNetCore 1.0.0-preview2 (NuGet) returns HTTP+JSON errors that @a2a-js/sdk 1.3.0 (npm) cannot classify.
# Expected: A missing task produces the same typed error over both bindings, so that the client can handle it.
# Actual: JSON-RPC produces JsonRpcTaskNotFoundError with the server's message. HTTP+JSON produces a generic error,
#   because the server sends a bare JSON string instead of an error object.
# Source: docs/specification.md of a2aproject/A2A v1.0.1, section 11.6: errors use the JSON form of google.rpc.Status.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
dir=$(mktemp -d); server=; trap '[ -z "$server" ] || kill "$server"; rm -rf "$dir"' EXIT; cd "$dir"
npm install --silent --no-audit --no-fund --ignore-scripts @a2a-js/sdk@1.3.0
cp "$here/a2a-aspnetcore.cs" server.cs
cat > client.mjs <<'JS'
import { JsonRpcTransportFactory, RestTransportFactory } from '@a2a-js/sdk/client';
const clients = {
  'JSON-RPC': await new JsonRpcTransportFactory().create(`${process.argv[2]}/rpc`, {}),
  'HTTP+JSON': await new RestTransportFactory().create(`${process.argv[2]}/http`, {}),
};
for (const [name, client] of Object.entries(clients)) {
  await client.getTask({ id: 'gone' }).catch((e) => console.log(`${name}: ${e.constructor.name}, ${e.message}`));
}
JS
dotnet build -v quiet --nologo -p:OutDir="$dir/built/" server.cs > build.log || { cat build.log; exit 1; }
mkfifo url; dotnet built/server.dll > url & server=$!
read -r url < url
diff - <(node client.mjs "$url") <<'SEEN' && echo 'Seen again.'
JSON-RPC: JsonRpcTaskNotFoundError, Task 'gone' not found.
HTTP+JSON: RestA2AErrorImpl, HTTP error for /tasks/gone: 404 Not Found
SEEN
