#!/usr/bin/env bash
# www-authenticate 0.6.3 and auth-header 1.0.0 (npm) parse two challenges in one WWW-Authenticate header as a single
#   challenge.
# Expected: A header that offers two payment methods, or both Bearer and Payment, is parsed as two challenges.
# Actual: The second scheme becomes part of a parameter name, or its parameters are merged into the first challenge. No
#   error is raised.
# Source: RFC 9110, section 11.6.1, allows several comma-separated challenges in one header field. Both parsers support
#   only one scheme.
set -euo pipefail
dir=$(mktemp -d); trap 'rm -rf "$dir"' EXIT; cd "$dir"
npm install --silent --no-audit --no-fund --ignore-scripts www-authenticate@0.6.3 auth-header@1.0.0
cat > try.mjs <<'JS'
import www from 'www-authenticate';
import { parse } from 'auth-header';
const header = 'Payment id="a", method="evm", Payment id="b", method="card"';
console.log(JSON.stringify(new www.parsers.WWW_Authenticate(header)));
console.log(JSON.stringify(parse(header)));
JS
diff - <(node try.mjs) <<'SEEN' && echo 'Seen again.'
{"scheme":"Payment","parms":{"id":"a","method":"card","Payment id":"b"}}
{"scheme":"Payment","params":{"id":["a","b"],"method":["evm","card"]},"token":"Payment"}
SEEN
