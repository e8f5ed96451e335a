using System.Diagnostics;
using Hyperspace.Libp2p;
using TraceActivity = System.Diagnostics.Activity;

namespace Hyperspace.Host.Common.Telemetry;

/// <summary>
/// Propagates trace context from callers to tools, using only the <c>traceparent</c> field. The W3C baggage and trace state fields can contain the sender's
/// private data, so they are neither read nor sent.
/// </summary>
internal sealed class TraceparentOnlyPropagator : DistributedContextPropagator
{
    private const string Traceparent = TraceContext.Field;

    public override IReadOnlyCollection<string> Fields { get; } = [Traceparent];

    public override void Inject(TraceActivity? activity, object? carrier, PropagatorSetterCallback? setter)
    {
        if (activity is { IdFormat: ActivityIdFormat.W3C, Id: { } id })
        {
            setter?.Invoke(carrier, Traceparent, id);
        }
    }

    public override void ExtractTraceIdAndState(object? carrier, PropagatorGetterCallback? getter, out string? traceId, out string? traceState)
    {
        traceId = null;
        traceState = null;
        getter?.Invoke(carrier, Traceparent, out traceId, out _);
    }

    public override IEnumerable<KeyValuePair<string, string?>>? ExtractBaggage(object? carrier, PropagatorGetterCallback? getter) => null;
}
