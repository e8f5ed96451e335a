using System.Collections.Concurrent;
using Hyperspace.Actors.Inference.Providers;
using Hyperspace.Actors.Learning.Recording;
using Hyperspace.Host.Endpoints.Inference.Common;
using Hyperspace.Host.Endpoints.Inference.Translation;

namespace Hyperspace.Host.Endpoints.Inference;

/// <summary>The end users' text that the gateway holds in memory, which an erasure must reach. This type is thread-safe.</summary>
internal sealed class GatewayMemory(AttachedAgents agents, ProviderIdStore ids) : IErasureParticipant
{
    public ResponseStore Responses { get; } = new();

    /// <summary>The state that providers need back, for <see cref="StateRelay"/>.</summary>
    public ResponseStore States { get; } = new(ModelApiLimits.MaxStoredStates);

    public ConcurrentDictionary<RequestOrigin, bool> InFlight { get; } = new();

    public Task PrepareErasureAsync(ErasureTarget target)
    {
        Responses.Erase(target, InFlight.Select(request => request.Key));
        States.Erase(target, InFlight.Select(request => request.Key));
        return Task.WhenAll(agents.PrepareErasureAsync(target), ids.EraseAsync(target.UserHash, target.RunId, target.Covers));
    }
}
