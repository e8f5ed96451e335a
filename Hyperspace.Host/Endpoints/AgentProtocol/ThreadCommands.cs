using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Contracts;
using Hyperspace.Host.Common;
using Hyperspace.Host.Endpoints.A2a;

namespace Hyperspace.Host.Endpoints.AgentProtocol;

/// <summary>Handles the commands that clients of the Agent Protocol's event stream send to a thread.</summary>
/// <param name="threads">The thread operations.</param>
/// <param name="runs">The run operations.</param>
internal sealed class ThreadCommands(ProtocolThreads threads, ProtocolRuns runs)
{
    /// <summary>Executes a command. A rejected command returns the protocol's error response instead of throwing.</summary>
    public async Task<JsonNode?> AnswerAsync(string threadId, JsonElement command, CancellationToken cancellationToken)
    {
        var (id, method, parameters) = (command.Member("id"), command.Text("method"), command.Member("params") ?? default);
        try
        {
            var result = method switch
            {
                "run.start" => await StartAsync(threadId, parameters, cancellationToken),
                "input.respond" => await RespondAsync(threadId, parameters, cancellationToken),
                "state.get" => await StateAsync(threadId, parameters, cancellationToken),
                "state.listCheckpoints" => await CheckpointsAsync(threadId, parameters, cancellationToken),
                "agent.getTree" => await TreeAsync(threadId, cancellationToken),
                _ => null,
            };
            return result is not null
                ? Answer("success", new() { ["result"] = result })
                : Refuse(WhyNot(method) is { } why ? ("not_supported", why) : ("unknown_command", $"Unknown command '{method}'. Use run.start to start a run."));
        }
        catch (Exception e) when (ProtocolException.Of(e) is { } refused)
        {
            var code = refused.Code switch
            {
                ErrorCodes.NotFound => "no_such_run",
                ErrorCodes.InvalidParams or ErrorCodes.TooLarge or ErrorCodes.Conflict => "invalid_argument",
                _ => "unknown_error",
            };
            return Refuse((code, refused.Message));
        }

        JsonObject Refuse((string Code, string Message) error) => Answer("error", new() { ["error"] = error.Code, ["message"] = error.Message });

        JsonObject Answer(string type, JsonObject answer)
        {
            answer["type"] = type;
            answer["id"] = id is { } given ? JsonSerializer.SerializeToNode(given) : null;
            return answer;
        }
    }

    private static string? WhyNot(string? method) =>
        method switch
        {
            "input.inject" => "An active run does not accept messages. Wait for it to end, or start another run with \"multitask_strategy\":\"interrupt\".",
            "state.fork" => "Forking is not supported: a thread always continues from its latest state. Use POST /threads/{id}/copy to copy the thread.",
            "subscription.subscribe" or "subscription.unsubscribe" or "subscription.reconnect" =>
                "Subscription commands are not supported. To subscribe, POST /threads/{id}/stream with a list of 'channels'.",
            _ => null,
        };

    private async Task<JsonObject> StartAsync(string threadId, JsonElement parameters, CancellationToken cancellationToken)
    {
        if (parameters.Member("config")?.Member("configurable")?.Text("checkpoint_id") is not null)
        {
            throw ProtocolException.Invalid(WhyNot("state.fork")!);
        }

        var run = new JsonObject { ["if_not_exists"] = "create" };
        foreach (
            var (name, other) in new[]
            {
                ("assistant_id", "assistantId"),
                ("multitask_strategy", "multitaskStrategy"),
                ("input", "input"),
                ("metadata", "metadata"),
            }
        )
        {
            run[name] = Copy(parameters.Member(name) ?? parameters.Member(other));
        }

        return await BeginAsync(threadId, run, cancellationToken);
    }

    // Only a thread's last run can have a pending input request.
    private async Task<JsonObject> RespondAsync(string threadId, JsonElement parameters, CancellationToken cancellationToken)
    {
        List<JsonElement> responses = parameters.Member("responses") is null ? [parameters] : [.. parameters.Member("responses").Items()];
        if (responses is not [var response] || parameters.Member("goto") is not null || parameters.Member("update") is not null)
        {
            throw ProtocolException.Invalid("input.respond accepts exactly one 'response'. 'update' and 'goto' are not supported.");
        }

        var asked = response.Text("interrupt_id") ?? response.Text("interruptId");
        var last = await threads.LastRunAsync(threadId, cancellationToken);
        return last is not null && AgentTask.QuestionOf(last) is not null && ProtocolRun.IdOf(last.Id) == asked
            ? await BeginAsync(
                threadId,
                new JsonObject
                {
                    ["assistant_id"] = RunEvents.AgentOf(last),
                    ["input"] = Copy(response.Member("response")),
                    ["metadata"] = Copy(parameters.Member("metadata")),
                },
                cancellationToken
            )
            : throw ProtocolException.Invalid($"This thread has no pending input request with the id '{asked}'.");
    }

    private async Task<JsonObject> BeginAsync(string threadId, JsonObject run, CancellationToken cancellationToken)
    {
        var id = ProtocolRun.IdOf((await runs.BeginAsync(threadId, JsonSerializer.SerializeToElement(run), cancellationToken)).Id);
        return new JsonObject { ["runId"] = id, ["run_id"] = id };
    }

    private async Task<JsonObject> StateAsync(string threadId, JsonElement parameters, CancellationToken cancellationToken)
    {
        var state = (await threads.StateAsync(threadId, cancellationToken))!;
        var values = (JsonObject)state["values"]!.DeepClone();
        if (parameters.Member("keys") is { ValueKind: JsonValueKind.Array } keys)
        {
            var wanted = keys.EnumerateArray().Select(k => k.ToString()).ToHashSet(StringComparer.Ordinal);
            foreach (var name in values.Select(v => v.Key).Where(name => !wanted.Contains(name)).ToList())
            {
                values.Remove(name);
            }
        }

        return new JsonObject
        {
            ["values"] = values,
            ["checkpoint"] = new JsonObject { ["id"] = state["checkpoint"]!["checkpoint_id"]!.DeepClone() },
        };
    }

    private async Task<JsonObject> CheckpointsAsync(string threadId, JsonElement parameters, CancellationToken cancellationToken) =>
        new()
        {
            ["checkpoints"] = new JsonArray([
                .. ((JsonArray)(await threads.HistoryAsync(threadId, parameters, cancellationToken))!).Select(state => new JsonObject
                {
                    ["id"] = state!["checkpoint"]!["checkpoint_id"]!.DeepClone(),
                    ["timestamp"] = state["created_at"]!.DeepClone(),
                    ["step"] = state["metadata"]!["step"]!.DeepClone(),
                }),
            ]),
        };

    private async Task<JsonObject> TreeAsync(string threadId, CancellationToken cancellationToken)
    {
        var last = await threads.LastRunAsync(threadId, cancellationToken) ?? throw ProtocolException.NotFound("This thread has no runs yet.");
        return new JsonObject
        {
            ["tree"] = new JsonObject
            {
                ["namespace"] = new JsonArray(),
                ["status"] = RunEvents.StatusOf(last),
                ["graphName"] = RunEvents.AgentOf(last),
                ["graph_name"] = RunEvents.AgentOf(last),
            },
        };
    }

    private static JsonNode? Copy(JsonElement? json) => json is { } given ? JsonSerializer.SerializeToNode(given) : null;
}
