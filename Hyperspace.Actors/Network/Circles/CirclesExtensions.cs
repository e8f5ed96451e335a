using Akka.Actor;
using Akka.Hosting;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Network.Circles.Membership;
using Hyperspace.Actors.Network.Circles.Sync;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Runtime.Cluster.Sharding;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Actors.Runtime.Persistence.Journal;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Wire;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Actors.Network.Circles;

/// <summary>Extension methods that add circles and trust settings to a peer.</summary>
public static class CirclesExtensions
{
    /// <summary>Registers <see cref="IPeerDirectory"/>. Every process of a peer needs this service.</summary>
    public static IServiceCollection AddPeerDirectory(this IServiceCollection services) =>
        services
            .AddSingleton(s => new PeerDirectory(s.GetRequiredService<PeerIdentity>().PeerId.ToString(), s.GetRequiredService<PeerOptions>().DisplayName))
            .AddSingleton<IPeerDirectory>(s => s.GetRequiredService<PeerDirectory>());

    /// <summary>Registers <see cref="IPeerDirectory"/> and the leader's other circle services.</summary>
    public static IServiceCollection AddCircles(this IServiceCollection services) =>
        services
            .AddPeerDirectory()
            .AddSingleton(s => ActivatorUtilities.CreateInstance<CurrentCircles>(s, s.GetRequiredService<PeerIdentity>().PeerId.ToString()))
            .AddSingleton(s => new MemberProbe(s.GetRequiredService<CircleServices>()))
            .AddSingleton<MembershipRpc>()
            .AddSingleton<JoinRpc>()
            .AddSingleton<SyncTimes>()
            .AddSingleton<SyncHealth>()
            .AddSingleton<CircleHealth>()
            .AddSingleton<CircleRpc>()
            .AddSingleton<CircleRecords>()
            .AddSingleton<CirclePusher>()
            .AddSingleton<CirclePuller>()
            .AddSingleton(s => new RepositoryLists(
                s.GetRequiredService<PeerIdentity>().PeerId.ToString(),
                s.GetRequiredService<RecordExchange>(),
                s.GetRequiredService<PeerDirectory>(),
                s.GetRequiredService<ILogger<RepositoryLists>>()
            ))
            .AddSingleton(s => ActivatorUtilities.CreateInstance<CircleServices>(s, Random.Shared));

    /// <summary>
    /// Registers the circles actor under <see cref="ActorKeys.Circles"/>, and waits until it has recovered. Call this method before registering the features
    /// that read <see cref="IPeerDirectory"/>. Requires <see cref="AddCircles"/>.
    /// </summary>
    public static AkkaConfigurationBuilder WithCircles(this AkkaConfigurationBuilder builder) =>
        builder
            .WithJournalFormat("hyperspace-circles", SerializerIds.Circles, CirclesJournal.Format)
            .WithActors(
                async (system, registry, resolver) =>
                {
                    var services = resolver.GetService<CircleServices>();
                    var directory = resolver.GetService<PeerDirectory>();
                    directory.Changed += PeerCluster.For(system)?.Circles.Publish(system, () => directory.Copy.ToEntries());

                    var props = Supervision.RestartAfterStop(system, ActorProps.Create(() => new CirclesActor(services)), "log", CirclesActor.JournalFailed);
                    registry.Register<ActorKeys.Circles>(system.StartChild(Component.Circles, props, "circles"));
                    await Supervision
                        .WaitForRecoveryAsync<ActorKeys.Circles>(system, registry, new CircleCommands.List(), "every peer is a stranger")
                        .ConfigureAwait(false);

                    services.Exchange.Subscribe([EnvelopeTypes.MemberProfile], (changes, _) => UpdateProfiles(services.Circles, changes.Added));
                    services.Exchange.Subscribe([EnvelopeTypes.Ruling], (_, ct) => Task.Run(() => services.Circles.UpdateTakedowns(services.Store), ct));
                    await resolver.GetService<RepositoryLists>().StartAsync().ConfigureAwait(false);
                    services.Exchange.SendToCircle = services.Pusher.Send;
                    services.Usage.Start();
                    services.Membership.Serve();
                    services.Joins.Serve();
                    services.Records.Serve();
                    // The actor reads the store when it starts, so immediate restarts would spin while the disk is full.
                    var sync = ActorProps.Create(() => new CircleSyncActor(services));
                    system.StartChild(Component.Circles, Supervision.RestartAfterStop(system, sync, "sync", replyWhileStopped: null), "circle-sync");
                    CoordinatedShutdown
                        .Get(system)
                        .AddTask(CoordinatedShutdown.PhaseBeforeServiceUnbind, "stop-circle-feeds", async () =>
                        {
                            await services.Usage.PublishAsync().ConfigureAwait(false);
                            services.Exchange.Dispose();
                            return Akka.Done.Instance;
                        });
                }
            );

    /// <summary>Keeps a follower's <see cref="IPeerDirectory"/> up to date with the leader's. Requires <see cref="AddPeerDirectory"/>.</summary>
    internal static AkkaConfigurationBuilder WithDirectoryCopy(this AkkaConfigurationBuilder builder) =>
        builder.WithActors(
            (system, _, resolver) =>
                PeerCluster.For(system)!.Circles.Subscribe(system, values => resolver.GetService<PeerDirectory>().Update(DirectoryCopy.From(values)))
        );

    private static Task UpdateProfiles(CurrentCircles circles, IReadOnlyList<SignedEnvelope> records)
    {
        foreach (var record in records.Where(record => record.Slot == MemberProfiles.Slot && !record.Audience.IsPrivate))
        {
            circles.Update(record.Audience.CircleId!, record.Author.ToString(), MemberProfiles.Clean(record.TryParse(MemberProfile.Parser)));
        }

        return Task.CompletedTask;
    }
}
