#!/bin/bash
# The life cycle of an installation, and the recipes in examples/. LifeCycleTests runs it as an ordinary user in new network and PID namespaces.
# Usage, in an empty folder: life-cycle.sh BUILD REPOSITORY RUNTIME life_cycle|recipes|mishaps|service|team
set -Eeu
root=$PWD build=$1 repository=$2 runtime=$3
trap 'echo "Line $LINENO failed: $BASH_COMMAND" >&2' ERR
export HYPERSPACE_DOWNLOAD_URL=file://$root/release
unset SHELL HYPERSPACE_SKILLS_HOME
[ "$(id -u)" != 0 ]

# The libraries are links, which saves compressing hundreds of megabytes for each version.
release() {
    local name=hyperspace-$1-$runtime
    mkdir -p "release/$name"
    cp "$build"/hyperspace{,.dll} "release/$name"
    for file in "$build"/*; do [ -e "release/$name/${file##*/}" ] || ln -s "$file" "release/$name"; done
    cp "$repository/packaging/install.sh" release
    (cd release && tar -c "$name" | gzip -1 >"$name.tar.gz" && sha256sum "$name.tar.gz" >SHA256SUMS)
}
login() { export HOME=$root/$1 && mkdir -p "$HOME/.claude/projects"; }
install() { sh -s -- "$@" <release/install.sh; }
hyperspace() { ~/.local/bin/hyperspace "$@"; }
peer() { pgrep -f "^$HOME/.local/bin/hyperspace start"; }
has() { local text && text=$(cat) && echo "$text" && [[ $text == *"$1"* ]]; }
fails() { ! "$@"; }
eventually() { for _ in $(seq 240); do "$@" && return; sleep 0.5; done; false; }
files() { (cd && find . -type f ! -path './.hyperspace/*' ! -name .profile ! -name .bashrc ! -name .zshrc -exec sha256sum {} + | sort); }
setting() { node -p "JSON.parse(fs.readFileSync(0, 'utf8').replace(/^\/\/.*/gm, '')).$2" <"$1"; }
is_stopped() {
    echo '{"session_id":"'$SRANDOM'","cwd":"/","hook_event_name":"PreToolUse","tool_name":"Bash","tool_input":{"command":"make reset-db"}}' |
        sh -c "$(setting ~/.claude/settings.json 'hooks.PreToolUse[0].hooks[0].command')" | grep -q 'shared database'
}
is_waiting() { hyperspace status | has waiting; }
add_lesson() { hyperspace lessons add 'Never run `make reset-db`: it wipes the shared database.'; }

