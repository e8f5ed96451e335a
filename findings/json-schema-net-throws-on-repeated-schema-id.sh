#!/usr/bin/env bash
# JsonSchema.Net 8.0.5 (NuGet) throws when a process parses a schema with the same "$id" twice.
# Expected: Parsing has no side effects, so a tool's schema can be parsed each time its server lists it.
# Actual: Every parsed schema is added to a process-wide registry. A second schema with the same "$id" is an error, even
#   if the two are identical.
# Source: JsonSchema.FromText with BuildOptions.Default registers schemas globally.
set -euo pipefail
dir=$(mktemp -d); trap 'rm -rf "$dir"' EXIT; cd "$dir"
cat > try.cs <<'CS'
#:package JsonSchema.Net@8.0.5
foreach (var time in new[] { "first", "second" })
{
    try
    {
        Json.Schema.JsonSchema.FromText("""{"$id":"https://a.example/order","type":"object"}""");
        Console.WriteLine($"{time}: read");
    }
    catch (Json.Schema.JsonSchemaException e)
    {
        Console.WriteLine($"{time}: {e.Message}");
    }
}
CS
diff - <(dotnet run try.cs) <<'SEEN' && echo 'Seen again.'
first: read
second: Overwriting registered schemas is not permitted.
SEEN
