using System.Net.Security;
using Akka.Actor;
using Akka.Cluster;
using Akka.Cluster.Hosting;
using Akka.Cluster.Sharding;
using Akka.Cluster.Tools.Singleton;
using Akka.DistributedData;
using Akka.Event;
using Akka.Hosting;
using Hyperspace.Actors.Runtime.Cluster.Forwarding;
using Hyperspace.Actors.Runtime.Cluster.Membership;
using Hyperspace.Actors.Runtime.Cluster.Sharding;
using Hyperspace.Actors.Runtime.Cluster.Transport;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Runtime.Cluster;

/// <summary>Extension methods that make a process the leader or a follower of a cluster.</summary>
internal static class ClusterExtensions
{
    private static readonly TimeSpan JoinTimeout = TimeSpan.FromSeconds(20);
    private static readonly TimeSpan ShutdownTimeout = TimeSpan.FromSeconds(3);

    /// <summary>
    /// Configures clustering and listens for the peer's other processes over mutual TLS. In the leader process, this method creates the cluster, and host
    /// startup waits until the cluster is up. Any other process joins by calling <see cref="JoinLeaderAsync"/>.
    /// </summary>
    public static AkkaConfigurationBuilder WithCluster(this AkkaConfigurationBuilder builder, ClusterEndpoint endpoint, PeerOptions options)
    {
        Directory.CreateDirectory(options.DataDirectory);
        var cluster = new PeerCluster(options.Leader is { } address ? Address.Parse(address) : null, RealTime.Clock);
        var leaderStatus = cluster.IsLeader ? options.Database?.Status : null;
        var transport = new ClusterTransportSetup(endpoint, ClusterCertificate.LoadOrCreate(options.DataDirectory, RealTime.Clock), (caller, closing) =>
        {
            var api = caller.NegotiatedApplicationProtocol switch
            {
                var protocol when protocol == ClusterConnection.PayProtocol => leaderStatus?.Pay,
                var protocol when protocol == ClusterConnection.AgentProtocol => leaderStatus?.Agents,
                _ => leaderStatus?.Api,
            };
            return cluster.Forwarded.ServeAsync(caller, ended => ForwardedConnection.ServeAsync(caller, api, ended), closing);
        });
        builder
            .AddSetup(cluster)
            .AddHocon(GetSettings(), HoconAddMode.Prepend)
            .AddHocon(ClusterSharding.DefaultConfig(), HoconAddMode.Append)
            .AddHocon(ClusterSingleton.DefaultConfig(), HoconAddMode.Append)
            .AddHocon(DistributedData.DefaultConfig(), HoconAddMode.Append)
            .AddSetup(transport)
            .WithClustering(new ClusterOptions { LogInfo = false, Roles = [options.Database?.Status.Name ?? "process"] })
            .WithActors((system, registry) => Start(system, registry, cluster))
            .WithActors(
                (system, _) =>
                {
                    leaderStatus?.Address = $"{endpoint.Host}:{Akka.Cluster.Cluster.Get(system).SelfAddress.Port}";
                }
            );
        return cluster.IsLeader ? builder.AddStartup((system, _) => WaitUntilUpAsync(system)) : builder;
    }

    /// <summary>
    /// Joins this process to the leader's cluster. The process must already be started. Before joining, looks up the leader's actors that are registered under
    /// <paramref name="keys"/>, and adds them to the local actor registry. Shards are assigned to the process as soon as it joins.
    /// </summary>
    /// <exception cref="OperationCanceledException">The actor system terminated before it joined.</exception>
    public static async Task JoinLeaderAsync(this ActorSystem system, IActorRegistry registry, params Type[] keys)
    {
        // Pending operations do not complete when their actor system terminates, so also wait for termination.
        var joining = JoinAsync(system, registry, keys);
        if (await Task.WhenAny(joining, system.WhenTerminated).ConfigureAwait(false) != joining)
        {
            throw new OperationCanceledException("The cluster shut down before this process could join it.");
        }

        await joining.ConfigureAwait(false);
    }

    /// <summary>Opens a follower's connection to one of the leader's HTTP servers, through the cluster port.</summary>
    public static async ValueTask<Stream> ConnectToLeaderAsync(this ActorSystem follower, SslApplicationProtocol protocol, CancellationToken cancellationToken)
    {
        var leader = PeerCluster.For(follower)!.LeaderAddress!;
        var certificate = follower.Settings.Setup.Get<ClusterTransportSetup>().Value.Certificate;
        var name = Akka.Cluster.Cluster.Get(follower).SelfRoles.Single();
        return await ForwardedConnection.OpenAsync($"{leader.Host}:{leader.Port}", certificate, protocol, name, cancellationToken).ConfigureAwait(false);
    }

