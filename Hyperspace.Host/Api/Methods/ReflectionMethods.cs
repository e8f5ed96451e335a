using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Api.JsonRpc.Contract;
using Dto = Hyperspace.Client.Api;

namespace Hyperspace.Host.Api.Methods;

/// <summary>Implements the methods by which an adapter lends its model to the reflector.</summary>
internal sealed class ReflectionMethods(PeerActors actors, IPeerDirectory directory) : IApiMethods
{
    public IEnumerable<ApiMethod> All() => [ApiMethod.Create((Dto.LearningEndReflection request, CancellationToken ct) => EndAsync(request, ct))];

    /// <summary>Implements <c>learning.beginReflection</c>.</summary>
    public static async Task<Dto.ReflectionRequest> BeginAsync(Dto.LearningBeginReflection request, AgentBackend backend, CancellationToken cancellationToken)
    {
        if (request.Job is not null)
        {
            RequestScope.Caller.RequirePerson();
        }

        var begin = new ReflectionCommands.Begin(request.TaskType, request.Model)
        {
            Scope = backend.Scope,
            IsBackground = request.Background,
            Job = request.Job,
            IsRetry = request.Retry,
        };
        var begun = await backend.BeginReflectionAsync(begin, cancellationToken);
        return new(begun.Id, begun.Prompt, begun.MaxTokens, begun.Notice, begun.IsBusy);
    }

    public async Task<Dto.ReflectionResult> EndAsync(Dto.LearningEndReflection request, CancellationToken cancellationToken)
    {
        var end = new ReflectionCommands.End(request.Id, request.Answer, request.Tokens)
        {
            Scope = actors.Scope,
            InputTokens = request.InputTokens,
            IsCutOff = request.CutOff,
            Error = request.Error,
            HasNoKey = RequestScope.Caller.IsGateway,
            Status = request.Status,
            Code = request.Code,
        };
        var ended = await actors.AskAsync<ActorKeys.Learning, ReflectionEnded>(end, cancellationToken: cancellationToken);
        return new([.. ended.Lessons.Select(lesson => ToApi(lesson.In(end.Scope) ?? lesson))], ended.Rejected);
    }

    private Dto.ReflectedLesson ToApi(LessonInfo lesson) => new(lesson.Id, lesson.Text, directory.GetAudienceName(lesson.Audience), lesson.Stage.Explanation);
}
