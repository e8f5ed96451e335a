#!/usr/bin/env bash
# JsonSchema.Net 8.0.5 (NuGet) rejects unknown keywords unless the schema declares its dialect.
# Expected: Unknown keywords are treated as annotations. Many MCP tools omit "$schema", and some use OpenAPI's "example"
#   keyword.
# Actual: Without "$schema", the library uses the dialect "v1/2026" (Dialect.Default), which forbids unknown keywords.
#   The same schema is accepted if "$schema" names draft 2020-12.
# Source: JSON Schema 2020-12, section 4.3.1: unknown keywords SHOULD be treated as annotations.
set -euo pipefail
dir=$(mktemp -d); trap 'rm -rf "$dir"' EXIT; cd "$dir"
cat > try.cs <<'CS'
#:package JsonSchema.Net@8.0.5
foreach (var dialect in new[] { "", "\"$schema\":\"https://json-schema.org/draft/2020-12/schema\"," })
{
    try
    {
        Json.Schema.JsonSchema.FromText("{" + dialect + "\"type\":\"string\",\"example\":\"tea\"}");
        Console.WriteLine($"[{dialect}] read");
    }
    catch (Json.Schema.JsonSchemaException e)
    {
        Console.WriteLine($"[{dialect}] {e.Message.Split(". ")[0]}");
    }
}
CS
diff - <(dotnet run try.cs) <<'SEEN' && echo 'Seen again.'
[] Unknown keywords (example) are disallowed for this dialect.
["$schema":"https://json-schema.org/draft/2020-12/schema",] read
SEEN
