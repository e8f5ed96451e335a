using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Contracts;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Endpoints.AgentProtocol;

/// <summary>Handles the commands, such as <c>run.start</c>, that streaming clients send to an Agent Protocol thread.</summary>
/// <param name="threads">The thread operations.</param>
/// <param name="runs">The run operations.</param>
/// <param name="starter">The operation that starts or resumes a run.</param>
internal sealed class ThreadCommandHandler(ProtocolThreads threads, ProtocolRuns runs, RunStarter starter)
{
    /// <summary>Executes a command. A rejected command returns the protocol's error response instead of throwing.</summary>
    public async Task<JsonNode?> ExecuteAsync(string threadId, JsonElement command, CancellationToken cancellationToken)
    {
        var id = command.FindMember("id");
        var method = command.FindString("method");
        var parameters = command.FindMember("params") ?? default;
        try
        {
            var result = method switch
            {
                "run.start" => await StartAsync(threadId, parameters, cancellationToken),
                "input.respond" => await RespondAsync(threadId, parameters, cancellationToken),
                "state.get" => await GetStateAsync(threadId, parameters, cancellationToken),
                "state.listCheckpoints" => await ListCheckpointsAsync(threadId, parameters, cancellationToken),
                "agent.getTree" => await GetTreeAsync(threadId, parameters, cancellationToken),
                _ => null,
            };
            if (result is not null)
            {
                return CreateResponse("success", new() { ["result"] = result });
            }

            return GetUnsupportedReason(method) is { } reason
                ? CreateError("not_supported", reason)
                : CreateError("unknown_command", $"Unknown command '{method}'. Use run.start to start a run.");
        }
        catch (Exception e) when (AgentProtocolException.From(e) is { } refused)
        {
            var code = refused.Code switch
            {
                ErrorCodes.NotFound => "no_such_run",
                ErrorCodes.InvalidParams or ErrorCodes.TooLarge or ErrorCodes.Conflict => "invalid_argument",
                _ => "unknown_error",
            };
            return CreateError(code, refused.Message);
        }

        JsonObject CreateError(string code, string message) => CreateResponse("error", new() { ["error"] = code, ["message"] = message });

        JsonObject CreateResponse(string type, JsonObject body)
        {
            body["type"] = type;
            body["id"] = Copy(id);
            return body;
        }
    }

    private static string? GetUnsupportedReason(string? method) =>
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
        ProtocolFields.StartCommand.Validate(parameters, "params");
        var run = new JsonObject
        {
            ["if_not_exists"] = "create",
            ["assistant_id"] = Copy(parameters.FindMember("assistant_id") ?? parameters.FindMember("assistantId")),
            ["multitask_strategy"] = Copy(parameters.FindMember("multitask_strategy") ?? parameters.FindMember("multitaskStrategy")),
            ["input"] = Copy(parameters.FindMember("input")),
            ["metadata"] = Copy(parameters.FindMember("metadata")),
            ["config"] = Copy(parameters.FindMember("config")),
        };

        return await StartRunAsync(threadId, run, cancellationToken);
    }

    private async Task<JsonObject> RespondAsync(string threadId, JsonElement parameters, CancellationToken cancellationToken)
    {
        ProtocolFields.RespondCommand.Validate(parameters, "params");
        var open = await threads.GetLastRunAsync(threadId, cancellationToken) is { } last ? RunInterrupt.GetAll(last) : [];
        var responses = parameters.FindMember("responses").EnumerateItems().ToList();
        var answers = new JsonObject();
        responses.ForEach(response => ProtocolFields.Response.Validate(response, "params.responses"));
        foreach (var response in responses.DefaultIfEmpty(parameters))
        {
            var id = response.FindString("interrupt_id") ?? response.FindString("interruptId");
            var interrupt = open.FirstOrDefault(candidate => candidate.Id == id) ?? throw RunInterrupt.CreateNotFoundError(id);
            answers[interrupt.Id] = Copy(response.FindMember("response"));
        }

        var run = new JsonObject
        {
            ["command"] = new JsonObject { ["resume"] = answers },
            ["metadata"] = Copy(parameters.FindMember("metadata")),
            ["config"] = Copy(parameters.FindMember("config")),
        };
        return await StartRunAsync(threadId, run, cancellationToken);
    }

    private async Task<JsonObject> StartRunAsync(string threadId, JsonObject run, CancellationToken cancellationToken)
    {
        var started = await starter.StartAsync(threadId, JsonSerializer.SerializeToElement(run), cancellationToken);
        var id = ProtocolRunMapper.ToRunId(started.Id);
        return new JsonObject { ["runId"] = id, ["run_id"] = id };
    }

    private async Task<JsonObject> GetStateAsync(string threadId, JsonElement parameters, CancellationToken cancellationToken)
    {
        ProtocolFields.StateCommand.Validate(parameters, "params");
        var state = (await threads.GetCheckpointAsync(threadId, null, cancellationToken))!;
        var values = (JsonObject)state["values"]!.DeepClone();
        if (parameters.FindMember("keys") is { ValueKind: JsonValueKind.Array } keys)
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

    private async Task<JsonObject> ListCheckpointsAsync(string threadId, JsonElement parameters, CancellationToken cancellationToken)
    {
        ProtocolFields.CheckpointsCommand.Validate(parameters, "params");
        var history = (JsonArray)(await threads.GetHistoryAsync(threadId, parameters, cancellationToken))!;
        var checkpoints = history.Select(state => new JsonObject
        {
            ["id"] = state!["checkpoint"]!["checkpoint_id"]!.DeepClone(),
            ["timestamp"] = state["created_at"]!.DeepClone(),
            ["step"] = state["metadata"]!["step"]!.DeepClone(),
        });
        return new JsonObject { ["checkpoints"] = new JsonArray([.. checkpoints]) };
    }

    private async Task<JsonObject> GetTreeAsync(string threadId, JsonElement parameters, CancellationToken cancellationToken)
    {
        ProtocolFields.TreeCommand.Validate(parameters, "params");
        var run = (parameters.FindString("run_id") ?? parameters.FindString("runId")) is { } id
            ? await runs.GetAsync(threadId, id, cancellationToken)
            : await threads.GetLastRunAsync(threadId, cancellationToken) ?? throw AgentProtocolException.NotFound("This thread has no runs yet.");
        return new JsonObject
        {
            ["tree"] = new JsonObject
            {
                ["namespace"] = new JsonArray(),
                ["status"] = RunEvents.GetStatus(run),
                ["graphName"] = ProtocolRunMapper.GetAgentId(run),
                ["graph_name"] = ProtocolRunMapper.GetAgentId(run),
            },
        };
    }

    private static JsonNode? Copy(JsonElement? json) => json is { } given ? JsonSerializer.SerializeToNode(given) : null;
}
