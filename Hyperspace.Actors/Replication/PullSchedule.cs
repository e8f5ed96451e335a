using Hyperspace.Actors.Common;
using Hyperspace.Actors.Identity;

namespace Hyperspace.Actors.Replication;

/// <summary>Decides when a subject's records are read from the index, and remembers which records arrived. This type is not thread-safe.</summary>
/// <param name="budget">The budget for all reads.</param>
/// <param name="interval">The minimum time between successful reads of a subject.</param>
/// <param name="maxBytes">The size limit of a read, in bytes. This amount is reserved from the budget until the read ends.</param>
/// <param name="maxKnownIds">The maximum number of record IDs that are remembered for a subject.</param>
internal sealed class PullSchedule(ExchangeBudget budget, TimeSpan interval, int maxBytes, int maxKnownIds)
{
    private readonly Dictionary<string, Subject> _subjects = new(StringComparer.Ordinal);

    /// <summary>Starts a read if one is due and the budget allows it. If the result is true, call <see cref="End"/> after the read.</summary>
    public bool TryBegin(string subject, int requestBytes, DateTimeOffset now)
    {
        var known = _subjects.GetValueOrDefault(subject);
        if ((known is not null && !now.HasReached(known.DueAt, interval)) || !budget.Allows(isRepeat: known is { HasSucceeded: true }, now))
        {
            return false;
        }

        if (known is null && _subjects.Count >= ExchangeLimits.MaxSubjects)
        {
            _subjects.Remove(_subjects.MinBy(entry => entry.Value.DueAt).Key);
        }

        (_subjects[subject] = known ?? new Subject()).DueAt = now + interval;
        budget.Spend(requestBytes + (ExchangeLimits.FetchedCopies * maxBytes), now);
        return true;
    }

    /// <summary>Returns the IDs of the records most recently read for a subject.</summary>
    public IReadOnlyList<string> GetKnownIds(string subject) => _subjects.TryGetValue(subject, out var known) ? [.. known.Ids] : [];

    /// <summary>Records the result of a read. An incomplete read is due again after a backoff.</summary>
    public void End(string subject, IReadOnlyList<SignedEnvelope> records, bool isComplete, DateTimeOffset now)
    {
        budget.Spend(ExchangeLimits.FetchedCopies * (records.Sum(record => (long)record.Bytes.Length) - maxBytes), now);
        if (!_subjects.TryGetValue(subject, out var known))
        {
            return;
        }

        known.Ids = [.. known.Ids.Union(records.Select(record => record.Id), StringComparer.Ordinal).TakeLast(maxKnownIds)];
        known.HasSucceeded |= isComplete;
        known.DueAt = isComplete ? known.DueAt : now + PublicationPace.GetBackoff(known.Failures, interval);
        known.Failures = isComplete ? 0 : known.Failures + 1;
    }

    /// <summary>
    /// Makes a subject due for a read and clears its known record IDs, so that those records are fetched again. Call this method if the records from
    /// earlier reads were discarded.
    /// </summary>
    public void Invalidate(string subject)
    {
        if (_subjects.TryGetValue(subject, out var known))
        {
            (known.DueAt, known.Ids) = (default, []);
        }
    }

    private sealed class Subject
    {
        public DateTimeOffset DueAt { get; set; }

        public bool HasSucceeded { get; set; }

        public int Failures { get; set; }

        public IReadOnlyList<string> Ids { get; set; } = [];
    }
}
