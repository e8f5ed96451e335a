using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Tools;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Host.Common;

/// <summary>Stops the peer after the work that it serves has finished.</summary>
internal sealed class GracefulStop(IServiceProvider services, IHostApplicationLifetime lifetime, TimeProvider time, ILogger<GracefulStop> log)
{
    /// <summary>The time for which a stopping peer lets work finish that cannot resume: tool calls and model requests.</summary>
    private static readonly TimeSpan CallGracePeriod = TimeSpan.FromMinutes(1);

    /// <summary>Whether the stop has begun.</summary>
    public bool HasBegun { get; private set; }

    /// <summary>The tool calls of the peer's clients. A seller stops a call whose buyer disconnects.</summary>
    public InFlightCalls ToolCalls { get; } = new();

    /// <summary>The requests to the model API, which end last, because a tool or a worker may still need a model.</summary>
    public InFlightCalls ModelRequests { get; } = new();

    /// <summary>Begins the stop, and returns immediately.</summary>
    public void Begin() => RunAsync().LogFailure(log, "let running work finish");

    private TimeSpan GetRemainingGrace(long since) => TimeSpan.FromTicks(Math.Max(0, (CallGracePeriod - time.GetElapsedTime(since)).Ticks));

    private async Task RunAsync()
    {
        HasBegun = true;
        try
        {
            await ToolDraining.DrainAsync(services);
            var drainedAt = time.GetTimestamp();

            // A sold call's handler may still call a tool.
            await ToolDraining.FinishCallsAsync(services, CallGracePeriod);
            await ToolCalls.StopAsync(GetRemainingGrace(drainedAt), time);
            await ModelRequests.StopAsync(GetRemainingGrace(drainedAt), time);
        }
        finally
        {
            lifetime.StopApplication();
        }
    }
}
