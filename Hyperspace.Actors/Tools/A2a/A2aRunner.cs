using System.Text.Json;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Runners;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Tools;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Tools.A2a;

/// <summary>
/// The runner for provider type "a2a". Sends a message to an A2A agent and waits until the task finishes or requires input. Canceling the call also cancels the
/// task.
/// </summary>
/// <param name="http">The HTTP clients for agents.</param>
/// <param name="time">The time provider for delays between task polls.</param>
internal sealed class A2aRunner(AgentHttp http, TimeProvider time) : IToolRunner
{
    public const string TypeName = "a2a";

    /// <summary>The input schema that all A2A agents share.</summary>
    public static readonly string InputSchema = """
        {"type":"object","properties":{
        "message":{"type":"string","description":"The instruction or question for the agent, in natural language."},
        "data":{"description":"Structured input for the agent, as any JSON value. Default: none."},
        "contextId":{"type":"string","maxLength":256,"description":"Conversation id, 16 to 256 characters. Generate a UUID to start
         a conversation and reuse it in later messages. Default: the message is not part of a conversation."},
        "taskId":{"type":"string","maxLength":256,"description":"To reply to a question from the agent, pass the taskId returned
         with that question (16 to 256 characters). Default: the message starts a new task."}
        },"required":["message"],"additionalProperties":false}
        """.ReplaceLineEndings("");

    // Ids must be unguessable: agents return a task's result to any client that has its id, and cannot distinguish this peer's callers.
    private const int ShortestContext = 16;
    private const int MostLostRequests = 5;
    private static readonly TimeSpan FirstWait = TimeSpan.FromMilliseconds(50);
    private static readonly TimeSpan LongestWait = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan CancelTimeout = TimeSpan.FromSeconds(2);

    public string Type => TypeName;

    public Refusal? Accept(string configuration) => new(ErrorCodes.InvalidParams, "A2A agents cannot be registered directly. Use bridge.announceA2AAgent.");

    public ValueTask<Refusal?> PrepareAsync(ToolDefinition definition, string configuration, CancellationToken cancellationToken) =>
        new(
            A2aConfiguration.Parse(configuration).Interface is null
                ? new Refusal(ErrorCodes.BridgeFailed, $"The agent '{definition.Name}' is discoverable but not callable, because its card declares no supported interface.")
                : null
        );

    public async Task<ToolRun> RunAsync(ToolDefinition definition, string configuration, string parameters, CancellationToken cancellationToken)
    {
        var agent = A2aConfiguration.Parse(configuration);
        using var given = StrictJson.Parse(parameters);
        if (given.RootElement.TextOf("taskId") is { Length: < ShortestContext })
        {
            return ToolRun.Failure(
                ErrorCodes.InvalidParams,
                $"Cannot reply to a task whose id is shorter than {ShortestContext} characters, because other callers could guess the id. "
                    + $"Send the whole request in one message."
            );
        }

        if (given.RootElement.TextOf("contextId") is { Length: < ShortestContext } && given.RootElement.TextOf("taskId") is null)
        {
            return ToolRun.Failure(
                ErrorCodes.InvalidParams,
                $"contextId must have at least {ShortestContext} characters so that it cannot be guessed. Use a random UUID."
            );
        }

        try
        {
            var run = AgentResults.ToRun(await AskAsync(agent, given.RootElement, cancellationToken).ConfigureAwait(false));

            // Servers echo rejected credentials, and some also echo accepted credentials.
            return run with
            {
                Error = run.Error is { } error ? agent.Endpoint.Redact(error) : null,
                Content = agent.Endpoint.Redact(run.Content),
                Structured = run.Structured is { } structured ? agent.Endpoint.Redact(structured) : null,
                Blocks = [.. run.Blocks.Select(b => new ContentBlock { Json = agent.Endpoint.Redact(b.Json), Data = b.Data })],
            };
        }
        catch (Exception e) when (IsLost(e, cancellationToken))
        {
            return ToolRun.Failure(ErrorCodes.ToolFailed, $"The agent is unreachable: {e.Message}");
        }
    }

