using Hyperspace.Actors.Learning.Journal;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Learning.Sharing;

/// <summary>
/// Stores a run of this peer that exists only as a signed record: after a restore, or after damage to <c>runs.db</c>. The run can
/// then be listed, rated and erased like any other.
/// </summary>
internal sealed class RunRestorer(IRunStore store, RecordExchange records, TimeProvider time)
{
    /// <summary>Deletes a run that a backup brought back, if this peer had retracted its copy since that backup.</summary>
    public Task EraseIfRetractedAsync(string id, string self)
    {
        var isShared = store.Find(RunKeys.GetLocator(id)) is { } run && store.HasCopy(run.Number);
        var isRetracted = isShared && records.FindBySlot(id).Any(record => record.Id != id && record.Author.ToString() == self);
        if (!isRetracted)
        {
            return Task.CompletedTask;
        }

        return store.EraseAsync(RunKeys.GetLocator(id));
    }

    /// <summary>Gives a run the verdict that this peer published after the run's latest stored feedback, as after a restore.</summary>
    public async Task RestoreVerdictAsync(string id)
    {
        if (records.Find(id) is not { } copy || SignedVerdict.FindOwn(records, copy)?.Content is not { } verdict)
        {
            return;
        }

        if (store.Find(RunKeys.GetLocator(id)) is { } run && run.AllFeedback.All(feedback => feedback.TimeMs < verdict.RatedMs))
        {
            // The earlier raters would be averaged with it, so it takes the place of each.
            var raters = run.Feedback.Where(feedback => feedback.IsReviewer == verdict.IsReviewed).DefaultIfEmpty(new() { IsReviewer = verdict.IsReviewed });
            await store
                .RateAsync(run.Locator, [.. raters.Select(rater => new Feedback(rater) { Reward = verdict.Reward, TimeMs = verdict.RatedMs })])
                .ConfigureAwait(false);
        }
    }

    /// <summary>Stores the run in one of this peer's records, unless it is stored, expired or being retracted.</summary>
    public async Task RestoreAsync(SignedEnvelope record, StoredTrajectory signed)
    {
        var recordedAt = DateTimeOffset.FromUnixTimeMilliseconds((long)record.Time.WallMs);
        var locator = RunKeys.GetLocator(record.Id);
        var isExpired = time.GetUtcNow() - recordedAt >= RunLogLimits.RunLifetime;
        if (signed.Pool >= RunPool.Outlines || isExpired || store.Find(locator) is not null)
        {
            return;
        }

        var whole = new Trajectory(signed.Parse()) { Tries = signed.Tries, Successes = signed.Successes };
        var run = new LoggedRun(locator, new(signed.TaskType, record.Audience.IsPublic ? Audience.Private : record.Audience), recordedAt)
        {
            Feedback = [new Feedback { IsReviewer = signed.Parse().IsReviewed, Reward = signed.Reward }],
        };
        var content = new RunContent
        {
            Id = record.Id,
            Run = whole,
            IsPublic = record.Audience.IsPublic,
        };

        // The record does not say whether its author allowed reflection.
        var hasCopy = !SignedEnvelope.OpenStored(record.Bytes, record.Id)!.Audience.IsPrivate;
        var restored = new NewRun(run, content, User: null, Conversation: 0, ResumedMs: 0)
        {
            HasCopy = hasCopy,
            Teaches = false,
            IsCredited = true,
        };
        await store.AddAsync(restored).ConfigureAwait(false);
        await records.DiscardAsync(hasCopy ? [] : [record.Id]).ConfigureAwait(false);
    }
}
