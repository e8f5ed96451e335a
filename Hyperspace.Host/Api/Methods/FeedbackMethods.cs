using System.Text.Json;
using Hyperspace.Actors.Learning.Delivery;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Contracts;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Api.JsonRpc.Contract;
using Dto = Hyperspace.Client.Api;

namespace Hyperspace.Host.Api.Methods;

/// <summary>Implements <c>learning.feedback</c> and the <c>runs.*</c> API methods.</summary>
internal sealed class FeedbackMethods(
    PeerActors actors,
    FeedbackExchange feedback,
    RunInventory runs,
    PlaybookInventory playbooks,
    LessonResults lessons,
    IPeerDirectory directory
)
{
    private const string Reviewer = "reviewer";

    public IEnumerable<ApiMethod> All() =>
        [
            ApiMethod.Create((Dto.LearningFeedback request, CancellationToken _) => SubmitAsync(request)),
            ApiMethod.Create((Dto.RunsList request, CancellationToken ct) => ListAsync(request, ct)),
            ApiMethod.Create((Dto.RunsErase request, CancellationToken _) => EraseAsync(request.User)),
        ];

    private static double ToReward(JsonElement reward) =>
        reward.ValueKind switch
        {
            JsonValueKind.True => 1,
            JsonValueKind.False => 0,
            JsonValueKind.Number when reward.TryGetDouble(out var number) && number is >= 0 and <= 1 => number,
            _ => throw JsonRpcException.BadParams(
                "Invalid reward: expected true, false or a number from 0 to 1. For a run that nobody judged, send no feedback."
            ),
        };

    private static Dto.MiddlewareRun ToApi(ListedRun listed) =>
        new(
            listed.Id,
            listed.Run.TaskType,
            listed.Run.RecordedAt,
            listed.Run.Input ?? "",
            ApiResults.MapAll(listed.Run.Steps, step => new Dto.AgentCall(step.Name, step.Input, step.Ok ? step.Output : step.Error, step.Ok)),
            listed.Run.Output ?? "",
            new(listed.Exposure.Lessons, listed.Exposure.IsHeldOut, listed.Exposure.Share),
            listed.Verdict,
            ApiResults.MapAll(listed.Feedback, ToApi)
        );

    private static Dto.RunFeedback ToApi(Contracts.Wire.Feedback item) =>
        new(
            item.IsReviewer ? Reviewer : "user",
            item.Reward,
            item.Correction.Length > 0 ? item.Correction : null,
            DateTimeOffset.FromUnixTimeMilliseconds(Math.Clamp(item.TimeMs, 0, DateTimeOffset.MaxValue.ToUnixTimeMilliseconds()))
        );

    private async Task<Dto.FeedbackReceipt> SubmitAsync(Dto.LearningFeedback request)
    {
        if (request.By == Reviewer && RequestScope.Caller.IsCodingAgent)
        {
            const string Message = "The feedback was not saved: a model cannot rate as a reviewer. Omit 'by', or ask the user to do it in their own terminal.";
            throw JsonRpcException.FromRefusal(new(ErrorCodes.OperationDenied, Message));
        }

        var submitted = new RunFeedback(request.RunId, ToReward(request.Reward), request.By == Reviewer)
        {
            Correction = request.Correction,
            Rater = request.Rater,
        };
        var saved = ApiResults.Require(await feedback.SubmitAsync(submitted, actors.Scope));
        var place = saved.Audience.IsPrivate ? "be recorded here" : $"appear at a member of the circle '{directory.GetAudienceName(saved.Audience)}'";
        return saved.IsWaiting
            ? new("waiting", $"This peer has no run with this ID. The feedback waits {RunLogLimits.FeedbackLifetime.Days} days for the run to {place}.")
            : new("recorded");
    }

    private async Task<IReadOnlyList<Dto.MiddlewareRun>> ListAsync(Dto.RunsList request, CancellationToken cancellationToken)
    {
        var scope = actors.Scope;
        var lesson = request.Lesson is null ? null : await lessons.ResolveAsync(request.Lesson, cancellationToken);
        var filter = new RunFilter(
            request.TaskType ?? (lesson is { Lesson.IsGenerated: true } ? lesson.TaskType : null),
            request.Id,
            request.Verdict,
            lesson?.Id
        )
        {
            Numbers = lesson is null ? [] : playbooks.GetChangedRuns(lesson.Id, lesson.TaskType, scope),
        };
        return await Task.Run(() => runs.List(filter, scope).Skip(request.Offset).Take(request.Limit).Select(ToApi).ToList(), cancellationToken);
    }

    private async Task<Dto.ErasedRuns> EraseAsync(string user)
    {
        var erased = ApiResults.Require(await feedback.EraseAsync(user, actors.Scope));
        return new(erased.Runs, ApiResults.MapAll(erased.Circles, directory.GetAudienceName), erased.IsWaiting);
    }
}
