#!/usr/bin/env bash
# LiteLLM 1.82.6 (conda-forge) streams an empty answer from a LangGraph server, and ends it with "stop". completion()
#   does so for every reply, and acompletion() for a reply whose content is a list of text blocks.
# Expected: The text, or at least an error. A LangChain message's content is a string or a list of blocks.
# Actual: The synchronous iterator reads only after __iter__, but its wrapper calls next() directly. The asynchronous one
#   passes the list on where a string is required. Without streaming, the list raises APIConnectionError.
# Source: __next__ and _process_data in litellm/llms/langgraph/chat/sse_iterator.py.
set -euo pipefail
dir=$(mktemp -d); trap 'rm -rf "$dir"' EXIT; cd "$dir"
micromamba create -y -q -p "$dir/python" -c conda-forge --override-channels python=3.12 litellm=1.82.6 fastapi=0.136.3 orjson=3.12.0 > install.log ||
  { cat install.log; exit 1; }
cat > try.py <<'PY'
import asyncio, json, threading
from http.server import BaseHTTPRequestHandler, HTTPServer
import litellm

class Server(BaseHTTPRequestHandler):
    def do_POST(self):
        self.rfile.read(int(self.headers["content-length"]))
        state = json.dumps({"messages": [{"type": "ai", "content": content}]})
        self.send_response(200)
        self.end_headers()
        self.wfile.write((f"event: values\ndata: {state}\n\n" if self.path.endswith("stream") else state).encode())

server = HTTPServer(("127.0.0.1", 0), Server)
threading.Thread(target=server.serve_forever, daemon=True).start()
litellm.suppress_debug_info = True
call = {"model": "langgraph/agent", "api_base": f"http://127.0.0.1:{server.server_port}", "messages": [{"role": "user", "content": "Where?"}]}

def show(name, chunks):
    print(name, repr("".join(chunk.choices[0].delta.content or "" for chunk in chunks)), chunks[-1].choices[0].finish_reason)

async def stream():
    return [chunk async for chunk in await litellm.acompletion(**call, stream=True)]

for content in ("Oslo", [{"type": "text", "text": "Oslo"}]):
    show("completion:", list(litellm.completion(**call, stream=True)))
    show("acompletion:", asyncio.run(stream()))
    try:
        print("whole:", repr(litellm.completion(**call).choices[0].message.content))
    except litellm.APIConnectionError as error:
        print("whole:", type(error).__name__)
PY
diff - <(LITELLM_LOCAL_MODEL_COST_MAP=True python/bin/python try.py 2> errors.log) <<'SEEN' && echo 'Seen again.'
completion: '' stop
acompletion: 'Oslo' stop
whole: 'Oslo'
completion: '' stop
acompletion: '' stop
whole: APIConnectionError
SEEN
