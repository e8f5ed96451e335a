#!/usr/bin/env bash
# Nethereum.Signer.EIP712 6.1.0 (NuGet) cannot sign a string that looks like a timestamp.
# Expected: A member of type "string" is signed verbatim, including "2026-01-02T03:04:05Z".
# Actual: The JSON reader converts the string to a DateTime, and encoding throws InvalidCastException. An expiry time or
#   a log line in the document can trigger this.
# Source: Eip712TypedDataSigner.EncodeTypedData(string) uses Newtonsoft.Json with the default DateParseHandling.
set -euo pipefail
dir=$(mktemp -d); trap 'rm -rf "$dir"' EXIT; cd "$dir"
cat > try.cs <<'CS'
#:package Nethereum.Signer.EIP712@6.1.0
foreach (var text in new[] { "2026-01-02", "2026-01-02T03:04:05Z" })
{
    var typed = $$$"""
        {"types":{"EIP712Domain":[{"name":"name","type":"string"}],"Offer":[{"name":"until","type":"string"}]},
        "primaryType":"Offer","domain":{"name":"x"},"message":{"until":"{{{text}}}"}}
        """;
    try
    {
        Nethereum.Signer.EIP712.Eip712TypedDataSigner.Current.EncodeTypedData(typed);
        Console.WriteLine($"{text}: encoded");
    }
    catch (InvalidCastException e)
    {
        Console.WriteLine($"{text}: {e.Message}");
    }
}
CS
diff - <(dotnet run try.cs) <<'SEEN' && echo 'Seen again.'
2026-01-02: encoded
2026-01-02T03:04:05Z: Unable to cast object of type 'System.DateTime' to type 'System.String'.
SEEN
