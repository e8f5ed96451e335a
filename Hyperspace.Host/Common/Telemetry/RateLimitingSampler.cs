using System.Diagnostics;
using Hyperspace.Libp2p;
using OpenTelemetry.Trace;

namespace Hyperspace.Host.Common.Telemetry;

/// <summary>
/// Records the traces that begin here, as long as there is room for them. A request to another server begins none: it belongs to a call that is not
/// recorded, or to work that nobody waits for.
/// </summary>
internal sealed class RateLimitingSampler(TraceRate rate) : Sampler
{
    public override SamplingResult ShouldSample(in SamplingParameters samplingParameters) =>
        new(samplingParameters.Kind != ActivityKind.Client && (samplingParameters.Tags?.Contains(TraceContext.OfStranger[0]) == true || rate.TryTake()));
}
