using Google.Protobuf;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Learning.Recording;

/// <summary>The slots, the clock and the quota that sealed feedback and erasures share. This type is thread-safe.</summary>
internal sealed class FeedbackRecords(RecordExchange records, HybridClock clock)
{
    public const string SlotPrefix = "feedback/";

    /// <summary>The size of end users' sealed feedback on one run, in bytes. Reviewers may add half as much.</summary>
    public const int MaxSealedBytes = SignedEnvelope.MaxBytes / 2;

    private readonly Lock _gate = new();
    private readonly Dictionary<string, (long Day, long Bytes)> _sentByTenant = [];
    private long _latestMs;

    /// <inheritdoc cref="ILeaderState.NextTime"/>
    public long NextTime()
    {
        lock (_gate)
        {
            return _latestMs = Math.Max((long)clock.Next().WallMs, _latestMs + 1);
        }
    }

    // Every member stores these records, and a flood of them would evict other tenants' feedback.
    public bool TryCount(string tenant, int bytes)
    {
        lock (_gate)
        {
            var today = NextTime() / TimeSpan.MillisecondsPerDay;
            var (day, used) = _sentByTenant.GetValueOrDefault(tenant);
            var total = day == today ? used + bytes : bytes;
            _sentByTenant[tenant] = (today, total);
            return total <= RunLogLimits.MaxSealedBytesPerDay;
        }
    }

    public SignedEnvelope? FindOwn(string locator, Audience audience) => records.FindOwn(SlotPrefix + locator, audience);

    public SignedEnvelope Sign(SealedFeedback feedback, string locator, Audience audience) =>
        records.Sign(EnvelopeTypes.Feedback, feedback.ToByteArray(), audience, SlotPrefix + locator, RunLogLimits.FeedbackLifetime);

    /// <summary>Seals the feedback on a task for the run of its worker, in place of the earlier feedback. Returns a refusal or null.</summary>
    public async Task<Refusal?> ForwardAsync(LoggedRun task, string workerRunId)
    {
        // The reward in the task's request has no time, and says nothing about the answer.
        var list = new FeedbackList();
        foreach (var item in task.AllFeedback.Where(item => item.TimeMs != 0).OrderByDescending(item => item.IsReviewer))
        {
            var sent = new Feedback(item) { Typed = "", HasOutsideText = task.HasOutsideText };
            sent.Correction = list.CalculateSize() + sent.CalculateSize() <= MaxSealedBytes ? sent.Correction : "";
            list.Items.Add(sent);
        }

        if (list.Items.Count == 0)
        {
            return null;
        }

        var audience = task.Reading == Reading.Paired ? Audience.PrivateTo(task.Playbook.Audience.Owner) : task.Playbook.Audience;
        var record = Sign(RunKeys.Seal(workerRunId, list), RunKeys.GetLocator(workerRunId), audience);
        return (await records.PublishAsync(record).ConfigureAwait(false)).Refusal;
    }

    // A failure of the disk is thrown, so that the feed retries. After any other refusal, the sealed feedback stays until it expires.
    public async Task PublishAsync(List<SignedEnvelope> signed)
    {
        if (signed.Count == 0)
        {
            return;
        }

        var published = await records.PublishAsync(signed).ConfigureAwait(false);
        if (published.Refusal is { Code: ErrorCodes.JournalFailed } refusal)
        {
            throw new IOException(refusal.Message);
        }
    }
}
