#!/usr/bin/env bash
# eth-account 0.13.7 (Python, conda-forge) cannot sign or verify an EIP-712 document that declares an unused type, even
#   if primaryType is set.
# Expected: A document that viem 2.58.13 (npm) and MetaMask sign also works in Python. Applications send the types of
#   all their messages with each document.
# Actual: Encoding fails with "Unable to determine primary type". The library infers the primary type from the type
#   definitions and uses the document's primaryType only for comparison.
# Source: encode_typed_data(full_message=…), whose documentation describes primaryType as optional. EIP-712 includes
#   primaryType in eth_signTypedData.
set -euo pipefail
dir=$(mktemp -d); trap 'rm -rf "$dir"' EXIT; cd "$dir"
npm install --silent --no-audit --no-fund --ignore-scripts viem@2.58.13
micromamba create -y -q -p "$dir/python" -c conda-forge --override-channels python=3.12 eth-account=0.13.7 > install.log || { cat install.log; exit 1; }
cat > typed.json <<'JSON'
{"types":{"EIP712Domain":[{"name":"name","type":"string"}],"Buy":[{"name":"id","type":"string"}],"Refund":[{"name":"id","type":"string"}]},
"primaryType":"Buy","domain":{"name":"shop"},"message":{"id":"1"}}
JSON
cat > sign.mjs <<'JS'
import { readFileSync } from 'node:fs';
import { privateKeyToAccount } from 'viem/accounts';
const wallet = privateKeyToAccount(`0x${'11'.repeat(32)}`);
console.log(wallet.address, await wallet.signTypedData(JSON.parse(readFileSync('typed.json', 'utf8'))));
JS
cat > verify.py <<'PY'
import json, sys
from eth_account import Account
from eth_account.messages import encode_typed_data

signer, signature = sys.argv[1:]
document = json.load(open("typed.json"))
for dropped in (None, "Refund"):
    types = {name: members for name, members in document["types"].items() if name != dropped}
    try:
        signed = encode_typed_data(full_message={**document, "types": types})
        print(*types, "->", Account.recover_message(signed, signature=signature) == signer)
    except ValueError as error:
        print(*types, "->", error)
PY
read -r signer signature < <(node sign.mjs)
diff - <(python/bin/python verify.py "$signer" "$signature") <<'SEEN' && echo 'Seen again.'
EIP712Domain Buy Refund -> Unable to determine primary type
EIP712Domain Buy -> True
SEEN
