#!/usr/bin/env bash
# NJsonSchema 11.6.2 (NuGet) rejects a timestamp string that is listed in the schema's enum.
# Expected: A string matches an identical string in "enum", regardless of its format.
# Actual: The enum is parsed with Json.NET's date conversion and the instance without it, so a DateTime is compared with
#   a string. A date without a time is not affected, and the same JSON passes as a JToken.
# Source: JSON Schema 2020-12 (Validation), section 6.1.2: an instance is valid if it is "equal to one of the elements".
set -euo pipefail
dir=$(mktemp -d); trap 'rm -rf "$dir"' EXIT; cd "$dir"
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
diff - <(dotnet built/validate.dll '"spring"' '"2026-03-20"' '"2026-03-20T14:46:00Z"') <<'SEEN' && echo 'Seen again.'
"spring": valid
"2026-03-20": valid
"2026-03-20T14:46:00Z": NotInEnumeration
SEEN
