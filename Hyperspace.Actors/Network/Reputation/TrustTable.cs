using System.Collections.Frozen;
using Hyperspace.Actors.Runtime.Cluster.Transport;

namespace Hyperspace.Actors.Network.Reputation;

/// <summary>An immutable snapshot of the trust weight and reputation of every peer, computed from all evidence at one point in time.</summary>
internal sealed class TrustTable
{
    private readonly string _self;
    private readonly FrozenDictionary<string, Row> _rows;
    private readonly double _strangerWeight;
    private readonly double _unverifiedWitnessWeight;

    private TrustTable(string self, FrozenDictionary<string, Row> rows, double strangerWeight, double unverifiedWitnessWeight)
    {
        _self = self;
        _rows = rows;
        _strangerWeight = strangerWeight;
        _unverifiedWitnessWeight = unverifiedWitnessWeight;
    }

    /// <summary>The trust values of one peer.</summary>
    internal readonly record struct Row(
        double Earned,
        double Weight,
        double Reputation,
        double Verified,
        bool HasNegativeEvidence,
        double VotesFor,
        double VotesAgainst
    ) : IInternalMessage;

    /// <summary>The replicated entry of one peer.</summary>
    internal sealed record PeerEntry(string Peer, Row Row) : IInternalMessage;

    /// <summary>The replicated entry with the weights of peers that have no row.</summary>
    internal sealed record DefaultsEntry(string Self, double StrangerWeight, double UnverifiedWitnessWeight) : IInternalMessage;

    /// <summary>Creates a table from the values of <see cref="ToEntries"/>.</summary>
    public static TrustTable From(IReadOnlyList<object> values)
    {
        var (self, stranger, witness) = values.OfType<DefaultsEntry>().Single();
        return new(self, values.OfType<PeerEntry>().ToFrozenDictionary(entry => entry.Peer, entry => entry.Row, StringComparer.Ordinal), stranger, witness);
    }

    /// <summary>Returns the entries that are replicated to followers.</summary>
    public IEnumerable<(string, object)> ToEntries() =>
        [
            ("defaults", new DefaultsEntry(_self, _strangerWeight, _unverifiedWitnessWeight)),
            .. _rows.Select(row => ($"peer/{row.Key}", new PeerEntry(row.Key, row.Value))),
        ];

    /// <summary>Computes the table from <paramref name="state"/> as of <paramref name="now"/>.</summary>
    public static TrustTable From(ReputationState state, DateTimeOffset now)
    {
        var rawScores = state.Peers.ToDictionary(
            p => p.Key,
            p => AuthorTrustRules.GetRawScore(p.Value, state.RequiredConfirmations, now),
            StringComparer.Ordinal
        );
        var verified = state
            .Peers.Where(p => AuthorTrustRules.IsVerified(p.Value) && rawScores[p.Key] > 0)
            .Select(p => p.Key)
            .ToHashSet(StringComparer.Ordinal);

        // If local outcomes have verified any authors, only those authors set the reference score. Authors that are merely confirmed by other peers do not.
        var reference = AuthorTrustRules.GetReferenceScore(verified.Count > 0 ? verified.Select(p => rawScores[p]) : rawScores.Values);
        var strangerWeight = rawScores.Values.Count(raw => raw > 0) < state.RequiredConfirmations ? AuthorTrustRules.ProvisionalWeight : 0;

        var rows = state.Peers.ToFrozenDictionary(peer => peer.Key, peer => CreateRow(peer.Key, peer.Value), StringComparer.Ordinal);
        var witnessWeight = AuthorTrustRules.GetUnverifiedWitnessWeight(rows.Values.Sum(r => r.Verified), state.RequiredConfirmations);
        return new TrustTable(state.Self, rows, strangerWeight, witnessWeight);

        double Earned(string peerId)
        {
            if (peerId == state.Self)
            {
                return 1;
            }

            if (rawScores.TryGetValue(peerId, out var raw))
            {
                return Math.Min(1, raw / reference) * AuthorTrustRules.GetVerificationFactor(state.GetEvidence(peerId), state.RequiredConfirmations);
            }

            return 0;
        }

        double Verified(string peerId) => verified.Contains(peerId) ? Earned(peerId) : 0;

        Row CreateRow(string peerId, PeerEvidence evidence)
        {
            var earned = Earned(peerId);
            var isJudged = earned > 0 || AuthorTrustRules.HasEvidence(evidence, state.RequiredConfirmations) || AuthorTrustRules.IsDoubted(evidence);
            var weight = isJudged ? earned : strangerWeight;
            var provider = ProviderReputation.From(state, peerId, Verified, now);
            return new Row(
                earned,
                weight,
                provider.Score,
                Verified(peerId),
                provider.HasNegativeEvidence,
                provider.TrustedVotes.For,
                provider.TrustedVotes.Against
            );
        }
    }

    /// <summary>Returns the weight, from 0 to 1, that is given to the outcomes that a peer publishes.</summary>
    public double GetWeight(string peerId)
    {
        if (peerId == _self)
        {
            return 1;
        }

        if (_rows.TryGetValue(peerId, out var row))
        {
            return row.Weight;
        }

        return _strangerWeight;
    }

    /// <summary>
    /// Returns the part of an author's trust weight that is backed by evidence, from 0 to 1. The provisional weight that new authors can receive is not
    /// included.
    /// </summary>
    public double GetEarnedWeight(string peerId)
    {
        if (peerId == _self)
        {
            return 1;
        }

        if (_rows.TryGetValue(peerId, out var row))
        {
            return row.Earned;
        }

        return 0;
    }

    /// <summary>Returns the part of an author's trust weight that it earned by predicting local outcomes, from 0 to 1.</summary>
    public double GetVerifiedWeight(string peerId) => _rows.TryGetValue(peerId, out var row) ? row.Verified : 0;

    /// <summary>Returns how much an author's opinion counts, from 0 to 1, when authors' published results are checked against each other.</summary>
    public double GetWitnessWeight(string peerId) => Math.Max(_unverifiedWitnessWeight, GetVerifiedWeight(peerId));

    /// <summary>Returns a provider's reputation, from 0 to 1.</summary>
    public double GetReputation(string peerId) => _rows.TryGetValue(peerId, out var row) ? row.Reputation : MinReputationFilter.Unknown;

    /// <inheritdoc cref="ITrust.GetTrustedVotes"/>
    public Tally GetTrustedVotes(string peerId) => _rows.TryGetValue(peerId, out var row) ? new(row.VotesFor, row.VotesAgainst) : default;

    /// <inheritdoc cref="ITrust.HasNegativeEvidence"/>
    public bool HasNegativeEvidence(string peerId) => _rows.TryGetValue(peerId, out var row) && row.HasNegativeEvidence;

    /// <summary>Returns true if both tables have the same values for every peer.</summary>
    public bool HasSameValuesAs(TrustTable other) =>
        _strangerWeight == other._strangerWeight
        && _unverifiedWitnessWeight == other._unverifiedWitnessWeight
        && _rows.Count == other._rows.Count
        && _rows.All(r => other._rows.TryGetValue(r.Key, out var row) && row == r.Value);
}
