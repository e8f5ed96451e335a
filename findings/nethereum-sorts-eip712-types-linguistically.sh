#!/usr/bin/env bash
# Nethereum.Signer.EIP712 6.1.0 (NuGet) computes a different EIP-712 digest from viem when struct type names mix
#   upper-case and lower-case initials.
# Expected: All EIP-712 implementations compute the same digest for a document, so other libraries and contracts accept
#   the signature.
# Actual: Nethereum sorts referenced types linguistically (asset, Order) instead of ordinally (Order, asset), which
#   changes the type hash. viem, ethers and MetaMask sort ordinally.
# Source: Eip712TypedDataEncoder.EncodeTypes. EIP-712, "Definition of encodeType": referenced struct types are sorted by
#   name.
set -euo pipefail
dir=$(mktemp -d); trap 'rm -rf "$dir"' EXIT; cd "$dir"
npm install --silent --no-audit --no-fund --ignore-scripts viem@2.58.13
cat > typed.json <<'JSON'
{"types":{"EIP712Domain":[{"name":"name","type":"string"}],
"Trade":[{"name":"buy","type":"Order"},{"name":"give","type":"asset"}],"Order":[{"name":"id","type":"string"}],"asset":[{"name":"id","type":"string"}]},
"primaryType":"Trade","domain":{"name":"x"},"message":{"buy":{"id":"1"},"give":{"id":"2"}}}
JSON
cat > nethereum.cs <<'CS'
#:package Nethereum.Signer.EIP712@6.1.0
var digest = new Nethereum.Util.Sha3Keccack().CalculateHash(Nethereum.Signer.EIP712.Eip712TypedDataSigner.Current.EncodeTypedData(File.ReadAllText("typed.json")));
Console.WriteLine($"Nethereum 0x{Convert.ToHexStringLower(digest)}");
CS
cat > viem.mjs <<'JS'
import { readFileSync } from 'node:fs';
import { hashTypedData } from 'viem';
console.log('viem     ', hashTypedData(JSON.parse(readFileSync('typed.json', 'utf8'))));
JS
diff - <(node viem.mjs && dotnet run nethereum.cs) <<'SEEN' && echo 'Seen again.'
viem      0x171a4b31997fbfee85a68db16e16b5ef1b5f20af23b2c50b88fc98722c922be9
Nethereum 0xeb48c891a668d923f76a7e8f57bf45fb2c4ad6e9f29bc35e137548597533885e
SEEN
