using Hyperspace.Actors.Learning.Recording;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Api.JsonRpc.Contract;
using Dto = Hyperspace.Client.Api;

namespace Hyperspace.Host.Api.Methods;

/// <summary>Implements the <c>review.*</c> API methods. With <c>learning.feedback</c>, they are all that a reviewer's link allows.</summary>
internal sealed class ReviewQueueMethods(PeerActors actors, ReviewDesk desk, ReviewedLessonMethods taught, IPeerDirectory directory) : IApiMethods
{
    private const int MaxTaskLength = 200;

    public IEnumerable<ApiMethod> All() => [ApiMethod.Create((Dto.ReviewNext request, CancellationToken ct) => GetNextAsync(request, ct))];

    private static Dto.ReviewerRating ToRating(Contracts.Wire.Feedback saved)
    {
        var (answer, remark) = CorrectionParts.Parse(RunMethods.GetCorrection(saved));
        return new(saved.Reward, answer.Length > 0 ? answer : null, remark.Length > 0 ? remark : null);
    }

    private async Task<Dto.ReviewQueue> GetNextAsync(Dto.ReviewNext request, CancellationToken cancellationToken)
    {
        var link = RequestScope.Caller.ReviewLink;
        var scope = request.TaskType is { } taskType ? actors.Scope with { TaskTypes = actors.Scope.Allows(taskType) ? [taskType] : [] } : actors.Scope;
        var reviewer = new Reviewer(scope, link ?? "", link is null ? request.Rater : null);
        List<Dto.ReviewedCorrection> corrections = [];
        foreach (var traced in desk.ListCorrections(reviewer))
        {
            var lessons = await taught.ListTaughtAsync(traced, cancellationToken);
            var (answer, remark) = CorrectionParts.Parse(RequestScope.Caller.IsCodingAgent ? traced.RedactedText : traced.Text);
            var task = Truncation.ToLength(traced.Task, MaxTaskLength);
            corrections.Add(
                new(traced.RunId, task, answer, lessons, lessons is [] ? traced.Explanation : null, remark.Length > 0 ? remark : null, traced.Redaction)
            );
        }

        var (next, waiting) = await desk.FindNextAsync(reviewer, request.Skipped ?? []);
        if (request.RunId is { } requestedId)
        {
            next = await desk.FindAsync(requestedId, reviewer);
        }

        var rating = next is not null && reviewer.FindRating(next) is { } saved ? ToRating(saved) : null;
        var run = ToApi(next, rating);
        List<Dto.TurnCalls> earlier = [];
        foreach (var (turn, earlierId) in run is null ? [] : desk.FindEarlier(run.RunId!))
        {
            earlier.Add(new(turn, ToApi(await desk.FindAsync(earlierId, reviewer), rating: null)?.Steps ?? []));
        }

        var queue = new Dto.ReviewQueue(link, run, earlier, corrections, waiting, Rating: rating, InputText: next?.Run.Input, OutputText: next?.Run.Output)
        {
            Accepted = [.. desk.ListAccepted(reviewer).Select(item => new Dto.AcceptedRun(item.RunId, Truncation.ToLength(item.Task, MaxTaskLength)))],
        };
        if (run is null && link is not null)
        {
            return queue with { Notice = await ExplainOtherAudienceAsync(reviewer) };
        }

        return queue;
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

    // The mean reward would reveal the other raters' ratings.
    private Dto.Run? ToApi(ListedRun? found, Dto.ReviewerRating? rating)
    {
        if (found is null)
        {
            return null;
        }

        var own = found.Run with { Reward = rating?.Reward ?? RunMethods.UnratedReward, Exclusion = null };
        return ApiResults.From(own, directory) with { Turns = RunMethods.ToTurns(found) };
    }
}