life_cycle() {
    login "Ann's home"
    mkdir ~/.codex skill
    printf '{ "theme": "dark", "mcpServers": {} }' >~/.claude.json
    printf '# Mine\nmodel = "x"' >~/.codex/config.toml
    printf -- '---\nname: skill\ndescription: Use to deploy.\n---\nDeploy on Tuesdays.\n' >skill/SKILL.md
    before=$(files)
    install
    fails hyperspace setup </dev/null | has "$HOME/.claude.json"
    [ ! -e ~/.hyperspace ]
    hyperspace setup --yes | tee setup.log | has 'Setup is complete'
    fails grep '"shown":[1-9]' <(hyperspace playbook status --days 30 --json)
    add_lesson
    hyperspace skills add skill
    eventually test -e ~/.claude/skills/skill/SKILL.md

    # A second user finds the default ports taken. Repeating the command repairs a client, and does not restart the peer.
    (
        login bob
        install
        sh -c "$(grep hscircle1 setup.log) --yes"
        rm ~/.claude/settings.json
        fails hyperspace doctor | has 'broken   claude'
        first=$(peer)
        hyperspace setup --yes --no-import "$(grep -o 'hscircle1.*' setup.log)"
        [ "$(peer)" = "$first" ]
        eventually is_stopped
        rm ~/.local/share/hyperspace/*/hyperspace.dll
        "$build/hyperspace" doctor | has 'broken   program'
        kill "$first"
    )

    # After a reboot, a client without the shell's PATH starts the MCP server. Then the peer crashes during the session.
    kill -9 "$(peer)"
    sleep infinity | sh -c "$(setting ~/.claude.json 'mcpServers.hyperspace.args[1]')" hyperspace mcp &
    server=$!
    eventually is_stopped
    for version in 2 3; do
        release $version
        install
        readlink "/proc/$(peer)/exe" | has "hyperspace-$version"
    done
    [ -e "$(readlink "/proc/$server/exe")" ]
    kill -9 "$(peer)"
    eventually is_stopped
    readlink "/proc/$(peer)/exe" | has hyperspace-3

    # After a package manager's upgrade, the peer is older than its files.
    eventually test ~/.hyperspace/api-url -nt ~/.hyperspace/api.sock
    touch -d '1 hour ago' ~/.hyperspace/api-url
    eventually test ~/.hyperspace/api-url -nt setup.log
    hyperspace doctor | has hooks
    hyperspace lessons list --circle all --json | has '"total":1'

    install --uninstall
    eventually fails peer
    diff <(echo "$before") <(files)
    [ -e ~/.hyperspace/identity.key ]

    HOME=/missing fails "$build/hyperspace" start --detach 2>&1 | tee missing.log | has /missing
    fails grep '   at ' missing.log
    [ ! -e .hyperspace ]
}

recipes() {
    login admin
    install
    member=$(hyperspace setup --yes --no-import | grep -o 'hscircle1.*')
    guest=$(hyperspace circle invite team --guest 6h --expires 90d)
    add_lesson
    admin=$(peer)

    login job
    HYPERSPACE_TICKET=$guest bash -ec "$(sed -n 's/^ *- run: //p' "$repository/examples/ci/workflow.yml")"
    tr '\0' '\n' <"/proc/$(peer)/environ" | fails grep hscircle1
    eventually is_stopped
    kill -9 "$(peer)"

    # A rebuild keeps only the volume, and the admin is offline by then.
    mkdir -m 700 volume
    export HYPERSPACE_DATA=$root/volume HYPERSPACE_TICKET=$member
    for container in first rebuilt; do
        login $container
        for step in onCreate postCreate postStart; do
            sh -c "$(setting "$repository/examples/devcontainer/devcontainer.json" ${step}Command)"
        done
        eventually is_stopped
        kill -9 "$(peer)" $admin
        admin=
    done

    # Nobody is online, so the job continues without lessons.
    unset HYPERSPACE_DATA
    login night
    HYPERSPACE_TICKET=$guest bash -ec "$(sed -n 's/^ *- run: //p' "$repository/examples/ci/workflow.yml")" 2>night.log
    grep 'continuing without' night.log
    kill -9 "$(peer)"
}

mishaps() {
    login user
    mkdir ~/.codex ~/.cursor ~/.gemini worktree
    echo '{ invalid' >~/.gemini/settings.json
    echo '{ "mcpServers": { "hyperspace": { "url": "http://localhost/mcp" } } }' >~/.cursor/mcp.json
    touch ~/.codex/config.toml
    chmod a-w ~/.codex
    before=$(files)
    install
    fails hyperspace status hscircle1Ck-g_K 2>&1 | has "'hscircle1***'"
    fails hyperspace setup --yes hscircle1CkgK 2>&1 | has 'Copy the whole ticket'
    HYPERSPACE_WALLET_PASSWORD_FILE=$root/release/SHA256SUMS fails hyperspace setup --yes 2>&1 | has 'with --wallet-password-file'
    [ ! -e ~/.hyperspace ]

    fails hyperspace setup --yes --no-import 2>&1 | tee setup.log | has 'Cannot connect Codex'
    grep 'Created circle' setup.log
    add_lesson

    # The peer does not depend on the agent's folder. The first restart after a crash fails.
    hyperspace stop
    sleep infinity | env -C worktree ~/.local/bin/hyperspace mcp 2>mcp.log &
    eventually is_stopped
    eventually test -e ~/.hyperspace/api-url
    eventually hyperspace circle list
    [ "/proc/$(peer)/cwd" -ef ~ ]
    rmdir worktree
    chmod 0 ~/.hyperspace/identity.key
    kill -9 "$(peer)"
    eventually grep 'Cannot restart' mcp.log
    chmod 600 ~/.hyperspace/identity.key
    eventually is_stopped

    install --uninstall
    diff <(echo "$before") <(files)

    "$build/hyperspace" mcp install claude --yes
    "$build/hyperspace" uninstall --yes --data other
    grep hyperspace ~/.claude.json
}

service() {
    login user
    install

    # Doctor checks hooks that setup did not install.
    hyperspace mcp install claude --yes
    hyperspace start --detach
    rm ~/.local/state/hyperspace/claude.sh ~/.hyperspace/api.sock
    fails hyperspace doctor | has "Run 'hyperspace mcp install claude'"
    kill "$(peer)"
    eventually fails peer

    # systemd needs cgroups that this namespace lacks. Like systemd, this stand-in passes only the unit's variables, besides those that isolate the test.
    mkdir bin
    export PATH=$root/bin:$PATH unit=~/.config/systemd/user/hyperspace.service
    cat >bin/systemctl <<'END'
#!/bin/bash
case $2 in
    is-enabled) [ -e "$unit" ] ;;
    start)
        pgrep -f "^$HOME/.local/bin/hyperspace start" ||
            eval "env -i HOME=$HOME $(env | grep -E '^HYPERSPACE_(PUBLIC|NETWORK|EMBEDDER)' | xargs) $(sed -n 's/^Environment=//p' "$unit") \
                $(sed -n 's/^ExecStart=://p' "$unit") >>~/.hyperspace/service.log 2>&1 &" ;;
esac
END
    chmod +x bin/systemctl
    node -e 'http.createServer(({ headers }, response) => {
        console.log(headers.authorization, headers["proxy-authorization"])
        response.writeHead(headers["proxy-authorization"] ? 503 : 407, { "proxy-authenticate": "Basic" }).end()
    }).listen(3128)' >proxy.log &

    http_proxy=http://ann:hunter2@127.0.0.1:3128 HYPERSPACE_MODEL_KEY=hunter3 CODEX_HOME=$root/codex \
        hyperspace setup --yes --no-import --planner openai=http://models.example/v1,model=m | tee setup.log | has 'without asking'
    fails grep -r hunter setup.log ~/.config ~/.local/state "/proc/$(peer)/environ"
    [ "$(stat -c %a ~/.hyperspace/variables.json)" = 600 ]

    # An upgrade from another shell rewrites an older definition, and loses no variable.
    sed -i 's/^RestartSec=1/RestartSec=99/; s/^Environment=/&"OLDER=kept" /' "$unit"
    mkdir -p codex/skills/moved-skill
    printf -- '---\nname: moved-skill\ndescription: Use to deploy.\n---\nDeploy.\n' >codex/skills/moved-skill/SKILL.md
    release 2
    install
    grep -x RestartSec=1 "$unit"
    grep OLDER=kept "/proc/$(peer)/environ"
    hyperspace skills list --all | has moved-skill
    fails hyperspace task plan 'Prepare the release'
    grep "Bearer hunter3 Basic $(printf ann:hunter2 | base64)" proxy.log

    HYPERSPACE_MODEL_KEY=rotated hyperspace doctor | has "lacks this shell's HYPERSPACE_MODEL_KEY"
    install --uninstall
    fails grep -r hunter ~/.hyperspace
}

team() {
    login admin
    install
    git init -q shop
    git -C shop remote add origin git@example.com:acme/shop
    mkdir skill
    printf -- '---\nname: skill\ndescription: Use to deploy.\n---\nDeploy on Tuesdays.\n' >skill/SKILL.md

    # Only a person's answer lists the repository.
    (cd shop && HYPERSPACE_APPROVE=1 hyperspace setup --yes --no-import)
    hyperspace circle repos --json | has '[]'
    (cd shop && printf 'y\ny\n' | TERM=dumb script -qec '~/.local/bin/hyperspace setup --no-import' /dev/null)
    hyperspace circle repos --json | has acme/shop
    hyperspace skills add skill
    device=$(hyperspace circle invite team --device-of me)
    admin=$(peer)

    login server
    install
    hyperspace setup "$device" --always-on --yes
    [ ! -e ~/.claude/settings.json ]
    server=$(peer)
    member=$(login admin && hyperspace circle invite team)
    kill -9 "$admin"

    # Bob has a circle of his own, and meets only the server.
    login bob
    install
    hyperspace setup --yes --no-import
    hyperspace setup --yes --no-import "$member"
    eventually test -e ~/.claude/skills/skill/SKILL.md
    kill -9 "$server"
    add_lesson
    eventually is_waiting
}

release 1
"$4"
