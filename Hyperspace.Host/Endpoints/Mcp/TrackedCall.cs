using System.Text.Json;
using Hyperspace.Host.Api.JsonRpc;
using ModelContextProtocol.Protocol;

namespace Hyperspace.Host.Endpoints.Mcp;

/// <summary>The parts of an MCP request that decide whether it repeats an earlier call.</summary>
/// <param name="Client">The client's identity, as in <see cref="AgentCaller.Client"/>.</param>
/// <param name="Partition">The partition of the request's scope.</param>
/// <param name="RunId">The run that the request names, or null.</param>
/// <param name="Tool">The name of the MCP tool.</param>
/// <param name="Arguments">The tool's arguments, without the run.</param>
internal sealed record CallSignature(string Client, string Partition, string? RunId, string Tool, JsonElement Arguments)
{
    /// <summary>Returns hashes by which a repeat is recognized after a restart. The run's hash is last, so that a key without a run is a prefix.</summary>
    public string ToRepeatKey() => AgentRun.Hash($"{Client}\n{Partition}\n{Tool}\n{Sort(Arguments)}") + (RunId is null ? "" : AgentRun.Hash(RunId));

    private static string Sort(JsonElement value) =>
        value.ValueKind switch
        {
            JsonValueKind.Object => $"{{{string.Join(',', value.EnumerateObject().Select(Sort).Order(StringComparer.Ordinal))}}}",
            JsonValueKind.Array => $"[{string.Join(',', value.EnumerateArray().Select(Sort))}]",
            _ => JsonSerializer.Serialize(value),
        };

    private static string Sort(JsonProperty member) => $"{JsonSerializer.Serialize(member.Name)}:{Sort(member.Value)}";
}

/// <summary>The work of an MCP tool call, and the requests that have waited for it. The lock of <see cref="RecentCalls"/> guards all changes.</summary>
/// <param name="signature">The request that started the work.</param>
/// <param name="tool">The instance that executes the work.</param>
/// <param name="run">The run that the work belongs to.</param>
/// <param name="time">The clock.</param>
internal sealed class TrackedCall(CallSignature signature, AgentTool tool, AgentRun run, TimeProvider time)
{
    /// <summary>The start of every <see cref="Id"/>.</summary>
    public const string IdPrefix = "call_";

    private readonly TaskCompletionSource _ended = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly TaskCompletionSource _stopping = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly long _startedAt = time.GetTimestamp();
    private long _endedAt;

    /// <summary>The ID with which the <c>status</c> tool returns the result.</summary>
    public string Id { get; } = IdPrefix + AgentRunCache.NewId();

    public CallSignature Signature => signature;

    public AgentTool Tool => tool;

    public AgentRun Run => run;

    /// <summary>The requests that wait for the result, and the latest that did, because a cancellation can cross its response.</summary>
    public List<Waiter> Waiters { get; } = [];

    /// <summary>Completes when the work has ended.</summary>
    public Task Ended => _ended.Task;

    /// <summary>Completes when the work should stop, because no client wants its result.</summary>
    public Task Stopping => _stopping.Task;

    /// <summary>Completes when the tool has applied the latest <see cref="Interrupt"/>.</summary>
    public Task Interruption { get; private set; } = Task.CompletedTask;

    /// <summary>The result, or null while the work runs and after it was stopped.</summary>
    public CallToolResult? Result { get; private set; }

    /// <summary>Whether a request was canceled or disconnected, and no later one has received the result.</summary>
    public bool IsUnread { get; set; }

    /// <summary>Whether the last waiting request has been canceled, and not only disconnected.</summary>
    public bool IsCanceled { get; set; }

    /// <summary>Whether a client has received an ID instead of the result. The work then runs to its end.</summary>
    public bool IsDetached { get; set; }

    /// <summary>Whether a repeat has arrived since the work ended.</summary>
    public bool IsRepeatedAfterEnd { get; set; }

    /// <summary>Whether the work has ended, and took so long that its client may have stopped waiting.</summary>
    public bool WasSlow => Ended.IsCompleted && time.GetElapsedTime(_startedAt, _endedAt) > ApiLimits.ShortestMcpWait;

    /// <summary>Whether the work has ended without a result that is worth more to a repeat than another attempt.</summary>
    public bool NeedsRestart => Ended.IsCompleted && (Result is null || (Result.IsError == true && !WasSlow));

    /// <summary>Whether the work has ended, and no request can ask for its result any more.</summary>
    public bool IsExpired => Ended.IsCompleted && Age > (IsUnread || IsDetached ? ApiLimits.InterruptedCallRetention : ApiLimits.McpRepeatWindow);

    /// <summary>Whether an identical request joins this call instead of starting another.</summary>
    public bool IsJoinable => !Ended.IsCompleted || IsUnread || (WasSlow && !IsRepeatedAfterEnd && Age <= ApiLimits.McpRepeatWindow);

    private TimeSpan Age => time.GetElapsedTime(_endedAt);

    /// <summary>Returns whether a request is identical. Only two named runs tell calls apart, because a model can receive its run between two tries.</summary>
    public bool IsRepeatedBy(CallSignature other) =>
        (signature.Client, signature.Partition, signature.Tool) == (other.Client, other.Partition, other.Tool)
        && (other.RunId == signature.RunId || other.RunId is null || signature.RunId is null)
        && JsonElement.DeepEquals(signature.Arguments, other.Arguments);

    public void Stop() => _stopping.TrySetResult();

    /// <inheritdoc cref="AgentTool.InterruptAsync"/>
    public void Interrupt(bool isInterrupted)
    {
        Interruption = ApplyAsync(Interruption);

        // A repeat must not overtake the cancellation before it, which reports its own failure.
        async Task ApplyAsync(Task earlier)
        {
            await earlier.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ForceYielding);
            await tool.InterruptAsync(isInterrupted);
        }
    }

    /// <summary>Records the end of the work. The error of stopped work reports only that stop, so it is no result.</summary>
    public void End(CallToolResult? result)
    {
        Result = (Stopping.IsCompleted || tool.IsInterrupted) && result?.IsError == true ? null : result;
        _endedAt = time.GetTimestamp();
        _ended.SetResult();
    }

    /// <summary>A request that waits, or has waited, for a call.</summary>
    /// <param name="Call">The call.</param>
    /// <param name="RequestId">The JSON-RPC ID of the request, or null if the client cannot cancel the call through it.</param>
    internal sealed record Waiter(TrackedCall Call, string? RequestId)
    {
        /// <summary>Completes when the request is answered, canceled or disconnected.</summary>
        public TaskCompletionSource Left { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public bool IsWaiting => !Left.Task.IsCompleted;
    }
}
