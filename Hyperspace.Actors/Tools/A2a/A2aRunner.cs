using System.Collections.Immutable;
using System.Net;
using System.Text.Json;
using Hyperspace.Actors.Runtime.RateLimits;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Runners;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Contracts.Tools;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Tools.A2a;

/// <summary>
/// The runner for provider type "a2a". Sends a message to an A2A agent and waits until the task finishes or requires input. Canceling the call also cancels the
/// task, but stopping the peer does not.
/// </summary>
/// <param name="http">The HTTP clients for agents.</param>
/// <param name="tasks">The agents' running tasks.</param>
/// <param name="time">The time provider for delays between task polls.</param>
internal sealed class A2aRunner(A2aHttpClients http, A2aTaskStore tasks, TimeProvider time) : IToolRunner
{
    public const string TypeName = "a2a";

    /// <summary>The metadata of the text part that has the caller's lessons.</summary>
    public const string LessonsMark = """{"hyperspace/lessons":true}""";

    /// <summary>The input schema that all A2A agents share.</summary>
    public static readonly string InputSchema = """
        {"type":"object","properties":{
        "message":{"type":"string","description":"The instruction or question for the agent, in natural language."},
        "data":{"description":"Structured input for the agent, as any JSON value. Default: none."},
        "files":{"type":"array","description":"Files for the agent. Each is a file reference, or has either data (base64) or uri. Default: none.",
        "items":{"type":"object","properties":{"name":{"type":"string"},"mimeType":{"type":"string"},"data":{"type":"string","contentEncoding":"base64"},
        "uri":{"type":"string"},"$file":{"type":"string"},"size":{"type":"integer"}},"additionalProperties":false}},
        "contextId":{"type":"string","maxLength":256,"description":"Conversation id, up to 256 characters. Generate a UUID to start
         a conversation and reuse it in later messages. Default: the message is not part of a conversation."},
        "taskId":{"type":"string","maxLength":256,"description":"To reply to a question from the agent, pass the taskId returned
         with that question (16 to 256 characters). Default: the message starts a new task."}
        },"required":["message"],"additionalProperties":false}
        """.ReplaceLineEndings("");

    // Ids must be unguessable: agents return a task's result to any client that has its id, and cannot distinguish this peer's callers.
    private const int MinIdLength = 16;
    private const int MaxFailedPolls = 5;
    private static readonly TimeSpan InitialPollInterval = TimeSpan.FromMilliseconds(50);
    private static readonly TimeSpan MaxPollInterval = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan CancelTimeout = TimeSpan.FromSeconds(2);

    public string Type => TypeName;

    public TimeSpan MaxRunDuration => ToolLimits.MaxAgentRunDuration;

    public bool AttachesFiles => true;

    /// <summary>Returns whether the peer is stopping.</summary>
    public Func<bool> IsStopping { get; init; } = () => false;

    public Refusal? Validate(string configuration) => new(ErrorCodes.InvalidParams, "A2A agents cannot be registered directly. Use bridge.announceA2AAgent.");

    public ValueTask<Refusal?> PrepareAsync(ToolDefinition definition, string configuration, string? caller, CancellationToken cancellationToken)
    {
        if (A2aConfiguration.Parse(configuration).Interface is not null)
        {
            return ValueTask.FromResult<Refusal?>(null);
        }

        var message = $"The agent '{definition.Name}' is discoverable but not callable, because its card declares no supported interface.";
        return ValueTask.FromResult<Refusal?>(new Refusal(ErrorCodes.BridgeFailed, message));
    }

