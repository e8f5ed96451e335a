using Akka.Actor;
using Akka.Hosting;
using Hyperspace.Actors.Guard.Sharing;
using Hyperspace.Actors.Guard.Tokens;
using Hyperspace.Actors.Inference;
using Hyperspace.Actors.Matrix;
using Hyperspace.Actors.Memory;
using Hyperspace.Actors.Memory.Placement;
using Hyperspace.Actors.Micropayments;
using Hyperspace.Actors.Micropayments.Chain;
using Hyperspace.Actors.Micropayments.Charge;
using Hyperspace.Actors.Micropayments.Fetch;
using Hyperspace.Actors.Micropayments.Ledger;
using Hyperspace.Actors.Micropayments.Quotas;
using Hyperspace.Actors.Micropayments.Wallet;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Network.Circles;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Network.Reputation;
using Hyperspace.Actors.Network.Transport;
using Hyperspace.Actors.Recursive;
using Hyperspace.Actors.Recursive.Routing;
using Hyperspace.Actors.Runtime.Cluster.Sharding;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Files;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Actors.Runtime.Persistence;
using Hyperspace.Actors.Runtime.Retention;
using Hyperspace.Actors.Runtime.Search;
using Hyperspace.Actors.State;
using Hyperspace.Actors.Tools;
using Hyperspace.Actors.Tools.Discovery;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Inference;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.PubSub;
using Hyperspace.Libp2p.Rpc;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Actors;

/// <summary>Extension methods that register all components of a peer in dependency order.</summary>
public static class PeerExtensions
{
    /// <summary>
    /// Adds a complete peer to a host: its identity, network stack, actor system and all features. The host must already have logging configured.
    /// </summary>
    /// <param name="services">The host's services.</param>
    /// <param name="options">The peer's options.</param>
    /// <param name="module">The primitives of Hyperspace.Actors.Learning.</param>
    /// <param name="getStores">A function that returns the stores of all components, or null to measure and delete nothing.</param>
    public static IServiceCollection AddHyperspacePeer(
        this IServiceCollection services,
        PeerOptions options,
        PeerModule module,
        Func<StoreManifest>? getStores = null
    )
    {
        services.AddPeerProcess(options);
        getStores ??= () => new StoreManifest();
        services.AddSingleton<FileStore>();
        services.AddSingleton(s => new PeerStorage(options, getStores)
        {
            Files = s.GetRequiredService<FileStore>(),
            GetExpiringStores = s.GetServices<IExpiringStore>,
        });
        services.AddSingleton(s => new HybridClock(s.GetRequiredService<TimeProvider>(), new HybridTime(options.Database?.SignedUntilMs ?? 0, 0)));
        services.AddTools(options);
        services.AddInference();
        services.AddTasks(options);
        services.AddSingleton<Guard.IWorkEraser, WorkEraser>();
        if (options.Learning.Embedder is { } model)
        {
            services.AddSingleton(s =>
            {
                var time = s.GetRequiredService<TimeProvider>();
                var embedder = new TextEmbedder(model, time, s.GetRequiredService<IInference>);
                return new VectorStore(embedder, options, time, s.GetRequiredService<ILogger<VectorStore>>())
                {
                    Redact = query => model is OnnxModel ? query : Guard.Redactor.Apply(query, Audience.Public),
                };
            });
        }

        services.AddSingleton<ScopedTokens>();
        services.AddSingleton(s => Micropayments.Channels.Escrows.Create(s));
        services.AddRecords();
        services.AddCircles();
        services.AddMatrix();
        services.AddMemory(options);
        RecordKind[] kinds = [ProviderIndex.Kind, MatrixRecords.Kind, Ratings.Kind, SettlementRecords.Kind, RingRecords.Kind, .. module.RecordKinds];
        services.AddNetwork(time =>
        {
            var gossiped = kinds.Where(kind => kind.TopicPrefix is not null);
            var validators = gossiped.ToDictionary(kind => kind.TopicPrefix!, kind => (TopicValidator)(message => kind.Validate(message, time.GetUtcNow())));
            validators[Topics.TasksPrefix] = TaskOffers.Topic.CreateValidator(time);
            return validators;
        });
        services.AddSharedLog();
        module.AddServices(services);
        return services
            .AddAkka(EngineExtensions.GetSystemName(options), (builder, provider) =>
            {
                builder
                    .WithHyperspaceEngine(
                        options,
                        provider.GetRequiredService<PeerIdentity>().Keys,
                        provider.GetRequiredService<ILoggerFactory>(),
                        provider.GetRequiredService<TimeProvider>()
                    )
                    .WithActors((system, _) => StoreCheck.AddAll(system, getStores(), options))
                    .WithTransport()
                    .WithCircles()
                    .WithSessions()
                    .WithChains()
                    .WithMicropayments()
                    .WithChannelsOnChain(options)
                    .WithTokenTransfers()
                    .WithCharges(options)
                    .WithFetch()
                    .WithScopedTokens(payee => !provider.GetRequiredService<IPeerDirectory>().IsTrusted(payee), options.DailyLimitMicro)
                    .WithLedger()
                    .WithReputation()
                    .WithActors((system, _) => StartSearch(system, provider))
                    .WithMatrix()
                    .WithTools()
                    .WithInference()
                    .WithTasks();
                module.AddActors(builder);
                builder.WithMemory().WithRetention().WithBootstrap().WithPublicExchange();
            })
            .AddPublicExchange(kinds);
    }

    /// <summary>Registers the services that a leader and a follower both have.</summary>
    internal static void AddPeerProcess(this IServiceCollection services, PeerOptions options)
    {
        services.TryAddSingleton<TimeProvider>(new SteadyClock(RealTime.Clock));
        services.AddSingleton(options);
        services.AddSingleton(Random.Shared);
        services.AddSingleton(s => IdentityStore.LoadForPeer(options, s.GetRequiredService<TimeProvider>()));
        services.AddSingleton<DailyQuotas>().AddChains().AddSingleton(PaymentRoutes.Create).AddAlias<IFacilitatorObserver, PaymentRoutes>().AddTrust();
        if (options.Cluster is not null)
        {
            services.AddSingleton(s => PeerCluster.For(s.GetRequiredService<ActorSystem>())!);
        }
    }

    private static void StartSearch(ActorSystem system, IServiceProvider services)
    {
        if (services.GetService<VectorStore>() is not { } vectors)
        {
            VectorStore.Delete(services.GetRequiredService<PeerOptions>(), services.GetRequiredService<ILogger<VectorStore>>());
            return;
        }

        vectors.BeginWork = BackgroundWork.For(system, typeof(VectorStore), services.GetRequiredService<TimeProvider>());
    }
}
