using System.Diagnostics;
using Hyperspace.Libp2p;
using OpenTelemetry.Trace;

namespace Hyperspace.Host.Common.Telemetry;

/// <summary>
/// Samples traces that start in this process, up to a rate limit. An outgoing request never starts a trace, because it belongs to an unsampled call or to
/// background work.
/// </summary>
internal sealed class RateLimitingSampler(TraceRateLimiter rate) : Sampler
{
    public override SamplingResult ShouldSample(in SamplingParameters samplingParameters) =>
        new(samplingParameters.Kind != ActivityKind.Client && (samplingParameters.Tags?.Contains(TraceContext.StrangerCallTags[0]) == true || rate.TryTake()));
}
