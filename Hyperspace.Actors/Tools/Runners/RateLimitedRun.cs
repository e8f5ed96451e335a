using System.Runtime.CompilerServices;
using Hyperspace.Actors.Runtime.RateLimits;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Contracts;

namespace Hyperspace.Actors.Tools.Runners;

/// <summary>
/// One run of a tool, whose requests wait while its server returns status 429. If the wait ends before the server has accepted the call, the result states
/// that the tool did not run, whatever its runner has made of the status.
/// </summary>
/// <param name="tool">The tool's name.</param>
/// <param name="call">The caller, which is informed of the wait.</param>
/// <param name="maxWait">The time for which the caller waits.</param>
/// <param name="time">The time provider.</param>
/// <param name="draining">Ends the wait when the peer begins to stop.</param>
internal sealed class RateLimitedRun(string tool, PricedCall call, TimeSpan maxWait, TimeProvider time, CancellationToken draining)
{
    /// <summary>The error of a call that was still waiting when its provider began to stop. Its caller treats the provider as absent.</summary>
    public static readonly Refusal Drained = new(ErrorCodes.PeerUnreachable, "The provider stopped while the call waited for its busy server.");

    private bool _hasReported;

    /// <summary>Whether the call runs a task's step, which returns to its peer's queue if it only misses its turn.</summary>
    public bool IsTaskStep { get; init; }

    /// <summary>Invoked once, when the call begins to wait.</summary>
    public Action? OnWaiting { get; init; }

    /// <exception cref="OperationCanceledException">The token was canceled, and the tool may have run.</exception>
    public async Task<ToolRunResult> RunAsync(Func<Task<ToolRunResult>> run, CancellationToken stop)
    {
        using var scope = BeginScope(stop);
        try
        {
            var result = await run().ConfigureAwait(false);
            return !result.Ok && scope.HasRunNothing ? ToResult(scope) with { Content = result.Content } : result;
        }
        catch (OperationCanceledException) when (scope.HasRunNothing)
        {
            return ToResult(scope);
        }
    }

    public async IAsyncEnumerable<ToolToken> StreamAsync(IAsyncEnumerable<ToolToken> tokens, [EnumeratorCancellation] CancellationToken stop)
    {
        // An iterator keeps its scope only until it first yields. The request precedes the first token.
        using var scope = BeginScope(stop);
        await foreach (var token in tokens.ConfigureAwait(false))
        {
            var unrun = token.Error is not null && scope.HasRunNothing ? ToResult(scope) : null;
            yield return unrun is null ? token : new("", unrun.Error) { Unrun = unrun };
        }
    }

    private RateLimitScope BeginScope(CancellationToken stop) =>
        new(maxWait, time, stop)
        {
            Partition = $"{tool} {call.Key.Caller}",
            OnLimited = Report,
            Draining = draining,
        };

    private void Report(RateLimit limit)
    {
        if (limit.IsBusy && !Interlocked.Exchange(ref _hasReported, true))
        {
            OnWaiting?.Invoke();
            call.OnProgress?.Invoke(new(0, null, "waiting for a busy server"));
        }
    }

    private ToolRunResult ToResult(RateLimitScope scope)
    {
        var (limit, now) = (scope.Limit!, time.GetUtcNow());
        var refusal = limit.IsBusy && draining.IsCancellationRequested ? Drained : limit.ToRefusal(now);

        // A step that waits longer than one call has used a timeout of its own.
        var code = refusal != Drained && IsTaskStep && limit.IsBacklog && maxWait <= ToolLimits.MaxRunDuration ? ErrorCodes.RateLimited : refusal.Code;
        return ToolRunResult.Failure(code, refusal.Message) with { IsUnsent = true, RetryAfter = limit.GetRetryAfter(now) };
    }
}
