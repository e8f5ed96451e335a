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
  prints 'Where is order 9' hyperspace runs list general --json
}

export HOME=$WORK/First
cd "$HOME/project"
