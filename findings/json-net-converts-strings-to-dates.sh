#!/usr/bin/env bash
# Json.NET converts strings that look like timestamps to DateTime by default, which breaks two libraries.
#
# Nethereum.Signer.EIP712 6.1.0 (NuGet) cannot sign a string that looks like a timestamp.
# Expected: A member of type "string" is signed verbatim, including "2026-01-02T03:04:05Z".
# Actual: The JSON reader converts the string to a DateTime, and encoding throws InvalidCastException. An expiry time or
#   a log line in the document can trigger this.
# Source: Eip712TypedDataSigner.EncodeTypedData(string) uses Newtonsoft.Json with the default DateParseHandling.
#
# NJsonSchema 11.6.2 (NuGet) rejects a timestamp string that is listed in the schema's enum.
# Expected: A string matches an identical string in "enum", regardless of its format.
# Actual: The enum is parsed with Json.NET's date conversion and the instance without it, so a DateTime is compared with
#   a string. A date without a time is not affected, and the same JSON passes as a JToken.
# Source: JSON Schema 2020-12 (Validation), section 6.1.2: an instance is valid if it is "equal to one of the elements".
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
diff - <(dotnet run try.cs) <<'SEEN'
2026-01-02: encoded
2026-01-02T03:04:05Z: Unable to cast object of type 'System.DateTime' to type 'System.String'.
SEEN

cat > validate.cs <<'CS'
#:package NJsonSchema@11.6.2
#:property PublishAot=false
using NJsonSchema;
foreach (var value in args)
{
    var schema = await JsonSchema.FromJsonAsync($$"""{"type":"string","enum":[{{value}}]}""");
    var errors = schema.Validate(value);
    Console.WriteLine($"{value}: {(errors.Count == 0 ? "valid" : string.Join(", ", errors.Select(error => error.Kind)))}");
}
CS
dotnet build -v quiet --nologo -p:OutDir="$dir/built/" validate.cs > build.log || { cat build.log; exit 1; }
diff - <(dotnet built/validate.dll '"spring"' '"2026-03-20"' '"2026-03-20T14:46:00Z"') <<'SEEN'
"spring": valid
"2026-03-20": valid
"2026-03-20T14:46:00Z": NotInEnumeration
SEEN
echo 'Seen again.'
