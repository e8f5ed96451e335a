#!/usr/bin/env bash
# The fast signing mode of Nethereum.Signer 6.1.0 (NuGet) fails for one in 256 private keys.
# Expected: EthECKey.SignRecoverable = true, which enables fast signing, works with every key that the slow mode
#   accepts.
# Actual: Signing throws ArgumentException if the key's first byte is zero. Keys are random, so the failure is likely to
#   appear first in production.
# Source: EthECKey strips leading zero bytes from the key, but NBitcoin.Secp256k1 requires 32 bytes.
set -euo pipefail
dir=$(mktemp -d); trap 'rm -rf "$dir"' EXIT; cd "$dir"
cat > try.cs <<'CS'
#:package Nethereum.Signer@6.1.0
using Nethereum.Signer;
EthECKey.SignRecoverable = true;
foreach (var first in new[] { "01", "00" })
{
    try
    {
        new EthECKey(first + new string('7', 62)).SignAndCalculateV(new byte[32]);
        Console.WriteLine($"a key that begins with {first}: signed");
    }
    catch (ArgumentException e)
    {
        Console.WriteLine($"a key that begins with {first}: {e.Message}");
    }
}
CS
diff - <(dotnet run try.cs) <<'SEEN' && echo 'Seen again.'
a key that begins with 01: signed
a key that begins with 00: b32 should be of length 32 (Parameter 'b32')
SEEN
