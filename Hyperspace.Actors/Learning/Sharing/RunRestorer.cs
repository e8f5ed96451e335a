using Hyperspace.Actors.Learning.Journal;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Learning.Sharing;

/// <summary>
/// Stores a run of this peer that exists only as a signed record: after a restore, after damage to <c>runs.db</c>, or in data of commit 06e0617d. The run can
/// then be listed, rated and erased like any other.
/// </summary>
internal sealed class RunRestorer(IRunStore store, RecordExchange records, TimeProvider time)
{
    /// <summary>Deletes a run that a backup brought back, if this peer had retracted its copy since that backup.</summary>
    public Task EraseIfRetractedAsync(string id, string self)
    {
        var isShared = store.Find(RunKeys.GetLocator(id)) is { } run && store.HasCopy(run.Number);
        var isRetracted = isShared && records.FindBySlot(id).Any(record => record.Id != id && record.Author.ToString() == self);
        return isRetracted ? store.EraseAsync(RunKeys.GetLocator(id)) : Task.CompletedTask;
    }

    /// <summary>Stores the run in one of this peer's records, unless it is stored, expired or being retracted.</summary>
    public async Task RestoreAsync(SignedEnvelope record, StoredTrajectory signed)
    {
        // A record without an expiry predates the lifetime of runs, which starts now, so that an upgrade deletes nothing.
        var recordedAt = record.ExpiresMs == 0 ? time.GetUtcNow() : DateTimeOffset.FromUnixTimeMilliseconds((long)record.Time.WallMs);
        var locator = RunKeys.GetLocator(record.Id);
        var isExpired = time.GetUtcNow() - recordedAt >= RunLogLimits.RunLifetime;
        if (signed.Pool >= RunPool.Outlines || isExpired || (record.ExpiresMs != 0 && store.Find(locator) is not null))
        {
            return;
        }

        var body = records.FindOwn($"body/{record.Id}", Audience.Private);
        var whole = new Trajectory(body?.TryParse(Trajectory.Parser) ?? signed.Parse()) { Tries = signed.Tries, Successes = signed.Successes };
        var run = new LoggedRun(locator, new(signed.TaskType, record.Audience.IsPublic ? Audience.Private : record.Audience), recordedAt)
        {
            Feedback = [new Feedback { IsReviewer = true, Reward = signed.Reward }],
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
            Teaches = store.Find(locator) is not null,
            IsCredited = true,
        };
        await store.AddAsync(restored).ConfigureAwait(false);
        await records.DiscardAsync([.. new[] { body?.Id, hasCopy ? null : record.Id }.OfType<string>()]).ConfigureAwait(false);
    }
}
