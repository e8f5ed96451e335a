using Hyperspace.Actors.Learning.Delivery;
using Hyperspace.Actors.Learning.Hooks;
using Hyperspace.Actors.Learning.Lessons;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Records;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Api.JsonRpc.Contract;
using Dto = Hyperspace.Client.Api;

namespace Hyperspace.Host.Api.Methods;

/// <summary>Implements the <c>lessons.*</c> API methods that change a lesson.</summary>
internal sealed class LessonMethods(
    PeerActors actors,
    LessonResults lessons,
    IPeerDirectory directory,
    IToolHashes tools,
    OutcomeLog outcomes,
    SellerLessonMethods sellers,
    HookAdvisor hooks
) : IApiMethods
{
    public IEnumerable<ApiMethod> All() =>
        [
            ApiMethod.Create((Dto.LessonsAdd request, CancellationToken ct) => AddAsync(request, ct)),
            ApiMethod.Create(
                async (Dto.LessonsRate request, CancellationToken ct) =>
                {
                    var lesson = await lessons.ResolveAsync(request.Id, ct);
                    return await AskForLessonAsync(new LessonCommands.Rate(lesson.TaskType, lesson.Id, request.Rating == "helpful"), audience: null, ct);
                }
            ),
            ApiMethod.Create(
                async (Dto.LessonsDelete request, CancellationToken ct) =>
                {
                    var lesson = await lessons.ResolveAsync(request.Id, ct);
                    ILessonCommand command = request.Hide
                        ? new LessonCommands.Hide(lesson.TaskType, lesson.Id)
                        : new LessonCommands.Delete(lesson.TaskType, lesson.Id);
                    var retracted = await AskAsync<Retracted>(command, audience: null, ct);
                    return new Dto.Retraction(ApiResults.MapAll(retracted.Audiences, directory.GetAudienceName));
                }
            ),
            ApiMethod.Create((Dto.LessonsPublish request, CancellationToken ct) => PublishAsync(request, ct)),
        ];

    /// <summary>Confirms that lessons are right, for <c>lessons.review</c>. An unknown ID changes nothing.</summary>
    public async Task<Dto.ReviewResult> ConfirmAsync(IEnumerable<string> ids, CancellationToken cancellationToken)
    {
        foreach (var entry in await Task.WhenAll(ids.Select(id => lessons.ResolveAsync(id, cancellationToken))))
        {
            await ConfirmAsync(entry, cancellationToken);
        }

        return new([], Waiting: false);
    }

    private async Task<Dto.Lesson> AddAsync(Dto.LessonsAdd request, CancellationToken cancellationToken)
    {
        if (request.ForBuyers)
        {
            return await sellers.AddAsync(request, cancellationToken);
        }

        if (request.Convention)
        {
            RequestScope.Caller.RequirePerson();
        }

        LessonEntry? old = null;
        if (request.Replaces is not null)
        {
            old = await lessons.ResolveAsync(request.Replaces, cancellationToken);
        }

        // A correction describes the tools as they are now, so it does not inherit the old hashes.
        var toolIds = request.Tools is { Count: > 0 } ? request.Tools : old?.Lesson.Tools.Select(tool => tool.Id) ?? [];
        var add = new LessonCommands.Add(old?.TaskType ?? request.TaskType ?? TaskTypes.Default, request.Text)
        {
            Replaces = old?.Id,
            IsConvention = request.Convention,
            Source = request.Source ?? "",
            AppliesWhen = request.AppliesWhen ?? [],
            Before = request.Before?.Select(LessonResults.FromApi).ToList(),
            Tools = [.. toolIds.Select(id => new LessonTool(id, tools.GetCurrent(id)))],
            Audience = request.Audience is null ? null : directory.ResolveAudience(request.Audience),
            TrajectoryId = request.TrajectoryId,
            Project = old?.Lesson.Project ?? directory.GetProjectFor(request.Audience),
        };
        if (actors.Scope.IsConfined && request.Audience is null)
        {
            RequestScope.Notice = actors.Scope.ExplainConfinement();
        }

        return await AskForLessonAsync(add, request.Audience, cancellationToken);
    }

    private async Task<Dto.Lesson> PublishAsync(Dto.LessonsPublish request, CancellationToken cancellationToken)
    {
        var entry = await lessons.ResolveAsync(request.Id, cancellationToken);
        var audience = directory.ResolveAudience(request.Audience);

        // The agent's present folder says nothing about where a private lesson was learned.
        if (RequestScope.Caller.IsCodingAgent && entry.Lesson.Audience.IsPrivate)
        {
            const string Message = "Nothing was shared: only a person can publish a private lesson. Ask the user to do it in their own terminal.";
            throw JsonRpcException.FromRefusal(new(Contracts.ErrorCodes.OperationDenied, Message));
        }

        return await AskForLessonAsync(new LessonCommands.Publish(entry.TaskType, entry.Id, audience), request.Audience, cancellationToken);
    }

    private async Task ConfirmAsync(LessonEntry entry, CancellationToken cancellationToken)
    {
        // A withheld lesson shows no conflicts, so its review resolves none.
        var isWithheld = entry.Lesson.Stage.Reason is StageReasons.AwaitsPerson or StageReasons.MissingFile or StageReasons.Suspended or StageReasons.Frozen;
        if ((isWithheld && entry.Lesson.HeldFor is not null) || entry.Lesson is { Evidence.Check: not null, IsDelivered: false })
        {
            RequestScope.Caller.RequirePerson();
            await AskAsync<LessonInfo>(new LessonCommands.Approve(entry.TaskType, entry.Id), audience: null, cancellationToken);
        }
        else if (!isWithheld)
        {
            await AskAsync<LessonInfo>(new LessonCommands.Confirm(entry.TaskType, entry.Id), audience: null, cancellationToken);
        }
        else if (await outcomes.SaveAsync(LessonOutcomes.Create(entry, OutcomeResult.Confirmed, actors.Scope)) is { } refusal)
        {
            throw JsonRpcException.FromRefusal(refusal);
        }
    }

    private async Task<Dto.Lesson> AskForLessonAsync(ILessonCommand command, string? audience, CancellationToken cancellationToken)
    {
        var lesson = await AskAsync<LessonInfo>(command, audience, cancellationToken);
        if (command is not LessonCommands.Publish && lesson.In(actors.Scope) is { } visible)
        {
            lesson = visible;
        }

        var details = lessons.ToDetails(new LessonEntry(command.TaskType, lesson));
        if (lesson is not { Audience.IsPublic: true, Origin: >= Contracts.Wire.TextOrigin.Web })
        {
            return details;
        }

        var remedy = $"It was written after reading outside text, so subscribers ignore it until a person runs 'hyperspace lessons approve {lesson.Id}'.";
        RequestScope.Notice = remedy;
        return details with { Explanation = remedy };
    }

    private Task<T> AskAsync<T>(ILessonCommand command, string? audience, CancellationToken cancellationToken) =>
        actors.AskAsync<ActorKeys.Learning, T>(command, cancellationToken: cancellationToken, scope: GetScope(audience));

    private ProjectScope GetScope(string? audience)
    {
        var scope = actors.GetWritingScope(audience);
        return scope.Origin == Contracts.Wire.TextOrigin.Person ? scope : scope with { Location = hooks.LocateCaller(scope) };
    }
}