    public async Task<ToolRunResult> RunAsync(
        ToolDefinition definition,
        string configuration,
        string parameters,
        PricedCall? call,
        CancellationToken cancellationToken
    )
    {
        var agent = A2aConfiguration.Parse(configuration);
        using var arguments = StrictJson.Parse(parameters);
        if (arguments.RootElement.GetStringOrNull("taskId") is { Length: < MinIdLength })
        {
            return ToolRunResult.Failure(
                ErrorCodes.InvalidParams,
                $"Cannot reply to a task whose id is shorter than {MinIdLength} characters, because other callers could guess the id. "
                    + $"Start a new task, and send the whole request in one message."
            );
        }

        if (!arguments.RootElement.GetArrayOrEmpty("files").All(file => FileRef.Parse(file) is not null || IsValidFile(file)))
        {
            return ToolRunResult.Failure(ErrorCodes.InvalidParams, "Invalid 'files': each file must be a reference, or have either 'data' in base64 or 'uri'.");
        }

        var wasSent = false;
        try
        {
            var sent = TaskMessage.FromParameters(parameters, call?.ConversationOwner ?? "");
            var files = new Dictionary<string, byte[]>(call?.Files ?? ImmutableDictionary<string, byte[]>.Empty);
            var attached = arguments.RootElement.GetArrayOrEmpty("files").Select(file => ToPart(file, files)).ToList();
            var message = sent with { Parts = [.. sent.Parts.Where(part => attached.Count == 0 || part.Text != ""), .. attached] };
            message = WithLessons(message, call?.Lessons);
            var mask = new CredentialMask(agent.Headers);
            var report = ProgressReports.ForMessages(call?.OnProgress);
            var key = A2aTaskStore.Hash(IdentifyCaller(call, sent), agent.Interface!.Url, agent.Interface.Tenant, definition.Name, parameters);
            var request = new AgentCall(key, definition.Name, agent, message, files, text => report?.Invoke(mask.Apply(text)), () => wasSent = true);
            var response = await FollowInterruptedAsync(request, cancellationToken).ConfigureAwait(false)
                ?? await CallAgentAsync(request, cancellationToken).ConfigureAwait(false);
            var run = A2aResultConverter.ToResult(response, message.ReplyTo is not null, arguments.RootElement.GetStringOrNull("contextId")).Mask(mask);
            return run with { Backend = response.Error is { } error ? FailureReasons.Classify((HttpStatusCode)error.Code) : BackendStatus.Up };
        }
        catch (Exception e) when (IsTransportFailure(e, cancellationToken))
        {
            return ToolRunResult.Failure(ErrorCodes.ToolFailed, $"The agent is unreachable: {FailureReasons.Describe(e)}") with
            {
                Backend = BackendStatus.Down,
                IsUnsent = !wasSent && FailureReasons.IsUnsent(e),
            };
        }
    }

    public Task<BackendStatus> ProbeAsync(ToolDefinition definition, string configuration, CancellationToken cancellationToken)
    {
        var agent = A2aConfiguration.Parse(configuration);
        return HttpRunner.ProbeAsync(GetHttpClient(agent), new Uri(agent.Interface!.Url), cancellationToken);
    }

    public Task DismissAsync(string configuration, string questionId) =>
        questionId.Length >= MinIdLength && A2aConfiguration.Parse(configuration) is { Interface: { } address } agent
            ? CancelAsync(new A2aClient(GetHttpClient(agent), address, agent.Headers), questionId)
            : Task.CompletedTask;

    // The agent keeps its own state, so an answer to its question does not repeat the lessons.
    private static TaskMessage WithLessons(TaskMessage message, TaskLessons? lessons)
    {
        if (lessons is not { Texts.Count: > 0 } || message.ReplyTo is not null)
        {
            return message;
        }

        return message with
        {
            Parts = [.. message.Parts, MessagePart.FromText(TaskLessons.Format(lessons.Texts)) with { Metadata = LessonsMark }],
        };
    }

    // A caller without a peer, such as an HTTP buyer, has no references and embeds its files.
    private static MessagePart ToPart(JsonElement file, Dictionary<string, byte[]> contents)
    {
        if (FileRef.Parse(file) is { } stored)
        {
            return MessagePart.FromFile(stored);
        }

        var (type, name) = (file.GetStringOrNull("mimeType"), file.GetStringOrNull("name"));
        if (file.GetStringOrNull("data") is not { } data)
        {
            return MessagePart.FromLink(new(file.GetStringOrNull("uri")!, type, name));
        }

        var bytes = A2aPart.Decode(data)!;
        var reference = new EmbeddedFile(bytes, type, name).Reference;
        contents[reference.Hash] = bytes;
        return MessagePart.FromFile(reference);
    }

