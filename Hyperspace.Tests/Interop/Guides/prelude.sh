# The helpers of a page's script. See "Samples in the guides" in docs/reference/testing.md.
set -euo pipefail
trap 'echo "Failed: $BASH_COMMAND"' ERR
stty cols 80 rows 50
helpers=$(dirname "${BASH_SOURCE[0]}")

# The machines share a loopback interface, so each has its own ports.
use_machine() {
  local port=7420
  [ "$1" = First ] || port=7520
  export HOME=$WORK/$1 HYPERSPACE_API_PORT=$port HYPERSPACE_LISTEN=/ip4/127.0.0.1/tcp/$((port + 1))
  cd "$HOME/project"
}

last_ticket() { grep -aoE 'hscircle1[[:alnum:]_-]+' "$WORK/terminal" | tail -n 1; }

# Usage: prints TEXT COMMAND...
prints() {
  "${@:2}" | tee "$WORK/output" || { echo "${*:2} failed"; return 1; }
  grep -qF -- "$1" "$WORK/output" || { echo "'${*:2}' did not print '$1'"; return 1; }
}

# Usage: lists COUNT TEXT COMMAND...
lists() {
  local output
  output=$("${@:3}") || return
  [ "$(grep -cF -- "$2" <<<"$output")" = "$1" ] || { echo "Expected $1 lines with '$2' in: $output"; return 1; }
}

# Prints each N of "N of M" in the output of the last 'prints'.
count_right() { grep -oP '\d+(?= of \d+)' "$WORK/output"; }

improves() { (($2 >= $1 + 5)) || { echo "The right answers went from $1 to $2"; return 1; }; }

eventually() {
  local deadline=$((SECONDS + 180))
  until "$@"; do
    ((SECONDS < deadline)) || return
    sleep 1
  done
}

