using System.Security.Cryptography;
using System.Text;
using Akka.Actor;
using Akka.Hosting;
using Hyperspace.Actors.Micropayments;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Micropayments.Quotas;
using Hyperspace.Actors.Network.Circles;
using Hyperspace.Actors.Network.Reputation;
using Hyperspace.Actors.Network.Transport;
using Hyperspace.Actors.Runtime.Cluster;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Actors.State;
using Hyperspace.Actors.Tools;
using Hyperspace.Actors.Tools.Followers;
using Hyperspace.Contracts;
using Hyperspace.Libp2p;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Actors;

/// <summary>
/// Extension methods that host a follower. A peer can run as several processes, one of which is the leader. A follower is one of the other
/// processes, and handles a share of the peer's sessions, channels and inbound calls.
/// </summary>
public static class ClusterFollowerExtensions
{
    /// <summary>
    /// A digest that identifies this build. All processes in a cluster must have the same digest, because different builds cannot read each other's cluster
    /// messages.
    /// </summary>
    public static string BuildDigest { get; } = Digest($"{typeof(PeerOptions).Module.ModuleVersionId} {typeof(Refusal).Module.ModuleVersionId}");

    /// <summary>
    /// Adds a follower to a host. The host must already have logging configured. <paramref name="options"/> must specify the follower's address, the
    /// leader's address, the database and the leader's election term. The follower's actor system terminates when the follower leaves the cluster.
    /// </summary>
    public static IServiceCollection AddHyperspaceFollower(this IServiceCollection services, PeerOptions options)
    {
        services.AddPeerProcess(options);

        // A follower signs only receipts and refunds, which never supersede each other. Only the leader signs records that supersede earlier ones.
        services.AddSingleton(s => new HybridClock(s.GetRequiredService<TimeProvider>()));
        services.AddSingleton(s =>
            Escrows.Create(s, (peer, method, payload, deadline) =>
                LeaderRpcProxy.CreateClient(s.GetRequiredService<ActorSystem>())(peer, method, payload, deadline)
            )
        );
        services.AddPeerDirectory();
        services.AddSeller().AddFollowerTools();
        return services.AddAkka(EngineExtensions.GetSystemName(options), (builder, provider) =>
            builder
                .WithHyperspaceEngine(
                    options,
                    provider.GetRequiredService<PeerIdentity>().Keys,
                    provider.GetRequiredService<ILoggerFactory>(),
                    provider.GetRequiredService<TimeProvider>()
                )
                .WithSessions()
                .WithQuotaLeases()
                .WithChannels(new PayerTimeouts(), (system, _) => LeaderRpcProxy.CreateClient(system))
                .WithDirectoryCopy()
                .WithTrustCopy()
                .WithFollowerTools()
        );
    }

    /// <summary>Joins this process to the leader's cluster. Call this after the host has started.</summary>
    /// <exception cref="TimeoutException">The leader did not accept the follower in time.</exception>
    /// <exception cref="ActorNotFoundException">The leader is unreachable.</exception>
    /// <exception cref="OperationCanceledException">The follower terminated before it joined.</exception>
    public static Task JoinLeaderAsync(this IServiceProvider follower) =>
        follower
            .GetRequiredService<ActorSystem>()
            .JoinLeaderAsync(
                follower.GetRequiredService<ActorRegistry>(),
                typeof(ActorKeys.Gossip),
                typeof(ActorKeys.Channels),
                typeof(ActorKeys.Quotas),
                typeof(ActorKeys.Tokens),
                typeof(ActorKeys.Chain),
                typeof(ActorKeys.TokenTransfers),
                typeof(ActorKeys.Fetches),
                typeof(ActorKeys.Tasks)
            );

    private static string Digest(string text) => Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(text)).AsSpan(0, 8));
}