    private HttpClient GetHttpClient(A2aConfiguration agent) => agent.IsForeign ? http.PublicOnly : http.Unrestricted;

    private static bool IsValidFile(JsonElement file) =>
        file.GetStringOrNull("data") is { } data
            ? file.GetStringOrNull("uri") is null && A2aPart.Decode(data) is not null
            : file.GetStringOrNull("uri") is not null;

    // A peer or a wallet can stand for many users. Unless a tag or a conversation separates them, no other request may take over the task.
    private static string IdentifyCaller(PricedCall? call, TaskMessage message) =>
        call is { ConversationTag: "" } && message.ConversationId is null ? $"{call.Key}" : call?.ConversationOwner ?? "";

    private static string HashStatus(A2aAgentResponse task) => A2aTaskStore.Hash($"{task.Body.GetPropertyOrDefault("status")}");

    /// <summary>Follows the task that the same call started before a restart. Returns null if there is none, or the agent has lost or canceled it.</summary>
    private async Task<A2aAgentResponse?> FollowInterruptedAsync(AgentCall call, CancellationToken cancellationToken)
    {
        if (tasks.TakeInterrupted(call.Key) is not { } known)
        {
            return null;
        }

        var client = new A2aClient(GetHttpClient(call.Agent), call.Agent.Interface!, call.Agent.Headers);
        A2aAgentResponse? current = null;
        try
        {
            using var running = BeginPolling(cancellationToken);
            current = await PollAsync(client, known.Id, cancellationToken).ConfigureAwait(false);
        }
        finally
        {
            // The task may still be running at an agent that is down.
            if (current is null or { Error.IsTransient: true })
            {
                tasks.PutBack(call.Key, known);
            }
        }

        return current.Error is { IsTransient: true }
            ? current
            : await FollowAsync(call, client, () => known.Id, ContinueAsync, cancellationToken).ConfigureAwait(false);

        async Task<A2aAgentResponse?> ContinueAsync()
        {
            if (current is { Error: not null } or { State: "canceled" or "cancelled" } || HashStatus(current) == known.Question)
            {
                return null;
            }

            call.OnSent();
            var task = new A2aTaskTracker(call.OnProgress) { WasPolled = true };
            task.Apply(current);
            return await FinishAsync(client, current, task, cancellationToken).ConfigureAwait(false);
        }
    }

    private async Task<A2aAgentResponse> CallAgentAsync(AgentCall call, CancellationToken cancellationToken)
    {
        A2aAgentResponse? refused = null;
        var (agent, message) = (call.Agent, call.Message);
        var answeredId = message.ReplyTo;

        // The JavaScript SDK runs the agent and then rejects an answer's stream that does not start with the task. A fallback would run the agent again.
        var preferred = answeredId is not null && !agent.Interface!.IsLegacy ? agent.Interface with { Streams = false } : agent.Interface!;
        foreach (var variant in preferred.GetVariants())
        {
            var client = new A2aClient(GetHttpClient(agent), variant, agent.Headers);
            var task = new A2aTaskTracker(call.OnProgress);
            if (answeredId is not null)
            {
                var asking = await client.GetTaskAsync(answeredId, cancellationToken).ConfigureAwait(false);
                task.BeginAnswer(asking);
                await tasks.AddAsync(call.Key, new(call.Tool, answeredId, HashStatus(asking))).ConfigureAwait(false);
                message = message with { ConversationId = asking.ContextId ?? message.ConversationId };
            }

            if (await FollowAsync(call, client, () => answeredId ?? task.Id, SendAsync, cancellationToken).ConfigureAwait(false) is { } finished)
            {
                return finished;
            }

            async Task<A2aAgentResponse?> SendAsync()
            {
                RateLimitScope.Current?.Reset();
                var sending = SendAndStreamAsync(client, call with { Message = message }, task, cancellationToken);
                if (answeredId is not null && !variant.Streams)
                {
                    await PollProgressAsync(client, answeredId, task, sending).ConfigureAwait(false);
                }

                var response = await sending.ConfigureAwait(false);
                call.OnSent();
                if (response.Error is not { IsUnsupported: true } || task.Id is not null)
                {
                    return await FinishAsync(client, response, task, cancellationToken).ConfigureAwait(false);
                }

                refused ??= response;
                return null;
            }
        }

        return refused!;
    }

