using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Actors.Learning.Sharing;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Learning.Recording;

/// <summary>
/// Brings feedback to the peer that has the run. Feedback on another member's run is a sealed circle record, which waits for that member.
/// It is stored under a hash of the run's ID and encrypted with a key derived from that ID, so the sender needs no lookup. This type is thread-safe.
/// </summary>
internal sealed class FeedbackExchange : IDisposable
{
    private const int MaxSealedBytes = FeedbackRecords.MaxSealedBytes;

    private static readonly Refusal TooMuchSealed = new(
        ErrorCodes.RateLimited,
        $"The feedback was not saved, because the token has sent over {RunLogLimits.MaxSealedBytesPerDay} bytes today for unknown runs. Check the run IDs."
    );

    private static readonly Refusal TooLong = new(
        ErrorCodes.TooLarge,
        $"The feedback was not saved, because the run's corrections exceed {MaxSealedBytes} bytes. Shorten it, or send it to the run's own peer."
    );

    private readonly Lock _sealing = new();
    private readonly string _self;
    private readonly IRunStore _store;
    private readonly RunCopies _copies;
    private readonly RunEffects _effects;
    private readonly RunEraser _eraser;
    private readonly RecordExchange _records;
    private readonly IPeerDirectory _directory;
    private readonly FeedbackRecords _sealed;
    private readonly RecordFeed _feed;

    public FeedbackExchange(IRunStore store, RunCopies copies, RunEffects effects, RunEraser eraser, FeedbackRecords feedback, TrajectoryServices services)
    {
        _self = services.Self;
        _store = store;
        _copies = copies;
        _effects = effects;
        _eraser = eraser;
        _records = services.Records;
        _directory = services.Access.Directory;
        _sealed = feedback;
        _feed = _records.Subscribe([EnvelopeTypes.Feedback, EnvelopeTypes.Erasure], ApplyAsync);
    }

    /// <summary>Seals feedback on a run that this peer does not have.</summary>
    public async Task<Reply<FeedbackSaved>> SealAsync(string runId, Feedback feedback, ProjectScope scope)
    {
        if (feedback.Link.Length > 0)
        {
            return new Refusal(ErrorCodes.NotFound, "The rating was not saved, because the link opens no run with this ID. Skip the run.");
        }

        if (_store.IsErased(RunKeys.GetLocator(runId)))
        {
            return new Refusal(ErrorCodes.NotFound, "The feedback was not saved, because the run was erased. Do not send it again.");
        }

        var copy = _copies.Find(runId) is { } found && scope.Includes(found.Audience) && scope.Tenant is null ? found : null;
        var author = copy?.Author.ToString();
        if (author is not null && _directory.GetRelation(author) != PeerRelation.Member)
        {
            return new Refusal(
                ErrorCodes.OperationDenied,
                "The feedback was not saved, because the run was recorded outside this circle. Rate it where it was recorded."
            );
        }

        var audience = copy is { Audience.CircleId: not null } ? copy.Audience : _directory.In(scope).DefaultAudience;
        var locator = RunKeys.GetLocator(runId);
        Task<Reply<Publication>> publishing;

        // The record replaces this peer's earlier one, so it repeats the other raters' feedback.
        lock (_sealing)
        {
            var earlier = _sealed.FindOwn(locator, audience)?.TryParse(SealedFeedback.Parser);

            // Only the run's peer knows whose run it is, so one tenant's feedback must not replace another's.
            var isOwn = RunKeys.Open(runId, earlier).Items.ToLookup(item => item.TaskTypes.ToHashSet().SetEquals(feedback.TaskTypes));
            if (Verdict.Merge(isOwn[true], [feedback]) is not { } merged)
            {
                return RunRater.TooManyRaters;
            }

            var all = new FeedbackList { Items = { merged, isOwn[false] } };

            // End users must leave room for a reviewer.
            if (all.CalculateSize() > (feedback.IsReviewer ? MaxSealedBytes * 3 / 2 : MaxSealedBytes))
            {
                return TooLong;
            }

            var record = _sealed.Sign(RunKeys.Seal(runId, all), locator, audience);
            if (scope.Tenant is { } tenant && !_sealed.TryCount(tenant, record.Bytes.Length))
            {
                return TooMuchSealed;
            }

            publishing = _records.PublishAsync(record);
        }

        var published = await publishing.ConfigureAwait(false);
        if (!published.IsRefused && copy is not null && feedback.IsReviewer)
        {
            await _copies.RateAsync(copy, feedback).ConfigureAwait(false);
        }

        return published.Refusal is { } refusal ? refusal : new FeedbackSaved(IsWaiting: true, audience, author);
    }

