#!/usr/bin/env bash
# HttpAgent in @ag-ui/client 1.0.0 (npm) cannot parse a run streamed by sse-starlette 3.5.0 (Python, conda-forge).
# Expected: The client receives the run's text, because the server sends valid AG-UI events as server-sent events.
# Actual: sse-starlette ends lines with CRLF, but HttpAgent splits events only at two consecutive LFs. It buffers the
#   whole stream and then fails to parse it. The same server works with sep="\n".
# Source: WHATWG HTML Standard, "Parsing an event stream": a line ends with CRLF, LF or CR.
set -euo pipefail
dir=$(mktemp -d); server=; trap '[ -z "$server" ] || kill "$server"; rm -rf "$dir"' EXIT; cd "$dir"
npm install --silent --no-audit --no-fund --ignore-scripts @ag-ui/client@1.0.0 @ag-ui/core@1.0.0
micromamba create -y -q -p "$dir/python" -c conda-forge --override-channels python=3.12 sse-starlette=3.5.0 uvicorn=0.54.0 > install.log || { cat install.log; exit 1; }
cat > server.py <<'PY'
import json, socket
import uvicorn
from sse_starlette import EventSourceResponse
from starlette.applications import Starlette
from starlette.routing import Route

async def run(request):
    ids = {"threadId": "t", "runId": "r"}
    events = [
        {"type": "RUN_STARTED", **ids},
        {"type": "TEXT_MESSAGE_START", "messageId": "m", "role": "assistant"},
        {"type": "TEXT_MESSAGE_CONTENT", "messageId": "m", "delta": "42"},
        {"type": "TEXT_MESSAGE_END", "messageId": "m"},
        {"type": "RUN_FINISHED", **ids},
    ]
    async def stream():
        for event in events:
            yield {"data": json.dumps(event)}
    return EventSourceResponse(stream(), sep="\n" if request.path_params["sep"] == "lf" else None)

listener = socket.create_server(("127.0.0.1", 0))
print(listener.getsockname()[1], flush=True)
uvicorn.Server(uvicorn.Config(Starlette(routes=[Route("/{sep}", run, methods=["POST"])]), log_level="critical")).run(sockets=[listener])
PY
cat > client.mjs <<'JS'
import { HttpAgent } from '@ag-ui/client';
console.error = console.warn = () => {};
for (const sep of ['lf', 'default']) {
  const agent = new HttpAgent({ url: `http://127.0.0.1:${process.argv[2]}/${sep}` });
  const said = await agent.runAgent().then(({ newMessages }) => newMessages.map(message => message.content).join(), error => error.name);
  console.log(`${sep}: ${said}`);
}
JS
mkfifo port; python/bin/python server.py > port & server=$!
read -r port < port
diff - <(node client.mjs "$port") <<'SEEN' && echo 'Seen again.'
lf: 42
default: SyntaxError
SEEN
