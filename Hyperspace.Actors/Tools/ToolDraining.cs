using Akka.Hosting;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Queueing;
using Hyperspace.Actors.Tools.Sales;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Libp2p;
using Microsoft.Extensions.DependencyInjection;

namespace Hyperspace.Actors.Tools;

/// <summary>The first step of a graceful stop. It precedes the API's stop, because programs return their results through the API.</summary>
public static class ToolDraining
{
    /// <summary>Refuses new sales, and waits up to <see cref="ToolLimits.ShutdownGracePeriod"/> for the work that a started peer is serving.</summary>
    public static async Task DrainAsync(IServiceProvider services)
    {
        var seller = services.GetRequiredService<Seller>();
        services.GetRequiredService<CallQueue>().OnStopping();
        using var limit = new TimedCancellation(ToolLimits.ShutdownGracePeriod, seller.Peer.Time);

        // An accepted sale may not have reached its worker yet, so the workers stop last.
        await seller.StopAsync(ToolLimits.ShutdownGracePeriod).ConfigureAwait(false);
        if (services.GetRequiredService<IReadOnlyActorRegistry>().TryGet<ActorKeys.Workers>(out var workers))
        {
            Task drained = workers.AskAsync<WorkerDrained>(new WorkerCommands.DrainAll(), Timeout.InfiniteTimeSpan, limit.Token);
            await drained.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    /// <summary>Waits for the sold calls that are still running. Unlike tasks, they cannot resume after a restart.</summary>
    public static Task FinishCallsAsync(IServiceProvider services, TimeSpan timeout) => services.GetRequiredService<Seller>().StopCallsAsync(timeout);
}
