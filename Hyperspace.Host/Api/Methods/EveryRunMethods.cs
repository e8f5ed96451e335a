using Hyperspace.Actors.Network.Access;
using Hyperspace.Host.Api.JsonRpc;
using Dto = Hyperspace.Client.Api;

namespace Hyperspace.Host.Api.Methods;

/// <summary>Implements the methods that an agent calls on every run. All processes of a cluster serve them.</summary>
internal sealed class EveryRunMethods(AgentBackend backend, IPeerDirectory directory, Func<string[]> getWarnings) : IApiMethods
{
    public IEnumerable<ApiMethod> All() =>
        [
            new AgentStepMethod(backend).Create().Then<Dto.AgentGuidance>(guidance => guidance with { Warnings = [.. guidance.Warnings, .. getWarnings()] }),
            ApiMethod.Create((Dto.LearningBeginReflection request, CancellationToken ct) => ReflectionMethods.BeginAsync(request, backend, ct)),
            ApiMethod.Create((Dto.LearningFeedback request, CancellationToken _) => RunMethods.SubmitAsync(request, backend, directory)),
        ];
}
