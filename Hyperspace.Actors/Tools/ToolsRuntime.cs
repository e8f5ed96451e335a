using Akka.Actor;
using Hyperspace.Actors.Tools.Discovery;
using Hyperspace.Actors.Tools.Invocation;
using Hyperspace.Actors.Tools.Sales;

namespace Hyperspace.Actors.Tools;

/// <summary>The running components that models share with tools: the registry, discovery, payments and call reports.</summary>
internal sealed record ToolComponents(
    ActorSystem System,
    InvocationServices Services,
    Seller Seller,
    ToolDiscovery Discovery,
    CapabilityFetcher Fetcher,
    CapabilityFollower Follower
);

/// <summary>Provides the <see cref="ToolComponents"/> to services that are created before the actor system has started.</summary>
internal sealed class ToolsRuntime
{
    private readonly TaskCompletionSource<ToolComponents> _started = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>The components.</summary>
    /// <exception cref="InvalidOperationException">The tools have not started yet.</exception>
    public ToolComponents Components => _started.Task.IsCompleted ? _started.Task.Result : throw new InvalidOperationException("The tools have not started.");

    /// <summary>Waits until the tools have started and the registry is loaded.</summary>
    public async Task<ToolComponents> WaitAsync(CancellationToken cancellationToken)
    {
        var components = await _started.Task.WaitAsync(cancellationToken).ConfigureAwait(false);
        await components.Services.Catalog.Loaded.WaitAsync(cancellationToken).ConfigureAwait(false);
        return components;
    }

    public void Set(ToolComponents components) => _started.SetResult(components);
}
