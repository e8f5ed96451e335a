# The helpers of a page's script. See "Samples in the guides" in docs/testing.md.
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
  echo '{"data":[{"id":"small"}]}' >"$WORK/models/v1/models"
  python3 -m http.server --bind 127.0.0.1 --directory "$WORK/models" 11434 >/dev/null 2>&1 &
  eventually curl -fs http://127.0.0.1:11434/v1/models
}

# Runs a sample with the framework, model, tools and prompt that its reader already has.
run_with_own_agent() {
  ln -s "$SOURCE/sdk/typescript/node_modules/ai" node_modules/
  cp "$helpers/own-agent.mjs" .
  node --import ./own-agent.mjs "$1"
  prints 'Where is order 9' hyperspace runs list triage --verdict failed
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
