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

    // A failure of the disk is thrown, so that the feed retries. After any other refusal, the sealed feedback stays until it expires.
    public async Task PublishAsync(List<SignedEnvelope> signed)
    {
        if (signed.Count > 0 && (await records.PublishAsync(signed).ConfigureAwait(false)).Refusal is { Code: ErrorCodes.JournalFailed } refusal)
        {
            throw new IOException(refusal.Message);
        }
    }
}
