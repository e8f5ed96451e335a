using Hyperspace.Actors.Learning.Lessons;
using Hyperspace.Actors.Learning.Recording;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.Wire;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Api.JsonRpc.Contract;
using Dto = Hyperspace.Client.Api;

namespace Hyperspace.Host.Api.Methods;

/// <summary>Implements <c>review.decide</c>, and finds the lessons that a reviewer's corrections taught.</summary>
internal sealed class ReviewedLessonMethods(
    PeerActors actors,
    LessonInventory inventory,
    LessonControls controls,
    ReviewMethods reviews,
    IPeerDirectory directory
) : IApiMethods
{
    private const int MaxReplacements = 32;

    // A reviewer is a person, who also reads and changes the lessons that are hidden from a tenant. FindLessonAsync confines this scope.
    private ProjectScope PersonScope => actors.Scope with { TaskTypes = null, Origin = TextOrigin.Person };

    public IEnumerable<ApiMethod> All() => [ApiMethod.Create((Dto.ReviewDecide request, CancellationToken ct) => DecideAsync(request, ct))];

    /// <summary>Returns the current versions of the lessons that a correction made or supports.</summary>
    public async Task<List<Dto.ReviewedLesson>> ListTaughtAsync(TracedCorrection traced, CancellationToken cancellationToken)
    {
        var ids = await ListLessonsAsync(traced, cancellationToken);
        var found = await Task.WhenAll(ids.Select(id => FindCurrentAsync(id, cancellationToken)));
        return [.. found.OfType<LessonInfo>().Select(ToApi).Distinct()];
    }

    private static bool MayChange(LessonInfo lesson) => lesson is { Evidence.Check: not null, Stage.Kind: not StageKind.Retired, Audience.IsPublic: false };

    private Dto.ReviewedLesson ToApi(LessonInfo lesson)
    {
        var effects = MayChange(lesson) ? new LessonActions(lesson, controls.GetStanding(lesson, PersonScope), directory).ForReviewer() : null;
        return new(lesson.Id, lesson.Text, lesson.ListedStage.Status, lesson.Stage.Explanation, effects);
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

        if (await FindLessonAsync(request.Id, cancellationToken) is not { } old || !MayChange(old))
        {
            const string Message =
                "Nothing was changed: a reviewer changes only current, unpublished lessons from feedback on their task types. Ask the operator.";
            throw JsonRpcException.FromRefusal(new(ErrorCodes.NotFound, Message));
        }

        if (request.Text is not { } text)
        {
            await reviews.RejectAsync(old, PersonScope, cancellationToken);
            var rejected = await FindLessonAsync(old.Id, cancellationToken);
            return ToApi(rejected ?? old.Because(StageReasons.Rejected, "an admin took it down"));
        }

        var add = new LessonCommands.Add(old.TaskType, text)
        {
            Replaces = old.Id,
            Project = old.Project,
            Tools = old.Tools,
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
