using System.Collections.Immutable;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Reputation;

namespace Hyperspace.Actors.Network.Reputation;

/// <summary>The immutable evidence that the local peer has collected about one remote peer.</summary>
internal sealed record PeerEvidence
{
    /// <summary>The evidence for an unknown peer.</summary>
    public static PeerEvidence Empty { get; } = new();

    /// <summary>
    /// How often the remote peer's published results agreed or disagreed with other evidence. There is one entry for each kind of comparison, keyed by name.
    /// Depending on the kind, a new comparison either replaces the stored counts or is added to them.
    /// </summary>
    public ImmutableSortedDictionary<string, Tally> Replays { get; init; } = ImmutableSortedDictionary.Create<string, Tally>(StringComparer.Ordinal);

    /// <summary>
    /// How often the remote peer's published results correctly predicted this peer's latest observations. At most <see cref="AuthorTrustRules.RecentWindow"/>
    /// observations are covered.
    /// </summary>
    public Tally RecentPredictions { get; init; }

    /// <summary>The time when the remote peer was last caught lying, or null if it has never been caught.</summary>
    public DateTimeOffset? LieDetectedAt { get; init; }

    /// <summary>How often the remote peer's published outcomes have correctly predicted locally observed outcomes since it was caught lying.</summary>
    public Tally PredictionsSinceLie { get; init; }

    /// <summary>
    /// The numbers of successful and failed calls to the remote peer's tools. Each call loses weight as it ages. The stored numbers reflect the weights at the
    /// time in <see cref="CallsUpdatedAt"/>.
    /// </summary>
    public Tally Calls { get; init; }

    /// <summary>The number of <see cref="Calls"/> that are workers' answers to tasks. They lose weight like <see cref="Calls"/>.</summary>
    public double Answers { get; init; }

    /// <summary>The failures in <see cref="Calls"/> that only one audience may learn of, by that audience. They lose weight like <see cref="Calls"/>.</summary>
    public ImmutableSortedDictionary<string, double> ConfidentialFailures { get; init; } =
        ImmutableSortedDictionary.Create<string, double>(StringComparer.Ordinal);

    /// <summary>The number of calls whose arguments the peer has rejected, less those that answers offset. They lose weight like <see cref="Calls"/>.</summary>
    public double Rejections { get; init; }

    /// <summary>The rejections that count as failures. Otherwise a provider could avoid all failures by blaming its callers.</summary>
    public double ExcessRejections => Math.Max(0, Rejections - ReputationLimits.MaxRejections);

    /// <summary>The number of consecutive runs, up to the latest, in which the peer's answers were judged wrong.</summary>
    public int WrongRuns { get; init; }

    /// <summary>The time when <see cref="Calls"/> was last updated.</summary>
    public DateTimeOffset CallsUpdatedAt { get; init; }

    /// <summary>The all-time number of paid calls.</summary>
    public long PaidCalls { get; init; }

    /// <summary>The signed ratings that payers have given the peer.</summary>
    public RatingBook Ratings { get; init; } = RatingBook.Empty;

    /// <summary>
    /// How well the success and failure totals that the remote peer publishes for capability search match the latest locally observed outcomes. A match does
    /// not prove honesty, because the remote peer could have copied those outcomes.
    /// </summary>
    public Tally Agreement => Replays.GetValueOrDefault(ReplaySources.Matrix);

    /// <summary>How well the remote peer's published totals predicted what this peer observed later.</summary>
    public Tally Predictions => Replays.GetValueOrDefault(ReplaySources.Predictions(ReplaySources.Matrix));

    /// <summary>How well this remote peer's published outcomes agree with what other authors have published.</summary>
    public Tally Consensus => Replays.GetValueOrDefault(ReplaySources.Consensus);

