using Hyperspace.Actors.Replication;

namespace Hyperspace.Actors.Matrix;

/// <summary>Schedules the publication of each capability's success and failure counts (sums) after they change. This type is not thread-safe.</summary>
/// <param name="budget">The budget for all publications.</param>
/// <param name="maxBackoff">The maximum delay between publications of a capability while the budget lasts.</param>
internal sealed class SumsOutbox(ExchangeBudget budget, TimeSpan maxBackoff)
{
    // Both are bounded by the number of capabilities that this peer has sums for.
    private readonly HashSet<string> _changed = new(StringComparer.Ordinal);
    private readonly Dictionary<string, PublicationPace> _paces = new(StringComparer.Ordinal);

    /// <summary>Whether no sums are waiting.</summary>
    public bool IsEmpty => _changed.Count == 0;

    /// <summary>Marks a capability's sums as changed.</summary>
    public void Add(string capability) => _changed.Add(capability);

    /// <summary>Publishes the sums that are due, starting with those that have waited longest.</summary>
    /// <param name="now">The current time.</param>
    /// <param name="publish">Publishes a capability's sums and returns the cost in bytes.</param>
    public void Flush(DateTimeOffset now, Func<string, int> publish)
    {
        foreach (var (capability, pace) in _changed.Select(c => (c, _paces.GetValueOrDefault(c))).OrderBy(entry => entry.Item2.Last).ToList())
        {
            if (pace.GetWait(now, maxBackoff) <= TimeSpan.Zero && budget.Allows(pace.IsRepeat(now, maxBackoff), now))
            {
                _changed.Remove(capability);
                _paces[capability] = pace.Next(now, maxBackoff);
                budget.Spend(publish(capability), now);
            }
        }

        foreach (var expired in _paces.Where(entry => !entry.Value.IsRepeat(now, maxBackoff)).Select(entry => entry.Key).ToList())
        {
            _paces.Remove(expired);
        }
    }
}