start_postgres() {
  local programs=(/usr/lib/postgresql/*/bin)
  PATH=$PATH:${programs[-1]}
  initdb --pgdata "$WORK/postgres" --auth trust --no-sync >/dev/null
  pg_ctl start --pgdata "$WORK/postgres" --log "$WORK/postgres.log" --options "-k $WORK -c fsync=off"
  DATABASE=postgres://ada@127.0.0.1/postgres
}

# Selling only lists a server's models. The inference tests use the real Ollama.
start_model_server() {
  mkdir -p "$WORK/models/v1"
  echo '{"data":[{"id":"qwen3:8b"}]}' >"$WORK/models/v1/models"
  python3 -m http.server --bind 127.0.0.1 --directory "$WORK/models" 11434 >/dev/null 2>&1 &
  eventually curl -fs http://127.0.0.1:11434/v1/models
}

# The sandbox cannot reach Wikipedia.
start_search_server() {
  mkdir "$WORK/web"
  echo '{"results":[{"title":"AI","url":"http://127.0.0.1:8888/ai.html"}]}' >"$WORK/web/search.json"
  echo '<p>The AI market trends of 2026 include agents that buy tools from each other, and pay for every call.</p>' >"$WORK/web/ai.html"
  python3 -m http.server --bind 127.0.0.1 --directory "$WORK/web" 8888 >/dev/null 2>&1 &
  export HYPERSPACE_SEARCH_URL=http://127.0.0.1:8888/search.json
  eventually curl -fs "$HYPERSPACE_SEARCH_URL"
}

# The sandbox's copy of the source tree has no history, which a git URL needs.
commit_clone() {
  git -C ~/hyperspace init --quiet
  git -C ~/hyperspace add --all --force
  git -C ~/hyperspace -c user.name=ada -c user.email=ada@example.org commit --quiet --message 'Copy the source tree'
}

# Runs each JavaScript block of a page as a program.
run_samples() {
  awk '/^```/ { file = $0 == "```js" ? "sample-" NR ".mjs" : ""; next } file { print >file }' "$1"
  local sample
  for sample in sample-*.mjs; do node "$sample" || return; done
}

add_teammate() {
  hyperspace setup
  (use_machine Second && hyperspace setup "$(last_ticket)")
}

# Stops the leader of the cluster in a data directory, and checks that the other process replaces it.
fails_over() {
  local data=$1 follower
  find_process() { hyperspace cluster status --data "$data" --json | jq -e ".[] | select(.state | test(\"$1\")) | .process"; }
  follower=$(eventually find_process 'member|follower' | tail -n 1)
  kill "$(find_process leader)"
  eventually prints "$follower" find_process leader
}

# Makes the things that a user can have before their first circle.
work_alone() {
  use_machine First
  start_model_server
  hyperspace start --detach --remote-listen 127.0.0.1:7425 --behind-proxy
  hyperspace models sell --audience private --concurrency 64
  hyperspace lessons add 'Greet each customer by name.' --task-type support
  hyperspace lessons add 'Quote prices in euros.' --task-type support
  hyperspace notes add 'Staging is read-only on Sundays.'
  hyperspace token create shop --scope remote --task-type support >shop.token
  hyperspace token create app --scope models --task-type support >app.env
}

# Usage: call_remotely TOKEN METHOD PARAMS
call_remotely() {
  curl -fsS http://127.0.0.1:7425/rpc -H "Authorization: Bearer $1" --json "{\"jsonrpc\":\"2.0\",\"id\":1,\"method\":\"$2\",\"params\":$3}"
}

next_review() { call_remotely "$(grep -aoP -m 1 '/review#\K[\w-]+' "$WORK/terminal")" review.next '{}'; }

# Checks that setup shared nothing, and runs the commands that it named. 'rpc' is from "Set up a team".
apply_remedies() {
  lists 0 euros hyperspace lessons list
  lists 0 qwen3 hyperspace models list
  use_machine First
  rpc agent.step '{"taskType":"support","task":"Where is order 9?","run":{"calls":[],"answer":"It has shipped."}}'
  prints 'token update dana' next_review
  prints '--audience team' hyperspace models sell
  run_named 'token update|lessons publish'
  prints 'no active private lessons' hyperspace lessons publish --all --audience team
}

# Runs the commands that the terminal has suggested, and that start with a pattern.
run_named() {
  local remedies remedy
  mapfile -t remedies < <(tr -s '[:space:]' ' ' <"$WORK/terminal" | grep -aoP "run '\Khyperspace ($1)[^']*")
  for remedy in "${remedies[@]}"; do $remedy; done
}

check_earlier_work() {
  prints 'Where is order 9' next_review
  prints Sundays hyperspace notes search staging
  hyperspace lessons add 'Link to the FAQ.' --task-type support
  prints 'Link to the FAQ' call_remotely "$(cat shop.token)" agent.step '{"tools":[]}'
  (. ./app.env && prints qwen3 curl -fsS "$OPENAI_BASE_URL/models" -H "Authorization: Bearer $OPENAI_API_KEY")
  use_machine Second
  eventually lists 1 'Greet each' hyperspace playbook show support
  eventually lists 1 euros hyperspace playbook show support
  eventually prints qwen3 hyperspace models list
  use_machine First
  hyperspace circle create production
  run_named 'circle use team'
  prints 'Link to the FAQ' hyperspace playbook show support
  prints '"concurrency":64' hyperspace models list --json
}

# Runs a sample with the framework, model and tools that its reader already has.
run_with_own_agent() {
  ln -s "$SOURCE/sdk/typescript/node_modules/ai" node_modules/
  cp "$helpers/own-agent.mjs" .
  node --import ./own-agent.mjs "$1"
}

# Serves a file with a server block, and a certificate for peer.example that the clients trust.
start_nginx() {
  openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=peer.example -addext subjectAltName=DNS:peer.example \
    -keyout privkey.pem -out fullchain.pem
  export SSL_CERT_FILE=$PWD/fullchain.pem NODE_EXTRA_CA_CERTS=$PWD/fullchain.pem CURL_CA_BUNDLE=$PWD/fullchain.pem
  local paths
  paths=$(printf "%s_temp_path $TMPDIR/nginx; " client_body proxy fastcgi uwsgi scgi)
  echo "pid nginx.pid; events {} http { access_log off; $paths include $1; }" >nginx.conf
  /usr/sbin/nginx -p "$PWD" -c nginx.conf -e nginx.log
}

# Checks that each SDK receives a lesson with only the environment's URL and token.
call_with_each_sdk() {
  local lesson='Greet each customer by name.' programs
  programs=$(dirname "$(readlink -f "$WORK/bin/hyperspace")")
  hyperspace lessons add "$lesson" --task-type support
  [ -e node_modules/@hyperspace/sdk ] || npm install --install-links --no-audit --no-fund --prefix . "$HOME/hyperspace/sdk/typescript"
  printf '%s\n' "#r \"$programs/Hyperspace.Client.dll\"" 'let step = Hyperspace.Client.Api.AgentStep(Tools = [||])' \
    'printfn "%s" ((new Hyperspace.Client.HyperspaceClient()).CallAsync(step).Result.Instructions)' >step.fsx
  local -x HYPERSPACE_DATA=$WORK/no-peer PYTHONPATH=$SOURCE/sdk/python
  prints "$lesson" node -e 'new (require("@hyperspace/sdk").Hyperspace)().agent.step({ tools: [] }).then(console.log)'
  prints "$lesson" python3 -Bc 'import hap_sdk; print(hap_sdk.SyncHAPClient().agent.step(tools=[]))'
  prints "$lesson" python3 -Bc 'import asyncio, hap_sdk; print(asyncio.run(hap_sdk.HAPClient().agent.step(tools=[])))'
  prints "$lesson" dotnet fsi step.fsx
}

# Runs a Worker without Node.js APIs, and checks that its run and its usage reach the peer.
run_in_workerd() {
  ln -s "$SOURCE/sdk/typescript/node_modules/ai" node_modules/
  cp "$helpers/own-agent.mjs" .
  echo "import './own-agent.mjs'; export { default } from './$1'" >entry.mjs
  node "$SOURCE/Hyperspace.Tests/Support/Interop/js/workerd/serve.mjs" entry.mjs 8787 &
  eventually prints 'It has shipped.' curl -fs -d 'Where is order 9?' http://127.0.0.1:8787
  eventually prints 'Where is order 9' env -u HYPERSPACE_URL -u HYPERSPACE_TOKEN \
    node -e 'new (require("@hyperspace/sdk").Hyperspace)().runs.list({ taskType: "support" }).then(console.log)'
}

export HOME=$WORK/First
cd "$HOME/project"
