#!/usr/bin/env bash
# llama-server from llama.cpp b9222 (conda-forge) announces Keep-Alive on a streamed chat completion, then closes the connection.
# Expected: The connection can be reused, as it can after a completion that is not streamed, or the response has "Connection: close".
# Actual: The stream is complete, but the next request on its connection fails. A pooled client is affected if it reuses the
#   connection before it notices the close and does not retry the POST. Python's http.client, used here, does not check.
# Source: The chunked content provider in process_handler_response, tools/server/server-http.cpp, returns false after the last
#   chunk. cpp-httplib treats that as a canceled response.
set -euo pipefail
command -v micromamba > /dev/null || { echo 'Skipped: this needs micromamba.'; exit 0; }
here=$(cd "$(dirname "$0")" && pwd)
dir=$(mktemp -d); trap '[ -z "${server:-}" ] || { kill "$server"; wait "$server"; } || true; rm -rf "$dir"' EXIT; cd "$dir"
micromamba create -y -q -p "$dir/env" -c conda-forge --override-channels python=3.12 'llama.cpp=9222=cpu*' > install.log || { cat install.log; exit 1; }
env/bin/python "$here/models/tiny-model.py"
port=$(env/bin/python -c 'import socket; print(socket.create_server(("127.0.0.1", 0)).getsockname()[1])')
HOME=$dir env/bin/llama-server -m tiny.gguf --chat-template chatml --host 127.0.0.1 --port "$port" --offline -t 1 > server.log 2>&1 & server=$!
timeout 60 sh -c 'until grep -q "server is listening" server.log; do sleep 0.2; done' || { cat server.log; exit 1; }
cat > try.py <<'PY'
import http.client, json, sys

def chat(connection, stream):
    body = {"messages": [{"role": "user", "content": "Weather?"}], "stream": stream}
    connection.request("POST", "/v1/chat/completions", json.dumps(body), {"Content-Type": "application/json"})
    response = connection.getresponse()
    return response, response.read()

for stream in [False, True]:
    connection = http.client.HTTPConnection("127.0.0.1", int(sys.argv[1]), timeout=30)
    response, body = chat(connection, stream)
    print(f"stream={stream}: {response.status}, Keep-Alive: {response.getheader('Keep-Alive')}, Connection: {response.getheader('Connection')}")
    if stream:
        print("  last event:", body.decode().strip().splitlines()[-1])
    try:
        print("  next request:", chat(connection, False)[0].status)
    except ConnectionError:
        print("  next request: connection closed by the server")
PY
diff - <(env/bin/python try.py "$port") <<'SEEN' && echo 'Seen again.'
stream=False: 200, Keep-Alive: timeout=5, max=100, Connection: None
  next request: 200
stream=True: 200, Keep-Alive: timeout=5, max=100, Connection: None
  last event: data: [DONE]
  next request: connection closed by the server
SEEN
