#!/usr/bin/env bash
# A2A.AspNetCore 1.0.0-preview2 (NuGet) rejects an A2A 1.0 method as unknown and changes the request id in the error
#   response.
# Expected: The server handles or rejects ListTaskPushNotificationConfigs, and an error response repeats the request id,
#   as JSON-RPC 2.0 requires.
# Actual: The package recognises the method name only without its final "s". The "method not found" response converts
#   the numeric id 7 to the string "7".
# Source: Service A2AService in specification/a2a.proto of a2aproject/A2A v1.0.1; JSON-RPC 2.0, section 5: "It MUST be
#   the same".
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
dir=$(mktemp -d); server=; trap '[ -z "$server" ] || kill "$server"; rm -rf "$dir"' EXIT; cd "$dir"
cp "$here/a2a-aspnetcore.cs" server.cs
cat > client.mjs <<'JS'
for (const method of ['GetTask', 'ListTaskPushNotificationConfigs', 'ListTaskPushNotificationConfig']) {
  const headers = { 'content-type': 'application/json', 'a2a-version': '1.0' };
  const body = JSON.stringify({ jsonrpc: '2.0', id: 7, method, params: { id: 't', taskId: 't' } });
  const { id, error } = await (await fetch(`${process.argv[2]}/rpc`, { method: 'POST', headers, body })).json();
  console.log(`${method}: id ${JSON.stringify(id)}, error ${error.code}`);
}
JS
dotnet build -v quiet --nologo -p:OutDir="$dir/built/" server.cs > build.log || { cat build.log; exit 1; }
mkfifo url; dotnet built/server.dll > url & server=$!
read -r url < url
diff - <(node client.mjs "$url") <<'SEEN' && echo 'Seen again.'
GetTask: id 7, error -32001
ListTaskPushNotificationConfigs: id "7", error -32601
ListTaskPushNotificationConfig: id 7, error -32003
SEEN
