using System.Collections.Immutable;
using Hyperspace.Actors.Network.Reputation;
using Hyperspace.Contracts.Reputation;

namespace Hyperspace.Actors.Matrix.Model;

/// <summary>This peer's own observation that a capability succeeded or failed.</summary>
/// <param name="Capability">The id of the capability that was used.</param>
/// <param name="Terms">The query's terms.</param>
/// <param name="Good">Whether the outcome was a success.</param>
internal sealed record LocalOutcome(string Capability, ImmutableArray<uint> Terms, bool Good);

/// <summary>
/// An immutable list of the latest successes and failures that this peer observed. Other authors are rated by how well their reports would have predicted these
/// outcomes.
/// </summary>
internal sealed record LocalOutcomes
{
    /// <summary>The maximum number of outcomes to retain.</summary>
    public const int Capacity = 512;

    // Limits the influence of a single tool that fails repeatedly.
    private const int MaxPerCapability = 8;
    private const int RecentCount = 64;

    /// <summary>The outcomes, oldest first.</summary>
    public ImmutableQueue<LocalOutcome> All { get; private init; } = [];

    /// <summary>The number of retained outcomes.</summary>
    public int Count { get; private init; }

    /// <summary>Returns the list with an outcome added. If the list is full, the oldest outcome is removed.</summary>
    public LocalOutcomes With(LocalOutcome outcome) =>
        Count < Capacity
            ? new LocalOutcomes { All = All.Enqueue(outcome), Count = Count + 1 }
            : new LocalOutcomes { All = All.Dequeue().Enqueue(outcome), Count = Count };

    /// <summary>
    /// Returns whether a new success or failure is useful for checking other peers' reports. It is not useful if the same tool (or other capability) already
    /// gave the same result for the same query, or already has many recent results.
    /// </summary>
    public bool IsInformative(LocalOutcome outcome)
    {
        var recent = All.Skip(Count - RecentCount).Count(o => o.Capability == outcome.Capability);
        var same = All.Where(o => o.Capability == outcome.Capability && o.Good == outcome.Good);
        return recent < MaxPerCapability && !same.Any(o => o.Terms.AsSpan().SequenceEqual(outcome.Terms.AsSpan()));
    }

    /// <summary>
    /// Counts how often each other peer's reports agree and disagree with the results that this peer observed. Peers with no comparable reports are omitted.
    /// Repeated results for the same query count once. Each tool or other capability contributes at most eight comparisons.
    /// </summary>
    /// <param name="model">The model that holds the authors' sums.</param>
    /// <param name="self">The id of this peer, which is excluded.</param>
    /// <param name="rarity">Returns the weight of a term.</param>
    /// <param name="since">Returns the earlier sums to subtract for an author and capability, or null to use the full sums.</param>
    public IReadOnlyList<Replay> Replay(MatrixModel model, string self, Func<uint, double> rarity, Func<string, string, OutcomeSums>? since = null)
    {
        var replays = new List<Replay>();
        var outcomes = All.GroupBy(o => (o.Capability, Terms: new QueryTerms(o.Terms)))
            .Select(g => (g.Key.Capability, g.First().Terms, Balance: g.Sum(o => o.Good ? 1 : -1)))
            .Where(o => o.Balance != 0)
            .ToLookup(o => o.Capability, o => (o.Terms, Good: o.Balance > 0), StringComparer.Ordinal);
        foreach (var author in model.Authors.Where(a => a != self && OutcomeSource.IsPublic(a)).Order(StringComparer.Ordinal))
        {
            var tally = default(Tally);
            foreach (var (capability, all) in model.GetSums(author))
            {
                if (!outcomes.Contains(capability))
                {
                    continue;
                }

                var sums = since is null ? all : all.Since(since(author, capability));
                var capabilityTally = default(Tally);
                foreach (var outcome in outcomes[capability])
                {
                    if (Predict(sums, outcome.Terms.AsSpan(), rarity) is { } good)
                    {
                        capabilityTally += Tally.FromOutcome(good == outcome.Good);
                    }
                }

                tally += capabilityTally.CappedAt(MaxPerCapability);
            }

            if (tally.Count > 0)
            {
                replays.Add(new Replay(author, tally.For, tally.Against));
            }
        }

        return replays;
    }

    /// <summary>
    /// Uses an author's success and failure counts to predict whether a capability will succeed for a query. Returns null if the author has no counts for
    /// any word of the query, or if successes and failures cancel out. If the counts were published without words, the prediction is the more frequent
    /// outcome.
    /// </summary>
    public static bool? Predict(OutcomeSums sums, ReadOnlySpan<uint> terms, Func<uint, double> rarity)
    {
        var known = sums.Terms;
        var balance = known.IsEmpty ? (2.0 * sums.Good) - sums.Outcomes : 0;
        foreach (var term in terms)
        {
            var at = known.BinarySearch(term);
            if (at >= 0)
            {
                var good = sums.GoodCounts[at];
                var bad = sums.BadCounts[at];
                balance += rarity(term) * ((double)good - bad) / (good + bad + 1);
            }
        }

        return balance == 0 ? null : balance > 0;
    }

    private readonly record struct QueryTerms(ImmutableArray<uint> Terms)
    {
        public bool Equals(QueryTerms other) => Terms.AsSpan().SequenceEqual(other.Terms.AsSpan());

        public override int GetHashCode() => Terms.Length == 0 ? 0 : HashCode.Combine(Terms.Length, Terms[0], Terms[^1]);
    }
}