    private static async Task JoinAsync(ActorSystem system, IActorRegistry registry, Type[] keys)
    {
        await Task.Run(KnownTypesHyperionSerializer.WarmUp).ConfigureAwait(false);
        var cluster = PeerCluster.For(system)!;
        var path = cluster.LeaderAddress!.GetChildPath(Component.Cluster, LeaderActor.Name);
        cluster.Leader = await system.ActorSelection(path).ResolveOne(JoinTimeout).ConfigureAwait(false);
        foreach (var key in keys)
        {
            var found = await cluster.Leader.AskAsync<ActorIdentity>(new LeaderCommands.FindActor(key.Name), JoinTimeout).ConfigureAwait(false);
            registry.TryRegister(key, found.Subject ?? throw new InvalidOperationException($"The leader has no actor registered under the key {key.Name}."));
        }

        Akka.Cluster.Cluster.Get(system).Join(cluster.LeaderAddress);
        await WaitUntilUpAsync(system).ConfigureAwait(false);
    }

    private static void Start(ActorSystem system, IActorRegistry registry, PeerCluster cluster)
    {
        var akka = Akka.Cluster.Cluster.Get(system);
        var shutdown = CoordinatedShutdown.Get(system);
        var membership = system.StartChild(Component.Cluster, ActorProps.Create(() => new ClusterMembershipActor(cluster)), ClusterMembershipActor.Name);
        cluster.Inbound.Log = Logging.GetLogger(system, typeof(InboundCalls));
        cluster.Outbound.Start(system, cluster.Inbound);
        cluster.Sales.Start(props => system.StartChild(Component.Cluster, props, "shared-sales"));
        if (!cluster.IsLeader)
        {
            cluster.Reporter = system.StartChild(Component.Cluster, ActorProps.Create(() => new ReporterActor(cluster)), "reporter");

            // Drain calls before this follower's shards are handed off.
            shutdown.AddTask(CoordinatedShutdown.PhaseServiceRequestsDone, "end-calls", async () =>
            {
                await cluster.Inbound.StopAsync(shouldDrain: !akka.IsTerminated && akka.SelfMember.Status != MemberStatus.Down).ConfigureAwait(false);
                cluster.Reporter.Tell(new ReporterActor.Flush());
                return Akka.Done.Instance;
            });
            return;
        }

        cluster.Leader = system.StartChild(Component.Cluster, ActorProps.Create(() => new LeaderActor(cluster, registry)), LeaderActor.Name);
        akka.Join(akka.SelfAddress);

        // No process remains to receive the shards, so skip Akka's graceful leave, which would add a second of downtime.
        shutdown.AddTask(CoordinatedShutdown.PhaseBeforeClusterShutdown, "end-cluster", async () =>
        {
            var removed = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
            akka.RegisterOnMemberRemoved(() => removed.TrySetResult());
            await Task.WhenAll(
                    membership.AskAsync<object>(new ClusterMembershipActor.Shutdown(), ShutdownTimeout),
                    removed.Task.WaitAsync(ShutdownTimeout, RealTime.Clock)
                )
                .ConfigureAwait(false);
            return Akka.Done.Instance;
        });
    }

    private static Task WaitUntilUpAsync(ActorSystem system)
    {
        var up = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        Akka.Cluster.Cluster.Get(system).RegisterOnMemberUp(() => up.TrySetResult());
        return up.Task.WaitAsync(JoinTimeout, RealTime.Clock);
    }

    // The cluster is small and is founded during downtime, so the delays that help a large cluster converge are shortened. The shard coordinators run on the
    // leader and never move, so their state uses Akka's smallest quorum. Each shard allocation still waits for a simple majority of the processes.
    private static string GetSettings() =>
        $$"""
            akka {
              remote {
                use-dispatcher = "akka.actor.default-dispatcher"
                log-remote-lifecycle-events = off
                retry-gate-closed-for = 500ms
                flush-wait-on-shutdown = 100ms
                enabled-transports = ["akka.remote.hyperspace"]
                hyperspace {
                  transport-class = "{{typeof(ClusterTransport).FullName}}, {{typeof(ClusterTransport).Assembly.GetName().Name}}"
                  applied-adapters = []
                }
              }
              cluster {
                downing-provider-class = ""
                down-removal-margin = off
                allow-weakly-up-members = off
                failure-detector {
                  implementation-class = "{{typeof(ConnectionFailureDetector).FullName}}, {{typeof(ConnectionFailureDetector).Assembly.GetName().Name}}"
                  heartbeat-interval = 1s
                  acceptable-heartbeat-pause = {{(int)ClusterLimits.HeartbeatTimeout.TotalMilliseconds - 1000}}ms
                }
                unreachable-nodes-reaper-interval = 100ms
                periodic-tasks-initial-delay = 10ms
                gossip-interval = 250ms
                leader-actions-interval = 25ms
                retry-unsuccessful-join-after = 1s
                distributed-data {
                  durable.keys = []
                  gossip-interval = 500ms
                  notify-subscribers-interval = 50ms
                }
                sharding {
                  state-store-mode = ddata
                  remember-entities = off
                  passivate-idle-entity-after = off
                  retry-interval = 100ms
                  rebalance-interval = 1s
                  coordinator-failure-backoff = 500ms
                  waiting-for-state-timeout = 500ms
                  coordinator-state { write-majority-plus = 0, read-majority-plus = 0 }
                  updating-state-timeout = 500ms
                  # Only the leader reads this state, so followers need no frequent gossip.
                  distributed-data { durable.keys = [], majority-min-cap = 0, gossip-interval = 60s, notify-subscribers-interval = 60s }
                }
              }
            }
            """;
}
