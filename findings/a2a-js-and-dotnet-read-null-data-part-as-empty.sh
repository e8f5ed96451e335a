#!/usr/bin/env bash
# @a2a-js/sdk 1.3.0 (npm) and A2A 1.0.0-preview2 (NuGet) read a part whose data is null as an empty part.
# Expected: An agent can return the JSON value null, for example for a lookup without a result.
# Actual: Both SDKs lose the part's content type and serialize the part as {}.
# Source: Message Part in specification/a2a.proto of a2aproject/A2A v1.0.1: data is any JSON value, "or null". ProtoJSON
#   reads null as a Value.
set -euo pipefail
dir=$(mktemp -d); trap 'rm -rf "$dir"' EXIT; cd "$dir"
npm install --silent --no-audit --no-fund --ignore-scripts @a2a-js/sdk@1.3.0
cat > try.mjs <<'JS'
import { Part } from '@a2a-js/sdk';
for (const data of [0, null]) console.log('JavaScript:', JSON.stringify({ data }), '→', JSON.stringify(Part.toJSON(Part.fromJSON({ data }))));
JS
cat > try.cs <<'CS'
#:package A2A@1.0.0-preview2
#:package Microsoft.Extensions.AI.Abstractions@10.11.0
#:property PublishAot=false
using System.Text.Json;
using A2A;
foreach (var text in new[] { """{"data":0}""", """{"data":null}""" })
{
    var part = JsonSerializer.Deserialize<Part>(text, A2AJsonUtilities.DefaultOptions)!;
    Console.WriteLine($".NET: {text} → {JsonSerializer.Serialize(part, A2AJsonUtilities.DefaultOptions)}, {part.ContentCase}");
}
CS
diff - <(node try.mjs; dotnet run try.cs) <<'SEEN' && echo 'Seen again.'
JavaScript: {"data":0} → {"data":0}
JavaScript: {"data":null} → {}
.NET: {"data":0} → {"data":0}, Data
.NET: {"data":null} → {}, None
SEEN
