using Akka.Actor;
using Hyperspace.Actors.Runtime.Cluster.Sharding;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Tools;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Tools;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Api.JsonRpc.Contract;
using Hyperspace.Host.Common;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Host.Api.Methods;

/// <summary>
/// Executes tool calls for API clients, and tracks the calls whose result did not reach the client. A retry of such a call returns that result without
/// paying again. A call that is not retried within <see cref="ToolCommands.RetryWindow"/> is canceled. This type is thread-safe.
/// </summary>
internal sealed class InterruptedCalls(
    PeerActors actors,
    TimeProvider time,
    IHostApplicationLifetime lifetime,
    GracefulStop stop,
    ILogger<InterruptedCalls> log
)
{
    private static readonly TimeSpan OvertakingWindow = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan CancelTimeout = TimeSpan.FromSeconds(30);

    private readonly Lock _gate = new();
    private readonly List<Call> _interrupted = [];

    // One entry for each client that is waiting for a call with an idempotency key.
    private readonly HashSet<Call> _waiting = [];

    // A cancellation uses another connection, so it can overtake its call.
    private readonly List<EarlyCancellation> _earlyCancellations = [];

    /// <summary>The number of interrupted calls that are waiting for a retry.</summary>
    public int Count
    {
        get
        {
            lock (_gate)
            {
                return _interrupted.Count;
            }
        }
    }

    private CancellationToken Stopping => lifetime.ApplicationStopped;

    /// <summary>Calls a tool, or returns the result of an identical call that was interrupted.</summary>
    /// <param name="invoke">The call.</param>
    /// <param name="onProgress">Receives the tool's progress reports, or null if the client wants none.</param>
    /// <param name="cancellationToken">A token that is canceled when the client disconnects or cancels the call.</param>
    /// <exception cref="JsonRpcException">The call was refused or timed out.</exception>
    public async Task<InvocationResult> InvokeAsync(ToolCommands.Invoke invoke, Action<ToolProgress>? onProgress, CancellationToken cancellationToken)
    {
        using var running = stop.ToolCalls.TryBegin();
        if (running is null)
        {
            // A client retries only for a limited time, which is meant for the restart.
            using var stopped = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, lifetime.ApplicationStopping);
            await Task.Delay(invoke.Timeout, time, stopped.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            throw CreateStoppingError("This peer is stopping. Send the same request again when it has started.");
        }

        try
        {
            return await InvokeOrResumeAsync(invoke, onProgress, cancellationToken);
        }
        catch (JsonRpcException e) when (stop.HasBegun && e.StableCode == ErrorCodes.PeerUnreachable)
        {
            throw CreateStoppingError(e.Message);
        }
    }

    // The flag makes the SDKs repeat the call, as they do after a lost connection.
    private static JsonRpcException CreateStoppingError(string message) =>
        JsonRpcException.FromRefusal(new(ErrorCodes.PeerUnreachable, message) { Data = """{"unavailable":true}""" });

    private async Task<InvocationResult> InvokeOrResumeAsync(ToolCommands.Invoke invoke, Action<ToolProgress>? onProgress, CancellationToken cancellationToken)
    {
        var earlier = Take(invoke);
        if (invoke.IdempotencyKey is not null)
        {
            return await InvokeWithKeyAsync(invoke, onProgress, cancellationToken);
        }

        if (earlier is { Result: { } pending })
        {
            await WaitAsync(earlier, cancellationToken);
            if (pending.IsCompletedSuccessfully)
            {
                // A failure that cost nothing, such as the cancellation itself, must not prevent a new attempt.
                var finished = await pending;
                if (finished is { Ok: true } or { Cost.IsZero: false })
                {
                    return finished;
                }
            }
        }

        invoke = invoke with { CallId = Guid.CreateVersion7().ToString("N") };
        var result = AskAsync(invoke, onProgress, CancellationToken.None);
        await WaitAsync(new Call(invoke, result), cancellationToken);
        return await result;
    }

    /// <summary>Starts to cancel a call, for a notification that has no reply.</summary>
    public void BeginCancel(SessionId session, string key) => CancelAsync(session, key).LogFailure(log, "cancel a tool call");

    /// <summary>Cancels a call, and returns whether it was found. Completes once the provider has responded, or the claim for a refund is on disk.</summary>
    public async Task<bool> CancelAsync(SessionId session, string key)
    {
        Call? found;
        lock (_gate)
        {
            found = _waiting.Concat(_interrupted).FirstOrDefault(call => call.Id == (session, key));
            if (found is null)
            {
                _earlyCancellations.Add(new EarlyCancellation((session, key), time.GetTimestamp()));
                _earlyCancellations.RemoveRange(0, Math.Max(0, _earlyCancellations.Count - ApiLimits.MaxInterruptedCalls));
            }
        }

        if (found is not null)
        {
            await CancelAsync(found.Command with { KeepsChargedRun = false }, found.Removed.Task);
        }

        return found is not null;
    }

    private static bool IsUnresolved(JsonRpcException error) =>
        error.StableCode is ErrorCodes.Timeout or ErrorCodes.PaymentPending or ErrorCodes.PeerUnreachable;

    // The session stores the result of a call with a key, so only the cancellation is left to this class.
    private async Task<InvocationResult> InvokeWithKeyAsync(ToolCommands.Invoke invoke, Action<ToolProgress>? onProgress, CancellationToken cancellationToken)
    {
        var mayBeRunning = true;
        var call = new Call(invoke, null);
        lock (_gate)
        {
            _waiting.Add(call);
            var overtaking = _earlyCancellations.RemoveAll(early => early.Id == call.Id && time.GetElapsedTime(early.At) < OvertakingWindow);
            invoke = invoke with { CancelsEarlierCall = overtaking > 0 };
        }

        try
        {
            var result = await AskAsync(invoke, onProgress, cancellationToken);
            mayBeRunning = result.IsLost;
            return result;
        }
        catch (JsonRpcException e) when (!IsUnresolved(e))
        {
            mayBeRunning = false;
            throw;
        }
        finally
        {
            lock (_gate)
            {
                // The tool keeps running as long as any client waits for it.
                _waiting.Remove(call);
                if (mayBeRunning && !IsAwaited(call))
                {
                    Retain(call);
                }
            }
        }
    }

    // The call enforces its own timeouts.
    private Task<InvocationResult> AskAsync(ToolCommands.Invoke invoke, Action<ToolProgress>? onProgress, CancellationToken ct) =>
        actors.AskAsync<ActorKeys.Tools, InvocationResult>(
            onProgress is null ? invoke : new InvokeWithProgress(invoke, onProgress),
            Timeout.InfiniteTimeSpan,
            ct,
            invoke.Scope
        );

    /// <summary>Waits until a call has ended. If the client cancels or disconnects first, retains the call for a retry and throws.</summary>
    private async Task WaitAsync(Call call, CancellationToken cancellationToken)
    {
        await ((Task)call.Result!).WaitAsync(cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (cancellationToken.IsCancellationRequested)
        {
            Retain(new Call(call.Command, call.Result));
            cancellationToken.ThrowIfCancellationRequested();
        }
    }

    private bool IsAwaited(Call call)
    {
        lock (_gate)
        {
            return _waiting.Any(other => other.Id == call.Id);
        }
    }

    private Call? Take(ToolCommands.Invoke repeat)
    {
        lock (_gate)
        {
            var call = _interrupted.Count == 0 ? null : _interrupted.Find(call => call.IsRepeatedBy(repeat));
            if (call is not null)
            {
                _interrupted.Remove(call);
                call.Removed.SetResult();
            }

            return call;
        }
    }

    private void Retain(Call call)
    {
        // The timers start before the call is listed, so that they measure the time since the interruption.
        var expiry = ExpireAsync(call);
        lock (_gate)
        {
            if (_interrupted.Count == ApiLimits.MaxInterruptedCalls)
            {
                _interrupted[0].Removed.SetResult();
                _interrupted.RemoveAt(0);
            }

            if (!expiry.IsCompleted)
            {
                _interrupted.Add(call);
            }
        }
    }

    /// <summary>Cancels an interrupted call that is not retried in time. Discards the call's result when the retention period ends.</summary>
    private async Task ExpireAsync(Call call)
    {
        var removed = call.Removed.Task;
        var window = RequestScope.Caller.IsRemote ? ApiLimits.RemoteRetryWindow : ToolCommands.RetryWindow;
        await removed.WaitAsync(window, time, Stopping).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

        // A repeat that arrived just before the call was retained did not find it, but is counted as waiting.
        if (!Stopping.IsCancellationRequested && !removed.IsCompleted && !IsAwaited(call))
        {
            var canceling = CancelAsync(call.Command with { KeepsChargedRun = true }, removed);
            canceling.LogFailure(log, "cancel a tool call");
            await canceling.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            var retention = call.Result is null ? TimeSpan.Zero : ApiLimits.InterruptedCallRetention;
            await removed.WaitAsync(retention, time, Stopping).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        lock (_gate)
        {
            _interrupted.Remove(call);
        }
    }

    /// <summary>Cancels a call. If the provider returns neither the result nor the refund, claims the refund, which survives a restart.</summary>
    private async Task CancelAsync(ToolCommands.Invoke call, Task repeated)
    {
        if (call.IdempotencyKey is not { } key)
        {
            var tools = await actors.GetAsync<ActorKeys.Tools>(Stopping);
            tools.Tell(new ToolCommands.Abort(call.SessionId, call.CallId!), ActorRefs.NoSender);
        }
        else
        {
            Task cancel = AskAsync(call with { CancelsEarlierCall = true, Timeout = CancelTimeout }, onProgress: null, Stopping);
            await cancel.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (cancel.Exception?.InnerException is JsonRpcException e && IsUnresolved(e) && !repeated.IsCompleted)
            {
                var sessions = await actors.GetAsync<ActorKeys.Sessions>(Stopping);
                var claim = await sessions.AskEntityAsync<PayerChannelView>(new SessionCommands.Abandon(call.SessionId, key), CancelTimeout);
                if (claim.Refusal is { Code: ErrorCodes.JournalFailed or ErrorCodes.Timeout } failure)
                {
                    throw JsonRpcException.FromRefusal(failure);
                }
            }
        }
    }

    private readonly record struct EarlyCancellation((SessionId Session, string Key) Id, long At);

    /// <param name="command">The command that started the call.</param>
    /// <param name="result">The pending result, or null if the call has an idempotency key, in which case the session stores the result.</param>
    private sealed class Call(ToolCommands.Invoke command, Task<InvocationResult>? result)
    {
        public ToolCommands.Invoke Command => command;

        /// <summary>The session and the key by which the client knows the call.</summary>
        public (SessionId Session, string Key) Id => (command.SessionId, command.CallId ?? command.IdempotencyKey!);

        public Task<InvocationResult>? Result => result;

        /// <summary>Completes when the call is retried or evicted.</summary>
        public TaskCompletionSource Removed { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public bool IsRepeatedBy(ToolCommands.Invoke other) =>
            command.SessionId == other.SessionId
            && command.IdempotencyKey == other.IdempotencyKey
            && command.ToolId == other.ToolId
            && command.Params == other.Params
            && command.Folder == other.Folder;
    }
}
