using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Tools;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Host.Common;

/// <summary>Stops the peer after the work that it serves has finished.</summary>
internal sealed class GracefulStop(IServiceProvider services, IHostApplicationLifetime lifetime, ILogger<GracefulStop> log)
{
    /// <summary>Begins the stop, and returns immediately.</summary>
    public void Begin() => RunAsync().LogFailure(log, "let running work finish");

    private async Task RunAsync()
    {
        try
        {
            await ToolDraining.DrainAsync(services);
        }
        finally
        {
            lifetime.StopApplication();
        }
    }
}
