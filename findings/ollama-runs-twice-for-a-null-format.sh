#!/usr/bin/env bash
# Ollama 0.24.0 (conda-forge) runs a thinking model twice when a request to /api/chat contains "format": null.
# Expected: A null format is the same as no format. Many JSON serializers write null for an unset member.
# Actual: Ollama takes the two-pass path for structured output: it stops the model after its thinking, and starts it again with
#   a second prompt that includes the thinking. prompt_eval_count reports that longer prompt, not the sum of the two.
# Source: ChatHandler in server/routes.go tests req.Format != nil. Format is a json.RawMessage, which holds the text "null".
set -euo pipefail
command -v micromamba > /dev/null || { echo 'Skipped: this needs micromamba.'; exit 0; }
here=$(cd "$(dirname "$0")" && pwd)
dir=$(mktemp -d); trap '[ -z "${server:-}" ] || { kill "$server"; wait "$server"; } || true; rm -rf "$dir"' EXIT; cd "$dir"
micromamba create -y -q -p "$dir/env" -c conda-forge --override-channels python=3.12 'ollama=0.24.0=cpu*' > install.log || { cat install.log; exit 1; }
env/bin/python "$here/models/tiny-model.py"
cat > Modelfile <<'MODEL'
FROM ./tiny.gguf
TEMPLATE """{{ range .Messages }}<|im_start|>{{ .Role }}
{{ if .Thinking }}<think>{{ .Thinking }}</think>{{ end }}{{ .Content }}<|im_end|>
{{ end }}<|im_start|>assistant
"""
PARAMETER num_thread 1
PARAMETER temperature 0
MODEL
port=$(env/bin/python -c 'import socket; print(socket.create_server(("127.0.0.1", 0)).getsockname()[1])')
export HOME=$dir OLLAMA_MODELS=$dir/models OLLAMA_HOST=127.0.0.1:$port OLLAMA_NO_CLOUD=1 OLLAMA_DEBUG=1 no_proxy=127.0.0.1
env/bin/ollama serve > server.log 2>&1 & server=$!
timeout 60 sh -c 'until env/bin/ollama list > /dev/null 2>&1; do sleep 0.2; done'
env/bin/ollama create tiny > create.log 2>&1 || { cat create.log; exit 1; }
cat > try.py <<'PY'
import json, os, re, urllib.request

with open("server.log") as log:
    for extra in [{}, {"format": None}]:
        body = {"model": "tiny", "messages": [{"role": "user", "content": "Weather?"}], "stream": False, **extra}
        reply = json.load(urllib.request.urlopen(f"http://{os.environ['OLLAMA_HOST']}/api/chat", json.dumps(body).encode(), timeout=60))
        # The debug log has one such line for each run of the model.
        prompts = [int(tokens) for tokens in re.findall(r'msg="loading cache slot".* prompt=(\d+)', log.read())]
        print(f"{json.dumps(extra)}: prompt tokens of each run {prompts}, prompt_eval_count {reply['prompt_eval_count']}")
PY
diff - <(env/bin/python try.py) <<'SEEN' && echo 'Seen again.'
{}: prompt tokens of each run [27], prompt_eval_count 27
{"format": null}: prompt tokens of each run [27, 66], prompt_eval_count 66
SEEN
