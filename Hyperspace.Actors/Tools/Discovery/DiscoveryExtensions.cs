using System.Security.Cryptography;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Prices;
using Hyperspace.Actors.Tools.Queueing;
using Hyperspace.Actors.Tools.Registry;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Multiformats;
using Microsoft.Extensions.DependencyInjection;

namespace Hyperspace.Actors.Tools.Discovery;

/// <summary>Extension methods that let a peer advertise its tools and find those of other peers.</summary>
internal static class DiscoveryExtensions
{
    /// <summary>Registers the services of discovery.</summary>
    public static IServiceCollection AddDiscovery(this IServiceCollection services) =>
        services
            .AddSingleton<SearchIndexFeed>()
            .AddSingleton(CreateStore)
            .AddSingleton<CapabilityFetcher>()
            .AddSingleton<CapabilityFollower>()
            .AddSingleton<CapabilityIntake>()
            .AddSingleton<CapabilityServer>()
            .AddSingleton<FollowerTable>()
            .AddSingleton(CreateOwnRecord)
            .AddSingleton(CreateProviderSearch)
            .AddSingleton<ToolDiscovery>()
            .AddSingleton<AgentCardResolver>()
            .AddSingleton<AbridgedTools>()
            .AddSingleton<IPublicTools, PublicTools>()
            .AddSingleton<IToolHashes, ToolHashes>()
            .AddSingleton(CreateCachedTools);

    private static CapabilityStore CreateStore(IServiceProvider services) =>
        new(services.GetRequiredService<TimeProvider>(), services.GetRequiredService<IPeerDirectory>(), services.GetRequiredService<SearchIndexFeed>().Others);

    private static OwnRecord CreateOwnRecord(IServiceProvider services)
    {
        var peer = services.GetRequiredService<PeerServices>();
        var catalog = services.GetRequiredService<ToolCatalog>();
        var records = services.GetRequiredService<PublicExchange>().Records;
        return new(peer, records, () => catalog.State, () => peer.Switch.ListenAddresses.VisibleFrom(peer.Switch.NetworkScope));
    }

    private static ProviderSearch CreateProviderSearch(IServiceProvider services)
    {
        Func<PeerId, bool> isFollowed = services.GetRequiredService<CapabilityFollower>().IsCurrent;
        return ActivatorUtilities.CreateInstance<ProviderSearch>(services, isFollowed, BitConverter.ToUInt32(RandomNumberGenerator.GetBytes(4)));
    }

    private static CachedTools CreateCachedTools(IServiceProvider services) =>
        new(
            services.GetRequiredService<PeerServices>(),
            services.GetRequiredService<ToolCatalog>(),
            services.GetRequiredService<CapabilityStore>(),
            services.GetRequiredService<IPriceQuotes>(),
            services.GetRequiredService<ToolSlots>()
        );
}
