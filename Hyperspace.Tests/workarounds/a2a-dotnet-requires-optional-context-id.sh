#!/usr/bin/env bash
# A2A 1.0.0-preview2 (NuGet) cannot deserialize a task without a contextId, so the result is lost.
# Expected: An A2A 1.0 client reads any task that has the required fields, id and status.
# Actual: @a2a-js/sdk 1.3.0 (npm) omits an empty contextId, as ProtoJSON does. The .NET client throws JsonException
#   although the agent completed the task.
# Source: Task.context_id is not marked REQUIRED in specification/a2a.proto of a2aproject/A2A v1.0.1. The package
#   declares AgentTask.ContextId as required.
set -euo pipefail
dir=$(mktemp -d); trap 'rm -rf "$dir"' EXIT; cd "$dir"
npm install --silent --no-audit --no-fund --ignore-scripts @a2a-js/sdk@1.3.0
cat > write.mjs <<'JS'
import { Task, TaskState } from '@a2a-js/sdk';
const status = { state: TaskState.TASK_STATE_COMPLETED };
for (const contextId of ['c', '']) console.log(JSON.stringify(Task.toJSON({ id: 't', contextId, status, artifacts: [], history: [] })));
JS
cat > read.cs <<'CS'
#:package A2A@1.0.0-preview2
#:package Microsoft.Extensions.AI.Abstractions@10.11.0
#:property PublishAot=false
using System.Text.Json;
using A2A;
while (Console.ReadLine() is { } text)
{
    try
    {
        Console.WriteLine($"{text}: {JsonSerializer.Deserialize<AgentTask>(text, A2AJsonUtilities.DefaultOptions)!.Status.State}");
    }
    catch (JsonException e)
    {
        Console.WriteLine($"{text}: {e.Message}");
    }
}
CS
diff - <(node write.mjs | dotnet run read.cs) <<'SEEN' && echo 'Seen again.'
{"id":"t","contextId":"c","status":{"state":"TASK_STATE_COMPLETED"}}: Completed
{"id":"t","status":{"state":"TASK_STATE_COMPLETED"}}: JSON deserialization for type 'A2A.AgentTask' was missing required properties including: 'contextId'.
SEEN
