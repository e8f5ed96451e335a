using System.Diagnostics;

namespace Hyperspace.Libp2p.Rpc;

/// <summary>
/// Limits how many inbound calls are traced per minute, both for each caller and in total. A caller can trigger tracing by setting the sampled flag or by
/// sending no trace context. Without a limit, callers would therefore control how much trace data this peer stores and exports. A call over the limit keeps its
/// trace id but is marked as not sampled. The activities within that call are then recorded only if the sampler is configured to record everything.
/// </summary>
internal sealed class TraceBudget(TimeProvider time)
{
    private const int MaxCallers = 1024;
    private readonly Lock _gate = new();

    // Calls with and without a trace context have separate budgets, so that a busy caller's many untraced calls cannot crowd out its few traced calls.
    private readonly KeyedRateLimiter<(PeerId Caller, bool IsTraced)> _perCallerLimiter = new(RpcLimits.TracesPerMinutePerPeer, MaxCallers);
    private readonly KeyedRateLimiter<bool> _globalLimiter = new(RpcLimits.TracesPerMinute, 1);

    /// <summary>Returns the parent context for a call's activity, or the default value to start a new trace.</summary>
    /// <param name="caller">The calling peer.</param>
    /// <param name="traceparent">The <c>traceparent</c> value from the request, which is untrusted.</param>
    public ActivityContext GetParentContext(PeerId caller, string traceparent)
    {
        var isTraced = ActivityContext.TryParse(traceparent, null, isRemote: true, out var parent);
        if (isTraced && !parent.TraceFlags.HasFlag(ActivityTraceFlags.Recorded))
        {
            return parent;
        }

        lock (_gate)
        {
            var now = time.GetUtcNow();
            if (_perCallerLimiter.TryTake((caller, isTraced), now) && _globalLimiter.TryTake(true, now))
            {
                return parent;
            }
        }

        return isTraced
            ? new ActivityContext(parent.TraceId, parent.SpanId, ActivityTraceFlags.None, isRemote: true)
            : new ActivityContext(ActivityTraceId.CreateRandom(), ActivitySpanId.CreateRandom(), ActivityTraceFlags.None, isRemote: true);
    }
}