    /// <summary>Waits for a task, and then forgets it. A canceled call cancels the task. A stopping peer leaves it to its next process.</summary>
    private async Task<A2aAgentResponse?> FollowAsync(
        AgentCall call,
        A2aClient client,
        Func<string?> getId,
        Func<Task<A2aAgentResponse?>> wait,
        CancellationToken cancellationToken
    )
    {
        try
        {
            return await wait().ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested && !IsStopping() && getId() is { } id)
        {
            await CancelAsync(client, id).ConfigureAwait(false);
            throw;
        }
        finally
        {
            if (!IsStopping() && getId() is { } id)
            {
                tasks.Remove(call.Key, id);
            }
        }
    }

    private async Task<A2aAgentResponse> FinishAsync(A2aClient client, A2aAgentResponse response, A2aTaskTracker task, CancellationToken cancellationToken)
    {
        using var running = BeginPolling(cancellationToken);
        response = await PollUntilFinishedAsync(client, response, task, cancellationToken).ConfigureAwait(false);
        return response.LacksReply ? await AddEarlierMessagesAsync(client, response, task, cancellationToken).ConfigureAwait(false) : response;
    }

    // The agent has accepted the task, so a poll waits for a busy server as long as the call lasts.
    private RateLimitScope BeginPolling(CancellationToken cancellationToken) => new(MaxRunDuration, time, cancellationToken);

    /// <summary>Reports a task's progress until a blocking request has ended.</summary>
    private async Task PollProgressAsync(A2aClient client, string id, A2aTaskTracker task, Task request)
    {
        while (await Task.WhenAny(request, Task.Delay(MaxPollInterval, time)).ConfigureAwait(false) != request)
        {
            using var limit = new CancellationTokenSource(MaxPollInterval, time);
            try
            {
                task.Report(await client.GetTaskAsync(id, limit.Token).ConfigureAwait(false));
            }
            catch (Exception e) when (IsTransportFailure(e, CancellationToken.None))
            {
                // The request itself reports an agent that is unreachable.
            }
        }
    }

    /// <summary>Sends the message and reads any task updates that the agent streams.</summary>
    private async Task<A2aAgentResponse> SendAndStreamAsync(A2aClient client, AgentCall call, A2aTaskTracker task, CancellationToken cancellationToken)
    {
        var last = A2aAgentResponse.Unreadable("The agent returned an empty response.");
        var messages = new List<JsonElement>();
        try
        {
            await foreach (var response in client.SendAsync(call.Message, call.Files, cancellationToken).ConfigureAwait(false))
            {
                if (response.Error is not null && task.Id is not null)
                {
                    // Only the stream failed; the task may still be running.
                    break;
                }

                // Store a new task before its progress is reported, so that a restart finds every task that a caller has seen running.
                var isNewTask = task.Id is null && call.Message.ReplyTo is null;
                if (isNewTask && response is { IsFinal: false, TaskId: { } id })
                {
                    await tasks.AddAsync(call.Key, new(call.Tool, id)).ConfigureAwait(false);
                }

                last = response;
                task.Apply(response);
                if (response is { State: "working", StatusMessage.ValueKind: JsonValueKind.Object })
                {
                    messages.Add(response.StatusMessage);
                }

                if (response.IsFinal && !task.IsRepeatingQuestion)
                {
                    task.StreamedMessages = messages;
                    break;
                }
            }
        }
        catch (Exception e) when (task.Id is not null && IsTransportFailure(e, cancellationToken))
        {
            // The task is still running, so fall back to polling.
        }

        return task.Assemble(last);
    }

