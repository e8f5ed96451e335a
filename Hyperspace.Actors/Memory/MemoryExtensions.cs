using Akka.Actor;
using Akka.DependencyInjection;
using Akka.Hosting;
using Hyperspace.Actors.Memory.Placement;
using Hyperspace.Actors.Memory.Records;
using Hyperspace.Actors.Memory.Search;
using Hyperspace.Actors.Memory.Shards;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Network.Reputation;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Actors.Runtime.Search;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;
using Microsoft.Extensions.DependencyInjection;

namespace Hyperspace.Actors.Memory;

/// <summary>Extension methods that add the distributed memory to a peer.</summary>
internal static class MemoryExtensions
{
    /// <summary>Registers the services that store, replicate and search notes.</summary>
    public static IServiceCollection AddMemory(this IServiceCollection services, PeerOptions options)
    {
        var hostsReplicas = options.Memory.IsReplicaPeer && options.Profile == PeerProfile.Full;
        services.AddSingleton(_ => NoteEncryption.LoadOrCreate(options.DataDirectory));
        services.AddStore(s => new NoteStore(options.DataDirectory, NoteStore.Shared.GetWriterFactory(options, s.GetLog(typeof(NoteStore)))));
        services.AddSingleton<LocalReplicas>();
        services.AddSingleton<ReplicaClient>();
        services.AddSingleton(s => ActivatorUtilities.CreateInstance<RingCache>(s, options.Memory.CheckInterval));
        services.AddSingleton(s =>
        {
            Func<string, double> getReputation = s.GetRequiredService<ITrust>().GetReputation;
            return ActivatorUtilities.CreateInstance<LocalRing>(s, getReputation, options.Memory.MaxAbsence, hostsReplicas);
        });
        services.AddSingleton(s =>
            ActivatorUtilities.CreateInstance<MemoryServices>(s, options.Memory, hostsReplicas, s.GetLog(typeof(MemoryServices))) with
            {
                Vectors = s.GetService<VectorStore>(),
                SharedList = s.GetService<ISharedListEraser>(),
            }
        );
        services.AddSingleton(s =>
            ActivatorUtilities.CreateInstance<NoteVectorExchange>(s, s.GetRequiredService<PeerIdentity>().Keys, s.GetLog(typeof(MemoryServices)))
        );
        return services.AddSingleton<MemoryRpc>();
    }

    /// <summary>Starts <see cref="ActorKeys.Memory"/>, and serves the <c>memory.*</c> RPC methods. Requires <see cref="AddMemory"/>.</summary>
    public static AkkaConfigurationBuilder WithMemory(this AkkaConfigurationBuilder builder) => builder.WithActors(Start);

    private static void Start(ActorSystem system, IActorRegistry registry, IDependencyResolver resolver)
    {
        var services = resolver.GetRequiredService<MemoryServices>();
        if (services.Vectors is { } vectors)
        {
            var supplies = resolver.GetRequiredService<NoteVectorExchange>().Attach(vectors);
            system.CloseAfterTermination(supplies.Dispose);
        }

        var replicaHost = system.StartChild(Component.Memory, ActorProps.Create(() => new ReplicaHostActor(services)), "replicas");
        registry.Register<ActorKeys.MemoryHolder>(replicaHost);
        var notes = ActorProps.Create(() => new MemoryActor(services, replicaHost));
        var supervisor = Supervision.RestartAfterStop(system, notes, "notes", MemoryActor.WriteFailedRefusal);
        registry.Register<ActorKeys.Memory>(system.StartChild(Component.Memory, supervisor, "memory"));
        resolver.GetRequiredService<MemoryRpc>().Register(replicaHost);
        if (services.HostsReplicas)
        {
            services.Network.Handle(LocalRing.StorageProtocol, (_, _) => Task.CompletedTask, maxInboundPerPeer: 1);
        }
    }
}
