using System.Diagnostics;

namespace Hyperspace.Libp2p;

/// <summary>Propagates traces with the W3C <c>traceparent</c> only. Baggage and trace state received from other parties are never forwarded.</summary>
public static class TraceContext
{
    /// <summary>The name of the <c>traceparent</c> field in headers and in other protocols' metadata.</summary>
    public const string Field = "traceparent";

    /// <summary>
    /// The <c>traceparent</c> of the current activity, or null if neither this process nor the caller records it. A process with tracing enabled also
    /// propagates unsampled contexts, so that downstream peers skip them too.
    /// </summary>
    public static string? Current => Activity.Current is { IdFormat: ActivityIdFormat.W3C } now && (now.Recorded || now.Source.HasListeners()) ? now.Id : null;

    /// <summary>
    /// The attributes of an activity started by a stranger's call. Such an activity has already passed a separate rate limit and does not count against
    /// <see cref="Rate"/>.
    /// </summary>
    public static IReadOnlyList<KeyValuePair<string, object?>> StrangerCallTags { get; } = [new("hyperspace.caller", "outside")];

    /// <summary>The rate limiter of this process's sampler, or null if unknown. When null, the sampler is consulted for every activity.</summary>
    public static TraceRateLimiter? Rate { get; set; }

    /// <summary>
    /// Returns false if a trace started now would not be recorded. Call this first, because an activity is allocated even if the sampler drops it.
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
    /// Starts an activity under a parent context that arrived over the network or through an actor, where the current activity does not flow. If the source has
    /// no listeners, the activity records nothing but still propagates the trace.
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
        parent.TraceFlags.HasFlag(ActivityTraceFlags.Recorded)
            ? new Activity(name).SetParentId(parent.TraceId, parent.SpanId, parent.TraceFlags).Start()
            : null;
}
