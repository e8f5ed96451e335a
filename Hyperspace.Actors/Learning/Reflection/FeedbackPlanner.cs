using Hyperspace.Actors.Learning.Runs;

namespace Hyperspace.Actors.Learning.Reflection;

/// <summary>Decides when unread runs are worth a request. This type does no I/O.</summary>
/// <param name="SpentShare">The share of the day's tokens that the playbook has spent.</param>
/// <param name="Fruitless">The number of consecutive reflections without a new lesson.</param>
/// <param name="IsBackground">Whether the model's adapter asks again soon.</param>
/// <param name="Now">The current time.</param>
internal sealed record FeedbackPlanner(double SpentShare, int Fruitless, bool IsBackground, DateTimeOffset Now)
{
    private const double BusyShare = 0.4;
    private const int MinFailures = 2;
    private const int MinAcceptances = 5;
    private const int MaxDoublings = 4;

    /// <summary>Whether a person's job waits for the lessons, and pays for them.</summary>
    public bool IsForJob { get; init; }

    /// <summary>Whether the playbook can afford a request that only checks its lessons.</summary>
    public bool HasSpareTokens => SpentShare < BusyShare / 2;

    /// <summary>Returns the runs that a reflection should read now, the most urgent first, or an empty list.</summary>
    public List<LoggedRun> SelectDue(IEnumerable<LoggedRun> unread)
    {
        var queued = unread.OrderBy(run => (run.Reading, run.RatedMs)).ToList();
        var faulted = queued.FindAll(run => run.Reading != Reading.Acceptance);
        var isBusy = !IsForJob && SpentShare >= BusyShare;
        if (faulted is [{ Reading: Reading.Correction }, ..])
        {
            var minCorrections = isBusy ? FeedbackLimits.BusyBatchRuns : 1;
            return IsDue(faulted, minCorrections, backoff: 1) ? faulted : [];
        }

        // Noise must not spend the tokens that a correction or another agent needs.
        var backoff = 1 << Math.Min(Fruitless, MaxDoublings);
        var isNoise = isBusy && Fruitless > 1;
        if (!isNoise && IsDue(faulted, isBusy ? FeedbackLimits.BusyBatchRuns : MinFailures, backoff))
        {
            return faulted;
        }

        var accepted = queued[faulted.Count..];
        return HasSpareTokens && IsDue(accepted, MinAcceptances, backoff) ? [.. Enumerable.Reverse(accepted)] : [];
    }

    private bool IsDue(List<LoggedRun> runs, int minRuns, int backoff)
    {
        var waited = runs.Count == 0 ? TimeSpan.Zero : Now - DateTimeOffset.FromUnixTimeMilliseconds(runs[0].RatedMs);
        var isCollecting = IsBackground && waited < FeedbackLimits.BatchDelay && runs.Count < FeedbackLimits.MaxRuns;
        return !isCollecting && (runs.Count >= minRuns * backoff || waited >= FeedbackLimits.MaxDelay * backoff);
    }
}
