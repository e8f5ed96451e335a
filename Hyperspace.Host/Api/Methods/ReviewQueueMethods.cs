using Hyperspace.Actors.Learning.Lessons;
using Hyperspace.Actors.Learning.Recording;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.Wire;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Api.JsonRpc.Contract;
using Dto = Hyperspace.Client.Api;

namespace Hyperspace.Host.Api.Methods;

/// <summary>Implements the <c>review.*</c> API methods. With <c>learning.feedback</c>, they are all that a reviewer's link allows.</summary>
internal sealed class ReviewQueueMethods(PeerActors actors, ReviewDesk desk, LessonInventory inventory, IPeerDirectory directory) : IApiMethods
{
    private const int MaxTaskLength = 200;
    private const int MaxReplacements = 32;

    // A reviewer is a person, who also reads and changes the lessons that are hidden from a tenant. FindLessonAsync confines this scope.
    private ProjectScope PersonScope => actors.Scope with { TaskTypes = null, Origin = TextOrigin.Person };

    public IEnumerable<ApiMethod> All() =>
        [
            ApiMethod.Create((Dto.ReviewNext request, CancellationToken ct) => GetNextAsync(request, ct)),
            ApiMethod.Create((Dto.ReviewDecide request, CancellationToken ct) => DecideAsync(request, ct)),
        ];

    private static Dto.ReviewedLesson ToApi(LessonInfo lesson) => new(lesson.Id, lesson.Text, lesson.ListedStage.Status, lesson.Stage.Explanation);

    private async Task<Dto.ReviewQueue> GetNextAsync(Dto.ReviewNext request, CancellationToken cancellationToken)
    {
        var link = RequestScope.Caller.ReviewLink;
        var scope = request.TaskType is { } taskType ? actors.Scope with { TaskTypes = actors.Scope.Allows(taskType) ? [taskType] : [] } : actors.Scope;
        var reviewer = new Reviewer(scope, link ?? "", link is null ? request.Rater : null);
        List<Dto.ReviewedCorrection> corrections = [];
        foreach (var traced in desk.ListCorrections(reviewer))
        {
            var ids = await ListLessonsAsync(traced, cancellationToken);
            var found = await Task.WhenAll(ids.Select(id => FindCurrentAsync(id, cancellationToken)));
            var lessons = found.OfType<LessonInfo>().Select(ToApi).Distinct().ToList();
            corrections.Add(
                new(traced.RunId, Truncation.ToLength(traced.Task, MaxTaskLength), traced.Text, lessons, lessons is [] ? traced.Explanation : null)
            );
        }

        var (next, waiting) = await desk.FindNextAsync(reviewer, request.Skipped ?? []);
        if (request.RunId is { } requestedId)
        {
            next = await desk.FindAsync(requestedId, reviewer);
        }

        var run = ToApi(next);
        List<Dto.TurnCalls> earlier = [];
        foreach (var (turn, earlierId) in run is null ? [] : desk.FindEarlier(run.RunId!))
        {
            earlier.Add(new(turn, ToApi(await desk.FindAsync(earlierId, reviewer))?.Steps ?? []));
        }

        var queue = new Dto.ReviewQueue(link, run, earlier, corrections, waiting);
        if (run is null && link is not null)
        {
            return queue with { Notice = await ExplainOtherAudienceAsync(reviewer) };
        }

        return queue;
    }

    private async Task<IEnumerable<string>> ListLessonsAsync(TracedCorrection traced, CancellationToken cancellationToken)
    {
        if (traced.WorkerRun is not var (taskType, citation))
        {
            return traced.Lessons;
        }

        var lessons = await inventory.ListAsync(PersonScope, taskType, cancellationToken);
        return lessons.Where(entry => entry.Lesson.Sources.Contains(citation)).Select(entry => entry.Id);
    }

    // A link keeps its audience when the peer enters a circle, but the agents' new runs go to that circle.
    private async Task<string?> ExplainOtherAudienceAsync(Reviewer reviewer)
    {
        var isLeftBehind = directory.FindCircle(reviewer.Scope.Audience) is null && !reviewer.Scope.IsPrivateProject;
        foreach (var circle in isLeftBehind ? directory.Circles : [])
        {
            var moved = reviewer with { Scope = new(circle.Audience) { TaskTypes = reviewer.Scope.TaskTypes } };
            var (_, waiting) = await desk.FindNextAsync(moved, []);
            if (waiting > 0)
            {
                var command = $"hyperspace token update {reviewer.Link} --circle CIRCLE";
                return $"Runs are waiting in a circle that this link does not open. Ask its sender to run: {command}";
            }
        }

        return null;
    }

    private Dto.Run? ToApi(ListedRun? found) => found is null ? null : ApiResults.From(found.Run, directory) with { Turns = RunMethods.ToTurns(found) };

    private async Task<Dto.ReviewedLesson> DecideAsync(Dto.ReviewDecide request, CancellationToken cancellationToken)
    {
        if (RequestScope.Caller.ReviewLink is null)
        {
            RequestScope.Caller.RequirePerson();
        }

        if (request.Reject == (request.Text is not null))
        {
            throw JsonRpcException.BadParams("Nothing was changed. Pass either the new 'text', or 'reject'.");
        }

        if (
            await FindLessonAsync(request.Id, cancellationToken)
            is not { Evidence.Check: not null, Stage.Kind: not StageKind.Retired, Audience.IsPublic: false } old
        )
        {
            const string Message =
                "Nothing was changed: a reviewer changes only current, unpublished lessons from feedback on their task types. Ask the operator.";
            throw JsonRpcException.FromRefusal(new(ErrorCodes.NotFound, Message));
        }

        if (request.Text is not { } text)
        {
            await actors.AskAsync<ActorKeys.Learning, Retracted>(new LessonCommands.Reject(old.TaskType, old.Id), null, cancellationToken, PersonScope);
            var rejected = await FindLessonAsync(old.Id, cancellationToken);
            return ToApi(rejected ?? old);
        }

        // As a convention, the text reaches no other task type and no coding agent's hook.
        var add = new LessonCommands.Add(old.TaskType, text)
        {
            Replaces = old.Id,
            Project = old.Project,
            IsConvention = true,
            Reviewer = RequestScope.Caller.ReviewLink ?? "",
        };
        return ToApi(await actors.AskAsync<ActorKeys.Learning, LessonInfo>(add, null, cancellationToken, PersonScope));
    }

    private async Task<LessonInfo?> FindCurrentAsync(string id, CancellationToken cancellationToken)
    {
        var lesson = await FindLessonAsync(id, cancellationToken);
        for (var i = 0; i < MaxReplacements && lesson?.ReplacedBy is { } next; i++)
        {
            lesson = await FindLessonAsync(next, cancellationToken);
        }

        return lesson;
    }

    private async Task<LessonInfo?> FindLessonAsync(string id, CancellationToken cancellationToken) =>
        (await inventory.FindAsync(PersonScope, id, cancellationToken)).Find(entry => entry.Id == id && actors.Scope.Allows(entry.TaskType))?.Lesson;
}
