#!/bin/sh
# Passes a hook's input to the local peer and prints the response. Always exits with code 0, because other codes make clients warn or block.
if [ -n "${COPILOT_PLUGIN_ROOT:-}" ]; then
    client=copilot installed=${COPILOT_HOME:-$HOME/.copilot}/hooks/hyperspace.json
elif [ -n "${PLUGIN_ROOT:-}" ]; then
    client=codex installed=${CODEX_HOME:-$HOME/.codex}/hooks.json
else
    client=claude installed=${CLAUDE_CONFIG_DIR:-$HOME/.claude}/settings.json
fi

# If 'hyperspace setup' has added its own hooks, the peer would count every event twice.
{
    ! grep -q http://hyperspace.localhost/ "$installed" && cd "${HYPERSPACE_DATA:-$HOME/.hyperspace}" &&
        curl -q -sf -m 2 --noproxy '*' --unix-socket api.sock --data-binary @- -H "Hyperspace-Hooks: ${HYPERSPACE_HOOKS:-}" "http://hyperspace.localhost/$client"
} 2>/dev/null || cat >/dev/null
exit 0
