using System.Diagnostics;
using Hyperspace.Libp2p;
using OpenTelemetry.Trace;

namespace Hyperspace.Host.Common.Telemetry;

/// <summary>
/// Decides which new traces this process records, up to a rate limit. An outgoing request never starts a new trace. If such a request has no parent span, it
/// belongs to background work or to a call that was deliberately not traced.
/// </summary>
internal sealed class RateLimitingSampler(TraceRateLimiter rate) : Sampler
{
    public override SamplingResult ShouldSample(in SamplingParameters samplingParameters) =>
        new(samplingParameters.Kind != ActivityKind.Client && (samplingParameters.Tags?.Contains(TraceContext.StrangerCallTags[0]) == true || rate.TryTake()));
}
