using System.Diagnostics;

namespace Hyperspace.Libp2p;

/// <summary>
/// Propagates traces between processes using only the W3C <c>traceparent</c> field. Baggage and trace state received from other parties are never forwarded.
/// </summary>
public static class TraceContext
{
    /// <summary>The name of the <c>traceparent</c> field in headers and in other protocols' metadata.</summary>
    public const string Field = "traceparent";

    /// <summary>
    /// The <c>traceparent</c> value of the current activity, or null if tracing is off and no caller sent one. A trace that was not sampled is
    /// propagated too, so that the next process does not record it either, and its logs have the same trace ID.
    /// </summary>
    public static string? Current =>
        Activity.Current is { IdFormat: ActivityIdFormat.W3C } now && (now.Recorded || now.ParentSpanId != default || now.Source.HasListeners())
            ? now.Id
            : null;

    /// <summary>
    /// The tags that mark a tracing activity as started by an outside caller, such as a remote peer. Such an activity does not count against the
    /// <see cref="Rate"/> limiter, because the tracing of outside calls has its own limit.
    /// </summary>
    public static IReadOnlyList<KeyValuePair<string, object?>> StrangerCallTags { get; } = [new("hyperspace.caller", "outside")];

    /// <summary>
    /// The rate limiter that this process's trace sampler uses, or null if the limiter is unknown. Without a known limiter, the sampler is consulted for every
    /// activity.
    /// </summary>
    public static TraceRateLimiter? Rate { get; set; }

    /// <summary>
    /// Returns false if a trace started now would not be recorded. Call this before starting an activity, because the activity is allocated even if the sampler
    /// drops it.
    /// </summary>
    public static bool CanStartTrace(ActivitySource source)
    {
        ArgumentNullException.ThrowIfNull(source);
        return source.HasListeners() && Rate is not { HasTokens: false };
    }

    /// <summary>
    /// Continues a trace from a message's metadata, unless the current activity already belongs to that trace. Dispose the result after the message is handled.
    /// </summary>
    /// <param name="traceparent">The received <c>traceparent</c> value, which is untrusted.</param>
    /// <param name="name">The name of the requested operation.</param>
    public static Activity? Continue(string? traceparent, string name) =>
        ActivityContext.TryParse(traceparent, null, isRemote: true, out var parent) && Activity.Current?.TraceId != parent.TraceId
            ? Start(Libp2pTelemetry.Activities, name, ActivityKind.Server, parent)
            : null;

    /// <summary>
    /// Starts an activity with an explicit parent context. Use this when the parent context arrived over the network or in an actor message, because
    /// <c>Activity.Current</c> does not flow across those boundaries. If the activity source has no listeners, the activity records nothing but still
    /// propagates the trace.
    /// </summary>
    /// <param name="source">The activity source.</param>
    /// <param name="name">The activity name.</param>
    /// <param name="kind">The activity kind.</param>
    /// <param name="parent">The parent context, or the default value to start a new trace.</param>
    /// <param name="tags">The attributes passed to the sampler.</param>
    public static Activity? Start(
        ActivitySource source,
        string name,
        ActivityKind kind,
        ActivityContext parent,
        IEnumerable<KeyValuePair<string, object?>>? tags = null
    )
    {
        ArgumentNullException.ThrowIfNull(source);
        if (source.HasListeners())
        {
            return source.StartActivity(name, kind, parent, tags);
        }

        return StartChild(name, parent);
    }

    private static Activity? StartChild(string name, ActivityContext parent) =>
        parent != default ? new Activity(name).SetParentId(parent.TraceId, parent.SpanId, parent.TraceFlags).Start() : null;
}