    /// <inheritdoc/>
    public void Dispose() => _feed.Dispose();

    /// <summary>Applies the sealed feedback on a run, if this peer has the run. Call it after recording a run, because feedback can come first.</summary>
    public async Task CollectAsync(string locator)
    {
        var waiting = _records.FindBySlot(FeedbackRecords.SlotPrefix + locator).Where(record => record.Type == EnvelopeTypes.Feedback).ToList();
        if (waiting.Count == 0 || _store.Find(locator) is not { } run || _store.FindContent(run.Number) is not { } content)
        {
            return;
        }

        // A member can know the ID of a task's run, but must not rate its own worker's answer.
        var workers = content.WorkerPeers.Where(peer => peer != _self).ToHashSet();
        var feedback = waiting
            .Where(record => record.Audience.Owner == run.Playbook.Audience.Owner && !workers.Contains(record.Author.ToString()))
            .SelectMany(record => RunKeys.Open(content.Id, record.TryParse(SealedFeedback.Parser)).Items)
            .Where(item => item is { Reward: >= 0 and <= 1, Typed: "", Correction.Length: <= RunFeedback.MaxCorrectionLength } && RunRater.MayRate(item, run))
            .Where(item => item.TaskTypes.Count == 0 || !TaskOwner.Excludes(content, ProjectScope.Unrestricted with { TaskTypes = item.TaskTypes }))
            .ToLookup(item => _eraser.IsErased(item.Rater, item.RatedMs > 0 ? item.RatedMs : item.TimeMs, run.Playbook));
        foreach (var item in feedback[false])
        {
            var changes = await _store.RateAsync(locator, [item]).ConfigureAwait(false);
            await _effects.ChangeAsync(changes ?? []).ConfigureAwait(false);
        }

        if (feedback[true].Any())
        {
            await _eraser.WithdrawAsync([run]).ConfigureAwait(false);
        }

        var receipts =
            from record in waiting
            let slot = RecordTable.GetReceiptSlot(record.Id)
            where !record.Payload.IsEmpty && record.Audience.Owner == run.Playbook.Audience.Owner && _records.FindOwn(slot, record.Audience) is null
            select _records.Sign(EnvelopeTypes.Feedback, default, record.Audience, slot, RunLogLimits.FeedbackLifetime + SignedEnvelope.MaxClockSkew);
        await _sealed.PublishAsync([.. receipts]).ConfigureAwait(false);
    }

    // Erasures share this feed, so that none passes between the check of a rater and the saving of their feedback.
    private async Task ApplyAsync(RecordChanges changes, CancellationToken cancellationToken)
    {
        await _copies.WaitAsync().ConfigureAwait(false);
        foreach (var record in changes.Added)
        {
            if (record.Type == EnvelopeTypes.Erasure && record.TryParse(RunErasure.Parser) is { } erasure)
            {
                await _eraser.ApplyErasureAsync(record, erasure).ConfigureAwait(false);
            }
            else if (
                record.Slot.StartsWith(FeedbackRecords.SlotPrefix, StringComparison.Ordinal)
                && TrajectoryRules.IsTrajectoryId(record.Slot[FeedbackRecords.SlotPrefix.Length..])
            )
            {
                await CollectAsync(record.Slot[FeedbackRecords.SlotPrefix.Length..]).ConfigureAwait(false);
            }
        }
    }
}
