using Google.Protobuf;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Learning.Recording;

/// <summary>Saves feedback with its run, in any process of a peer. A failure of the store is thrown. This type is thread-safe.</summary>
internal sealed class RunRater(IRunStore store)
{
    internal static readonly Refusal TooManyRaters = new(
        ErrorCodes.TooLarge,
        $"The feedback was not saved, because the run already has {RunLogLimits.MaxRaters} raters of this kind. "
            + "Pass the 'rater' of earlier feedback to replace it."
    );

    /// <summary>Saves a conversation's first rating. The leader takes any other, because that can withdraw a lesson's evidence or a signed copy.</summary>
    public Task<Reply<FeedbackSaved>> RateAsync(RunFeedback submitted, ProjectScope scope, ILeaderState leader)
    {
        if (Corrections.Validate(submitted.Correction) is { } tooLong)
        {
            return Task.FromResult<Reply<FeedbackSaved>>(tooLong);
        }

        if (FindUnratedConversation(submitted.RunId, scope) is { } run)
        {
            return SaveAsync(run, submitted, scope, leader);
        }

        return leader.SubmitAsync(submitted, scope);
    }

    /// <summary>Saves feedback on a run of the scope, in place of its rater's earlier feedback.</summary>
    public async Task<Reply<FeedbackSaved>> SaveAsync(LoggedRun run, RunFeedback submitted, ProjectScope scope, ILeaderState leader)
    {
        var feedback = ToWire(submitted, scope, leader.NextTime());

        // An end user cannot see their feedback again, so nobody needs a credential in it.
        var typed = Corrections.ToTyped(submitted.Correction);
        feedback.Typed = submitted.IsReviewer && typed != feedback.Correction ? typed : "";
        var erasure = RunEraser.CreateCheck(submitted.Rater, submitted.RatedAt, run.Playbook, runId: null);
        if (erasure is not null)
        {
            var erased = await leader.CheckErasureAsync(erasure).ConfigureAwait(false);
            if (erased is not null)
            {
                return erased;
            }
        }

        if (!MayRate(feedback, run))
        {
            const string Message = "The feedback was not saved, because the run has no task type. Set the middleware's taskType, such as 'support'.";
            return new Refusal(ErrorCodes.InvalidParams, Message);
        }

        var changes = await store.RateAsync(run.Locator, [feedback]).ConfigureAwait(false);
        if (changes is null)
        {
            return TooManyRaters;
        }

        if (changes is [var change])
        {
            var unreported = await leader.ReportRatingAsync(change).ConfigureAwait(false);
            if (unreported is not null)
            {
                return unreported;
            }
        }

        return new FeedbackSaved(IsWaiting: false, run.Playbook.Audience) { Notice = Corrections.DescribeRedaction(submitted.Correction) };
    }

    // Feedback on a conversation without a task type would change nothing.
    internal static bool MayRate(Feedback feedback, LoggedRun run) =>
        run is not { IsConversation: true, Playbook.TaskType: TaskTypes.Default }
        && (feedback.TaskTypes.Count == 0 || feedback.TaskTypes.Contains(run.Playbook.TaskType));

    /// <summary>Returns feedback as other peers may receive it.</summary>
    internal static Feedback ToWire(RunFeedback feedback, ProjectScope scope, long timeMs) =>
        new()
        {
            Rater = feedback.Rater is null ? ByteString.Empty : ByteString.CopyFrom(RunKeys.HashUser(feedback.Rater)),
            IsReviewer = feedback.IsReviewer,
            Link = feedback.Link ?? "",
            Reward = feedback.Reward,
            Correction = Corrections.ToStored(feedback.Correction),
            IsWithdrawn = feedback.IsWithdrawn,
            TimeMs = timeMs,
            RatedMs = feedback.RatedAt?.ToUnixTimeMilliseconds() ?? 0,
            TaskTypes = { scope.TaskTypes ?? [] },
        };

    private LoggedRun? FindUnratedConversation(string runId, ProjectScope scope)
    {
        if (RunKeys.IsTaskId(runId))
        {
            return null;
        }

        var run = store.Find(RunKeys.GetLocator(runId));
        return run is { IsConversation: true, Feedback: [] } && run.IsIn(scope) ? run : null;
    }
}
