#!/usr/bin/env bash
# A2A.AspNetCore 1.0.0-preview2 (NuGet) handles ListTasks filters differently over HTTP+JSON and JSON-RPC.
# Expected: Both bindings accept the same filters, under the names that the protocol defines.
# Actual: HTTP+JSON rejects TASK_STATE_COMPLETED with status 400 (it expects "Completed") and ignores includeArtifacts.
#   The client is @a2a-js/sdk 1.3.0 (npm).
# Source: ListTasksRequest and TaskState in specification/a2a.proto of a2aproject/A2A v1.0.1; docs/specification.md,
#   section 11.5: enums are passed as their string values.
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
import { TaskState } from '@a2a-js/sdk';
const message = { messageId: '1', role: 1, parts: [{ content: { $case: 'text', value: 'work' } }], extensions: [], referenceTaskIds: [] };
await clients['JSON-RPC'].sendMessage({ message });
for (const [name, client] of Object.entries(clients)) {
  for (const status of [TaskState.TASK_STATE_UNSPECIFIED, TaskState.TASK_STATE_COMPLETED]) {
    const seen = await client.listTasks({ status, includeArtifacts: true }).then(({ tasks }) => `${tasks[0].artifacts.length} artifact(s)`, (e) => e.message);
    console.log(`${name}, ${status ? 'completed' : 'all'}:`, seen);
  }
}
JS
dotnet build -v quiet --nologo -p:OutDir="$dir/built/" server.cs > build.log || { cat build.log; exit 1; }
mkfifo url; dotnet built/server.dll > url & server=$!
read -r url < url
diff - <(node client.mjs "$url") <<'SEEN' && echo 'Seen again.'
JSON-RPC, all: 1 artifact(s)
JSON-RPC, completed: 1 artifact(s)
HTTP+JSON, all: 0 artifact(s)
HTTP+JSON, completed: HTTP error for /tasks?status=TASK_STATE_COMPLETED&includeArtifacts=true: 400 Bad Request
SEEN