    private async Task<AgentAnswer> AskAsync(A2aConfiguration agent, JsonElement given, CancellationToken cancellationToken)
    {
        AgentAnswer? refused = null;
        foreach (var way in agent.Interface!.Ways())
        {
            var client = new A2aClient(agent.IsForeign ? http.Public : http.Own, way, agent.Headers);
            var task = new TaskOfCall();
            try
            {
                var answer = await ListenAsync(client, given, task, cancellationToken).ConfigureAwait(false);
                if (answer.Error is not { IsNotUnderstood: true } || task.Id is not null)
                {
                    return await WaitAsync(client, answer, task, cancellationToken).ConfigureAwait(false);
                }

                refused ??= answer;
            }
            catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested && task.Id is { } id)
            {
                await CancelAsync(client, id).ConfigureAwait(false);
                throw;
            }
        }

        return refused!;
    }

    /// <summary>Sends the message and reads any task updates that the agent streams.</summary>
    private static async Task<AgentAnswer> ListenAsync(A2aClient client, JsonElement given, TaskOfCall task, CancellationToken cancellationToken)
    {
        var last = AgentAnswer.Unreadable("The agent returned an empty response.");
        try
        {
            await foreach (var answer in client.SendAsync(given, cancellationToken).ConfigureAwait(false))
            {
                if (answer.Error is not null && task.Id is not null)
                {
                    // Only the stream failed; the task may still be running.
                    break;
                }

                last = answer;
                task.Id ??= answer.TaskId;
                if (answer.IsAtRest)
                {
                    break;
                }
            }
        }
        catch (Exception e) when (task.Id is not null && IsLost(e, cancellationToken))
        {
            // The task is still running, so fall back to polling.
        }

        return last;
    }

    /// <summary>Polls the task until it reaches a terminal or interrupted state and its complete content is available.</summary>
    private async Task<AgentAnswer> WaitAsync(A2aClient client, AgentAnswer answer, TaskOfCall task, CancellationToken cancellationToken)
    {
        var (wait, lost) = (FirstWait, 0);
        while (!(answer.IsAtRest && answer.IsWhole))
        {
            if (task.Id is null)
            {
                return AgentAnswer.Unreadable("The agent's response contains neither a message nor a task.");
            }

            if (!answer.IsAtRest)
            {
                await Task.Delay(wait, time, cancellationToken).ConfigureAwait(false);
                wait = wait * 1.3 < LongestWait ? wait * 1.3 : LongestWait;
            }

            try
            {
                var now = await client.GetTaskAsync(task.Id, cancellationToken).ConfigureAwait(false);
                if (now.Error is not { IsPassing: true } || ++lost >= MostLostRequests)
                {
                    (answer, lost) = (now, 0);
                }
            }
            catch (Exception e) when (IsLost(e, cancellationToken) && ++lost < MostLostRequests)
            {
                await Task.Delay(LongestWait, time, cancellationToken).ConfigureAwait(false);
            }
        }

        return answer;
    }

    /// <summary>Returns whether a request failed because of a network error or its own timeout, rather than cancellation by the caller.</summary>
    private static bool IsLost(Exception e, CancellationToken cancellationToken) =>
        e is HttpRequestException or IOException || (e is OperationCanceledException && !cancellationToken.IsCancellationRequested);

    private static async Task CancelAsync(A2aClient client, string task)
    {
        using var limit = new CancellationTokenSource(CancelTimeout);
        try
        {
            await client.CancelTaskAsync(task, limit.Token).ConfigureAwait(false);
        }
        catch (Exception e) when (e is HttpRequestException or IOException or OperationCanceledException)
        {
            // Best effort: the call has already ended, and the agent is unreachable.
        }
    }

    private sealed class TaskOfCall
    {
        public string? Id { get; set; }
    }
}
