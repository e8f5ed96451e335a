using System.Text.Json;
using Akka.Actor;
using Hyperspace.Actors.Guard.Sharing;
using Hyperspace.Actors.Learning.Followers;
using Hyperspace.Actors.Matrix.Remote;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Files;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Actors.Runtime.Search;
using Hyperspace.Actors.Tools.Discovery;
using Hyperspace.Actors.Tools.Inference.Providers;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Libp2p;
using Microsoft.Extensions.DependencyInjection;
using Dto = Hyperspace.Client.Api;

namespace Hyperspace.Host.Api.Methods;

/// <summary>Collects all methods of the local API. One of them is <c>rpc.discover</c>, which lists the available methods.</summary>
internal static class ApiMethods
{
    // These lists mix the activity of all circles.
    private static readonly string[] PeerWide = ["shared.list", "node.watch", "tool.calls", "ledger.lines", "ledger.statement", "ledger.income"];

    /// <summary>Returns the methods that an agent calls on every run. All processes of a cluster serve them.</summary>
    public static IEnumerable<ApiMethod> ForEveryRun(AgentBackend backend, IPeerDirectory directory, Func<string[]> getWarnings) =>
        [
            new AgentStepMethod(backend).Create().Then<Dto.AgentGuidance>(guidance => guidance with { Warnings = [.. guidance.Warnings, .. getWarnings()] }),
            ApiMethod.Create((Dto.LearningBeginReflection request, CancellationToken ct) => ReflectionMethods.BeginAsync(request, backend, ct)),
            ApiMethod.Create((Dto.LearningFeedback request, CancellationToken _) => RunMethods.SubmitAsync(request, backend, directory)),
        ];

    public static IReadOnlyList<ApiMethod> All(IServiceProvider services)
    {
        var actors = services.GetRequiredService<PeerActors>();
        var skills = ActivatorUtilities.CreateInstance<SkillMethods>(services);
        List<ApiMethod> methods =
        [
            .. services.GetRequiredService<NodeMethods>().All(),
            .. ActivatorUtilities.CreateInstance<ActivityMethods>(services).All(),
            .. ActivatorUtilities.CreateInstance<CircleMethods>(services).All(),
            .. new SharedMethods(services.GetRequiredService<SharedLog>(), services.GetRequiredService<IPeerDirectory>()).All(),
            .. ActivatorUtilities.CreateInstance<TokenMethods>(services).All(),
            .. ActivatorUtilities.CreateInstance<RepositoryMethods>(services).All(),
            .. StateMethods.All(
                actors,
                services.GetRequiredService<IPeerDirectory>(),
                services.GetRequiredService<PeerOptions>(),
                services.GetRequiredService<ActorSystem>()
            ),
            .. ToolMethods.All(
                actors,
                services.GetRequiredService<ActorSystem>(),
                services.GetRequiredService<IPeerDirectory>(),
                services.GetService<VectorStore>(),
                services.GetRequiredService<InterruptedCalls>(),
                services.GetRequiredService<CachedTools>()
            ),
            .. ActivatorUtilities.CreateInstance<ModelMethods>(services).All(),
            .. A2aMethods.All(actors, services.GetRequiredService<IPeerDirectory>()),
            .. ActivatorUtilities.CreateInstance<MicropaymentsMethods>(services).All(),
            .. ActivatorUtilities.CreateInstance<WalletMethods>(services).All(),
            .. WalletTransferMethods.All(actors),
            .. FetchMethods.All(actors, services.GetRequiredService<FileStore>(), services.GetRequiredService<TimeProvider>()),
            .. ActivatorUtilities.CreateInstance<ReviewMethods>(services).All(),
            .. ActivatorUtilities.CreateInstance<ReviewQueueMethods>(services).All(),
            .. ActivatorUtilities.CreateInstance<LearningMethods>(services).All(),
            .. services.GetRequiredService<LessonResults>().All(),
            .. services.GetRequiredService<LessonMethods>().All(),
            services.GetRequiredService<TaskTypeMethods>().Create(),
            ActivatorUtilities.CreateInstance<LessonPollMethod>(services).Create(),
            .. ActivatorUtilities.CreateInstance<RecallMethods>(services).All(),
            .. ForEveryRun(
                ActivatorUtilities.CreateInstance<AgentBackend>(services, () => services.GetRequiredService<AgentService>()),
                services.GetRequiredService<IPeerDirectory>(),
                services.GetRequiredService<AgentAudiences>().GetWarnings
            ),
            .. ActivatorUtilities.CreateInstance<ReflectionMethods>(services).All(),
            .. ActivatorUtilities.CreateInstance<RunMethods>(services).All(),
            .. ActivatorUtilities.CreateInstance<PlaybookMethods>(services).All(),
            ActivatorUtilities.CreateInstance<AgentToolsMethod>(services).Create(),
            .. skills.All(),
            .. MatrixMethods.All(
                actors,
                services.GetRequiredService<IPeerDirectory>(),
                services.GetRequiredService<PeerOptions>(),
                services.GetRequiredService<PeerSearch>(),
                services.GetRequiredService<ApiSearch>(),
                skills
            ),
            .. ReputationMethods.All(actors),
            .. MemoryMethods.All(actors, services.GetRequiredService<IPeerDirectory>()),
            .. ActivatorUtilities.CreateInstance<TaskMethods>(services, skills, services.GetRequiredService<PeerOptions>().Share).All(),
            .. ActivatorUtilities.CreateInstance<WorkerMethods>(services).All(),
            .. LedgerMethods.All(actors, services.GetRequiredService<PeerIdentity>().PeerId),
            .. GossipMethods.All(actors, services.GetRequiredService<ActorSystem>()),
        ];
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
        var tenants = ActivatorUtilities.CreateInstance<TenantAccess>(services);
        methods = methods.ConvertAll(method => method.Declaration.Allow.HasFlag(Dto.Allow.Agent) ? method.ConfinedBy(tenants.ConfineAsync) : method);
        var description = new Lazy<JsonElement>(() => JsonSerializer.SerializeToElement(OpenRpc.Describe(methods)));
        methods.Add(ApiMethod.Create((Dto.RpcDiscover _, CancellationToken _) => Task.FromResult(description.Value)));
        return methods;
    }
}