    /// <summary>Records how often the peer's reports agreed and disagreed with local observations in one named check. Returns the updated evidence.</summary>
    public PeerEvidence WithReplay(string source, Tally tally, DateTimeOffset at)
    {
        var before = Predictions;
        var next = this with { Replays = Replays.SetItem(source, tally) };
        var added = new Tally(Math.Max(0, next.Predictions.For - before.For), Math.Max(0, next.Predictions.Against - before.Against));
        next = next with
        {
            RecentPredictions =
                RecentPredictions.CappedAt(Math.Max(0, AuthorTrustRules.RecentWindow - added.Count)) + added.CappedAt(AuthorTrustRules.RecentWindow),
        };
        if (LieDetectedAt is not null)
        {
            next = next with { PredictionsSinceLie = PredictionsSinceLie + added };
        }

        return AuthorTrustRules.IsLying(next) ? next with { LieDetectedAt = at, PredictionsSinceLie = default } : next;
    }

    /// <summary>Returns the evidence after a judged run.</summary>
    /// <param name="count">The number of answers that became failures, or a negative number of failures that became answers again.</param>
    /// <param name="audience">The audience of the run.</param>
    public PeerEvidence WithWrongAnswers(double count, Audience audience)
    {
        var next = this with { Calls = Calls.Overturn(count), WrongRuns = count > 0 ? WrongRuns + 1 : 0 };
        if (audience.IsPublic || count == 0)
        {
            return next;
        }

        var key = audience.CircleId ?? Audience.Private.Value;
        return next with
        {
            ConfidentialFailures = ConfidentialFailures.SetItem(key, Math.Max(0, ConfidentialFailures.GetValueOrDefault(key) + Math.Min(count, Calls.For))),
        };
    }

    /// <summary>Returns a view in which a worker's answer counts as it was rated. An unrated answer only offsets an error.</summary>
    /// <param name="outcomes">The answers that were rated right, and the attempts that failed or were rated wrong.</param>
    /// <param name="latest">The latest ratings. Unlike <paramref name="outcomes"/>, they tell a wrong answer from a rejected input.</param>
    /// <param name="accepted">The number of unrated answers that completed their step.</param>
    public PeerEvidence WithRatedAnswers(Tally outcomes, Tally latest, double accepted)
    {
        const double RoundingError = 1e-6;
        var against = Math.Max(Calls.Against, Math.Min(outcomes.Against, Calls.Count));
        var confidential = ConfidentialFailures.Values.Sum();

        // The older ratings are taken to be no worse than the latest ones.
        var maxWrong = Math.Max(confidential, latest.Against * (outcomes.For + 1) / (latest.For + 1));
        var wrong = Math.Max(latest.Against, Math.Min(maxWrong, outcomes.Against - Calls.Against + confidential));
        var unrated = Math.Max(0, Answers - outcomes.For - wrong);
        var right = Math.Max(Calls.Count - against - unrated, Math.Min(outcomes.For, Calls.For));
        var offset = Math.Clamp(against - wrong, 0, Math.Min(unrated, accepted + Calls.Against));
        return this with { Calls = new Tally(right > RoundingError ? right : 0, against - offset), Rejections = Math.Max(0, Rejections - unrated + offset) };
    }

    /// <summary>Returns <see cref="Calls"/> without the calls whose judgement an audience must not learn of.</summary>
    public Tally GetCallsFor(Audience audience)
    {
        var hidden = Math.Min(Calls.Against, ConfidentialFailures.Where(failures => failures.Key != audience.Value).Sum(failures => failures.Value));
        return new Tally(Calls.For, Calls.Against - hidden);
    }

    /// <summary>Returns the rating of all calls that an audience may learn of, from -1 to 1, or null if there are none.</summary>
    public double? GetBalanceFor(Audience audience)
    {
        const double RoundingError = 1e-6;
        var calls = GetCallsFor(audience) + new Tally(0, ExcessRejections);
        return calls.Count > RoundingError ? (calls.For - calls.Against) / calls.Count : null;
    }
}