    /// <summary>
    /// Polls the agent until the task has ended or paused, for example to ask for input. If the last response was only a partial update, polling continues
    /// until the agent returns the full task.
    /// </summary>
    private async Task<A2aAgentResponse> PollUntilFinishedAsync(
        A2aClient client,
        A2aAgentResponse response,
        A2aTaskTracker task,
        CancellationToken cancellationToken
    )
    {
        var wait = InitialPollInterval;
        while (!(response.IsFinal && response.IsComplete) || IsStale())
        {
            if (task.Id is null)
            {
                return A2aAgentResponse.Unreadable("The agent's response contains neither a message nor a task.");
            }

            if (!response.IsFinal || IsStale())
            {
                await Task.Delay(wait, time, cancellationToken).ConfigureAwait(false);
                wait = wait * 1.3 < MaxPollInterval ? wait * 1.3 : MaxPollInterval;
            }

            response = await PollAsync(client, task.Id, cancellationToken).ConfigureAwait(false);
            task.WasPolled = true;
            task.Apply(response);
        }

        return response;

        bool IsStale() => task.IsRepeatingQuestion && task.CanIdentifyQuestion;
    }

    /// <summary>Requests a task, and repeats the request a few times after a temporary failure.</summary>
    private async Task<A2aAgentResponse> PollAsync(A2aClient client, string id, CancellationToken cancellationToken)
    {
        for (var polls = 1; ; polls++)
        {
            try
            {
                var response = await client.GetTaskAsync(id, cancellationToken).ConfigureAwait(false);
                if (response.Error is not { IsTransient: true } || polls == MaxFailedPolls)
                {
                    return response;
                }
            }
            catch (Exception e) when (IsTransportFailure(e, cancellationToken) && polls < MaxFailedPolls)
            {
                // The last poll reports the failure.
            }

            await Task.Delay(MaxPollInterval, time, cancellationToken).ConfigureAwait(false);
        }
    }

    /// <summary>
    /// Attaches the agent's status messages to the response, because some agents put their reply there. Uses the streamed messages if there are any, and
    /// otherwise the task's history.
    /// </summary>
    private static async Task<A2aAgentResponse> AddEarlierMessagesAsync(
        A2aClient client,
        A2aAgentResponse response,
        A2aTaskTracker task,
        CancellationToken cancellationToken
    )
    {
        if (task.StreamedMessages.Count > 0)
        {
            return response with { EarlierMessages = task.StreamedMessages };
        }

        // Only polls limit the history.
        var whole = response;
        if (task.WasPolled)
        {
            whole = await client.GetTaskAsync(task.Id!, cancellationToken, withHistory: true).ConfigureAwait(false);
        }

        return whole with
        {
            EarlierMessages = whole.GetLastTurn(),
        };
    }

    /// <summary>Returns whether a request failed because of a network error or its own timeout, rather than cancellation by the caller.</summary>
    private static bool IsTransportFailure(Exception e, CancellationToken cancellationToken) =>
        FailureReasons.IsHttpFailure(e) || (e is OperationCanceledException && !cancellationToken.IsCancellationRequested);

    /// <summary>Cancels a task. If the agent returns status 429, the request waits in the background.</summary>
    private Task CancelAsync(A2aClient client, string task)
    {
        var limited = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        return Task.WhenAny(SendCancelAsync(client, task, limited), limited.Task).Unwrap();
    }

    private async Task SendCancelAsync(A2aClient client, string task, TaskCompletionSource limited)
    {
        using var limit = new TimedCancellation(CancelTimeout, time);
        using var waiting = new RateLimitScope(ToolLimits.MaxRunDuration, time, limit.Token)
        {
            Partition = "cancel",
            OnLimited = _ =>
            {
                limit.Restart(ToolLimits.MaxRunDuration);
                limited.TrySetResult();
            },
        };
        try
        {
            await client.CancelTaskAsync(task, limit.Token).ConfigureAwait(false);
        }
        catch (Exception e) when (FailureReasons.IsHttpFailure(e) || e is OperationCanceledException)
        {
            // Best effort: the call has already ended, and the agent is unreachable.
        }
    }

    /// <summary>One call of an agent. <see cref="Key"/> identifies it in the <see cref="A2aTaskStore"/>.</summary>
    private sealed record AgentCall(
        string Key,
        string Tool,
        A2aConfiguration Agent,
        TaskMessage Message,
        IReadOnlyDictionary<string, byte[]> Files,
        Action<string> OnProgress,
        Action OnSent
    );
}
