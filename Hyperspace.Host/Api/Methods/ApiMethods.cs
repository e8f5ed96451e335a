using System.Text.Json;
using Hyperspace.Actors.Inference.Providers;
using Hyperspace.Actors.Learning.Agents;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Libp2p;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Dto = Hyperspace.Client.Api;

namespace Hyperspace.Host.Api.Methods;

/// <summary>A class that implements a group of related API methods.</summary>
internal interface IApiMethods
{
    /// <summary>Returns the group's methods.</summary>
    IEnumerable<ApiMethod> All();
}

/// <summary>Collects all methods of the local API. One of them is <c>rpc.discover</c>, which lists the available methods.</summary>
internal static class ApiMethods
{
    // These lists mix the activity of all circles.
    private static readonly string[] PeerWide = ["shared.list", "node.watch", "tool.calls", "ledger.lines", "ledger.statement", "ledger.income"];

    /// <summary>Registers the classes that implement the methods.</summary>
    public static IServiceCollection AddApiMethods(this IServiceCollection services) =>
        services
            .AddSingleton<TenantAccess>()
            .AddSingleton<TaskResumer>()
            .AddSingleton(s => ActivatorUtilities.CreateInstance<AgentBackend>(s, () => s.GetRequiredService<AgentService>()))
            .AddSingleton(s => ActivatorUtilities.CreateInstance<EveryRunMethods>(s, () => s.GetRequiredService<AgentAudiences>().GetWarnings()))
            .AddMethods<NodeMethods>()
            .AddMethods<ActivityMethods>()
            .AddMethods<CircleMethods>()
            .AddMethods<SharedMethods>()
            .AddMethods<TokenMethods>()
            .AddMethods<RepositoryMethods>()
            .AddMethods<StateMethods>()
            .AddMethods<ToolMethods>()
            .AddMethods<ModelMethods>()
            .AddMethods<A2aMethods>()
            .AddMethods<MicropaymentsMethods>()
            .AddMethods<WalletMethods>()
            .AddMethods<WalletTransferMethods>()
            .AddMethods<FetchMethods>()
            .AddMethods<ReviewMethods>()
            .AddMethods<ReviewQueueMethods>()
            .AddMethods<ReviewedLessonMethods>()
            .AddMethods<LearningMethods>()
            .AddMethods<LessonResults>()
            .AddMethods<LessonMethods>()
            .AddMethods<TaskTypeMethods>()
            .AddMethods<LessonPollMethod>()
            .AddMethods<RecallMethods>()
            .AddMethods<EveryRunMethods>()
            .AddMethods<ReflectionMethods>()
            .AddMethods<RunMethods>()
            .AddMethods<PlaybookMethods>()
            .AddMethods<AgentToolsMethod>()
            .AddMethods<SkillMethods>()
            .AddMethods<MatrixMethods>()
            .AddMethods<ReputationMethods>()
            .AddMethods<MemoryMethods>()
            .AddMethods<TaskMethods>()
            .AddMethods<AbortMethod>()
            .AddMethods<WorkerMethods>()
            .AddMethods<ModelWorkerMethods>()
            .AddMethods<LedgerMethods>()
            .AddMethods<GossipMethods>();

    /// <summary>Returns the registered methods, with the checks that apply to several of them.</summary>
    public static IReadOnlyList<ApiMethod> All(IServiceProvider services)
    {
        var actors = services.GetRequiredService<PeerActors>();
        List<ApiMethod> methods = [.. services.GetServices<IApiMethods>().SelectMany(group => group.All())];
        methods = methods.ConvertAll(method =>
            PeerWide.Contains(method.Name) ? method.After(services.GetRequiredService<IPeerDirectory>().RequireAllCircles) : method
        );
        methods = methods.ConvertAll(method => method.WatchedBy(actors.Outside));
        var responses = services.GetRequiredService<ProviderIdStore>();
        methods = methods.ConvertAll(method =>
            method.Name is "learning.feedback" or "runs.list" or "runs.erase"
                ? method.ConfinedBy((request, _) => Task.FromResult(RunMethods.ResolveResponse(request, id => responses.FindRun(id, actors.Scope))))
                : method
        );
        var tenants = services.GetRequiredService<TenantAccess>();
        methods = methods.ConvertAll(method => method.Declaration.Allow.HasFlag(Dto.Allow.Agent) ? method.ConfinedBy(tenants.ConfineAsync) : method);
        var description = new Lazy<JsonElement>(() => JsonSerializer.SerializeToElement(OpenRpc.Describe(methods)));
        methods.Add(ApiMethod.Create((Dto.RpcDiscover _, CancellationToken _) => Task.FromResult(description.Value)));
        return methods;
    }

    private static IServiceCollection AddMethods<T>(this IServiceCollection services)
        where T : class, IApiMethods
    {
        services.TryAddSingleton<T>();
        return services.AddSingleton<IApiMethods>(s => s.GetRequiredService<T>());
    }
}
