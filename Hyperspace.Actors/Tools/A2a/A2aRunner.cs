using System.Text.Json;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Runners;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Tools;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Tools.A2a;

/// <summary>
/// Provider type "a2a": sends a message to an A2A agent and waits until its task ends or asks for something. When the call is cancelled, so is
/// the task.
/// </summary>
/// <param name="http">The way to agents.</param>
/// <param name="time">For the waits between questions after a task.</param>
internal sealed class A2aRunner(AgentHttp http, TimeProvider time) : IToolRunner
{
    public const string TypeName = "a2a";

    /// <summary>What every agent takes.</summary>
    public static readonly string InputSchema = """
        {"type":"object","properties":{
        "message":{"type":"string","description":"What the agent is to do, in words."},
        "data":{"description":"Data for it, as JSON."},
        "contextId":{"type":"string","maxLength":256,"description":"Messages with the same contextId are one conversation.
         For a new one make up a UUID; without it each message stands alone."},
        "taskId":{"type":"string","maxLength":256,"description":"The task that waits for this answer, as the agent's question gave it."}
        },"required":["message"],"additionalProperties":false}
        """.ReplaceLineEndings("");

    // Agents give a task's result to whoever names its conversation, and all callers are one client to them.
    private const int ShortestContext = 16;
    private const int MostLostRequests = 5;
    private static readonly TimeSpan FirstWait = TimeSpan.FromMilliseconds(50);
    private static readonly TimeSpan LongestWait = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan CancelTimeout = TimeSpan.FromSeconds(2);

    public string Type => TypeName;

    public Refusal? Accept(string configuration) => new(ErrorCodes.InvalidParams, "A2A agents are registered with bridge.announceA2AAgent.");

    public ValueTask<Refusal?> PrepareAsync(ToolDefinition definition, string configuration, CancellationToken cancellationToken) =>
        new(
            A2aConfiguration.Parse(configuration).Interface is null
                ? new Refusal(ErrorCodes.BridgeFailed, $"The agent '{definition.Name}' can only be found, not called: its card names no interface for that.")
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
                $"An agent whose tasks have ids of less than {ShortestContext} characters can't be answered: anybody could guess them. "
                    + "Say all of it in one message."
            );
        }

        if (given.RootElement.TextOf("contextId") is { Length: < ShortestContext } && given.RootElement.TextOf("taskId") is null)
        {
            return ToolRun.Failure(
                ErrorCodes.InvalidParams,
                $"A contextId of your own has {ShortestContext} characters or more, which nobody guesses: make up a UUID."
            );
        }

        try
        {
            var run = AgentResults.ToRun(await AskAsync(agent, given.RootElement, cancellationToken).ConfigureAwait(false));

            // Servers quote the credentials that they refuse, and some those that they take.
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
            return ToolRun.Failure(ErrorCodes.ToolFailed, $"The agent can't be reached: {e.Message}");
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

    /// <summary>Sends the message and follows the news of its task, if the agent sends some.</summary>
    private static async Task<AgentAnswer> ListenAsync(A2aClient client, JsonElement given, TaskOfCall task, CancellationToken cancellationToken)
    {
        var last = AgentAnswer.Unreadable("The agent answered with nothing.");
        try
        {
            await foreach (var answer in client.SendAsync(given, cancellationToken).ConfigureAwait(false))
            {
                if (answer.Error is not null && task.Id is not null)
                {
                    // The stream is broken, and not the task.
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
            // The task goes on, and is asked for.
        }

        return last;
    }

    /// <summary>Asks for the task until it is at rest and all of it is known.</summary>
    private async Task<AgentAnswer> WaitAsync(A2aClient client, AgentAnswer answer, TaskOfCall task, CancellationToken cancellationToken)
    {
        var (wait, lost) = (FirstWait, 0);
        while (!(answer.IsAtRest && answer.IsWhole))
        {
            if (task.Id is null)
            {
                return AgentAnswer.Unreadable("The agent answered with neither a message nor a task.");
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

    /// <summary>Whether a request was lost, by the agent or by its own time-out, and not ended by the caller.</summary>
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
            // Nobody is left to be told: the call has ended, and the agent is gone.
        }
    }

    private sealed class TaskOfCall
    {
        public string? Id { get; set; }
    }
}
