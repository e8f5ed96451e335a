using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Tools;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Host.Common;

/// <summary>Stops the peer after the work that it serves has finished.</summary>
internal sealed class GracefulStop(IServiceProvider services, IHostApplicationLifetime lifetime, TimeProvider time, ILogger<GracefulStop> log)
{
    /// <summary>The time for which a stopping peer lets model requests finish.</summary>
    private static readonly TimeSpan ModelGracePeriod = TimeSpan.FromMinutes(1);

    /// <summary>The requests to the model API, which end last, because a tool or a worker may still need a model.</summary>
    public InFlightCalls ModelRequests { get; } = new();

    /// <summary>Begins the stop, and returns immediately.</summary>
    public void Begin() => RunAsync().LogFailure(log, "let running work finish");

    private async Task RunAsync()
    {
        try
        {
            await ToolDraining.DrainAsync(services);
            await ModelRequests.StopAsync(ModelGracePeriod, time);
        }
        finally
        {
            lifetime.StopApplication();
        }
    }
}
