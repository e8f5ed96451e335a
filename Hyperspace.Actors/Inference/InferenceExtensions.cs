using Akka.Actor;
using Akka.Hosting;
using Hyperspace.Actors.Inference.Buying;
using Hyperspace.Actors.Inference.Hosting;
using Hyperspace.Actors.Inference.Providers;
using Hyperspace.Actors.Inference.Sales;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Tools.Queueing;
using Hyperspace.Actors.Tools.Shop;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Inference;
using Hyperspace.Libp2p.Rpc;
using Microsoft.Extensions.DependencyInjection;

namespace Hyperspace.Actors.Inference;

/// <summary>Extension methods that let a peer sell and buy model requests.</summary>
internal static class InferenceExtensions
{
    /// <summary>Adds <see cref="IInference"/> and <see cref="IModelHost"/>. They are created on first use.</summary>
    public static IServiceCollection AddInference(this IServiceCollection services) =>
        services
            .AddSingleton<ModelHost>()
            .AddAlias<IModelHost, ModelHost>()
            .AddAlias<IModelSlots, ModelHost>()
            .AddSingleton<ModelRpc>()
            .AddSingleton<ModelDirectory>()
            .AddSingleton<SpendingLines>()
            .AddSingleton<ChargeServices>()
            .AddSingleton<InferenceService>()
            .AddAlias<IInference, InferenceService>()
            .AddSingleton(s => new ModelSales(
                s.GetRequiredService<HttpShop>(),
                s.GetRequiredService<IModelHost>(),
                s.GetRequiredService<TimeProvider>(),
                s.GetService<IHttpTrafficLog>()
            ))
            .AddSingleton(s => new ModelProviders(
                s.GetRequiredService<ChargeServices>(),
                s.GetRequiredService<ModelDirectory>(),
                s.GetRequiredService<ModelHost>(),
                s.GetRequiredService<InferenceService>()
            ))
            .AddSingleton(s => new ChosenModels(s.GetRequiredService<ChargeServices>(), s.GetRequiredService<InferenceService>()))
            .AddSingleton(s => new ProviderIdStore(s.GetRequiredService<PeerOptions>(), s.GetRequiredService<TimeProvider>(), () =>
                s.GetRequiredService<ActorSystem>().Log
            ));

    /// <summary>Registers the actor <see cref="ActorKeys.Models"/>, and serves the RPC method <c>model.request</c>. Register the tools first.</summary>
    public static AkkaConfigurationBuilder WithInference(this AkkaConfigurationBuilder builder) =>
        builder.WithActors(
            (system, registry, resolver) =>
            {
                var tools = registry.Get<ActorKeys.Tools>();
                var time = resolver.GetRequiredService<TimeProvider>();
                registry.Register<ActorKeys.Models>(system.StartChild(Component.Models, ActorProps.Create(() => new ModelsActor(tools, time)), "models"));
                var handler = new Lazy<ModelRpc>(resolver.GetRequiredService<ModelRpc>);
                resolver
                    .GetRequiredService<IRpc>()
                    .Handle(RpcMethods.ModelRequest, (call, cancellationToken) => handler.Value.ServeAsync(call, cancellationToken));
            }
        );
}
