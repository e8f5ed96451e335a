#!/usr/bin/env bash
# Nethereum.ABI 6.1.0 (NuGet) decodes the empty response from an address without a contract as the number 0.
# Expected: Decoding a uint256 from zero bytes fails, as in viem (AbiDecodingZeroDataError), because the call went to
#   the wrong address or chain.
# Actual: The decoder returns 0, so balanceOf on a mistyped token address reports a zero balance.
# Source: FunctionCallDecoder.DecodeSimpleTypeOutput. eth_call returns "0x" for an address without code.
set -euo pipefail
dir=$(mktemp -d); trap 'rm -rf "$dir"' EXIT; cd "$dir"
cat > try.cs <<'CS'
#:package Nethereum.ABI@6.1.0
using System.Numerics;
using Nethereum.ABI.FunctionEncoding;
using Nethereum.ABI.Model;
Console.WriteLine($"balance: {new FunctionCallDecoder().DecodeSimpleTypeOutput<BigInteger>(new Parameter("uint256"), "0x")}");
CS
diff - <(dotnet run try.cs) <<'SEEN' && echo 'Seen again.'
balance: 0
SEEN
