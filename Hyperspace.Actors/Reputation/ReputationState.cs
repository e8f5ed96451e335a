using System.Collections.Immutable;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Reputation;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Reputation;

/// <summary>
/// What this peer knows about the others; immutable and pure. <see cref="TrustTable"/> is derived from it. Bounded: beyond <see
/// cref="ReputationLimits.Peers"/> and
/// <see cref="ReputationLimits.Ratings"/> what has the least evidence is forgotten (<see cref="Eviction"/>).
/// </summary>
internal sealed class ReputationState
{
    private const string OwnRatingId = "own";

    // Many are forgotten at once, since all of them have to be ranked.
    private const int RatingsAfterEviction = ReputationLimits.Ratings / 8 * 7;
    private readonly ImmutableDictionary<string, PeerExperience> _peers;
    private readonly int _ratings;
    private readonly HeldReceipts _receipts;

    private ReputationState(string self, int confirmations, ImmutableDictionary<string, PeerExperience> peers, int ratings, HeldReceipts receipts)
    {
        Self = self;
        Confirmations = confirmations;
        _peers = peers;
        _ratings = ratings;
        _receipts = receipts;
    }

    /// <summary>This peer's id: it trusts itself, and does not rate itself.</summary>
    public string Self { get; }

    /// <summary>Trusted peers that there must be before unconfirmed ones are put into quarantine.</summary>
    public int Confirmations { get; }

    /// <summary>What is known, by peer.</summary>
    public IReadOnlyDictionary<string, PeerExperience> Peers => _peers;

    /// <summary>Receipts of this peer's own payments, oldest first.</summary>
    public ImmutableList<VerifiedReceipt> Receipts => _receipts.OldestFirst;

    /// <summary>Nothing is known.</summary>
    public static ReputationState Empty(string self, int confirmations) =>
        new(self, confirmations, ImmutableDictionary.Create<string, PeerExperience>(StringComparer.Ordinal), 0, HeldReceipts.None);

    /// <summary>What is known about a peer.</summary>
    public PeerExperience Of(string peerId) => _peers.GetValueOrDefault(peerId) ?? PeerExperience.Empty;

    /// <summary>Whether a peer has earned any trust.</summary>
    public bool Trusts(string peerId, DateTimeOffset now) => peerId == Self || TrustRules.Raw(Of(peerId), Confirmations, now) > 0;

    /// <summary>The authors whose counts have changed, without those that would be forgotten at once; null when there are none.</summary>
    public ReplaysUpdated? Decide(ReputationCommands.Replayed command, DateTimeOffset now)
    {
        var changed = command
            .Replays.Where(r => r.PeerId != Self && double.IsFinite(r.Agreed) && double.IsFinite(r.Disagreed) && r.Agreed >= 0 && r.Disagreed >= 0)
            .Concat(command.Source == ReplaySources.Recent ? Ended(command.Source) : [])
            .DistinctBy(r => r.PeerId, StringComparer.Ordinal)
            .Where(r => Of(r.PeerId).Replays.GetValueOrDefault(command.Source) != new Tally(r.Agreed, r.Disagreed))
            .ToList();
        if (changed.Count(r => !_peers.ContainsKey(r.PeerId)) > ReputationLimits.Peers - _peers.Count)
        {
            var after = Apply(new ReplaysUpdated(command.Source, changed, now));
            changed.RemoveAll(r => !after._peers.ContainsKey(r.PeerId));
        }

        return changed.Count > 0 ? new ReplaysUpdated(command.Source, changed, now) : null;
    }

    /// <summary>The authors' counts with the added ones; null when nothing changes.</summary>
    public ReplaysUpdated? Decide(ReputationCommands.Predicted command, DateTimeOffset now)
    {
        var source = ReplaySources.Predictions(command.Source);
        var sums = command
            .Added.GroupBy(r => r.PeerId, StringComparer.Ordinal)
            .Select(g => (g.Key, Sum: g.Aggregate(Of(g.Key).Replays.GetValueOrDefault(source), (sum, r) => sum + new Tally(r.Agreed, r.Disagreed))))
            .Select(s => new Replay(s.Key, s.Sum.For, s.Sum.Against));
        return Decide(new ReputationCommands.Replayed(source, [.. sums]), now);
    }

    /// <summary>The call; null when it was of this peer itself. A receipt that is not of this payment, its amount and its time is left out.</summary>
    public CallRecorded? Decide(ReputationCommands.Called command, DateTimeOffset now)
    {
        var receipt = command.Paid?.Receipt is { } bytes ? Ratings.ReadReceipt(bytes, out _) : null;
        var isOurs =
            receipt is not null
            && receipt.Payee == command.PeerId
            && receipt.Content.Payer == Self
            && IsTrue(receipt, command.Paid!, now)
            && !_receipts.HasOneFor(receipt);
        return command.PeerId == Self
            ? null
            : new CallRecorded(
                command.PeerId,
                command.Ok,
                command.Paid is not null,
                now,
                isOurs ? receipt! with { SessionId = command.SessionId?.Value } : null
            );
    }

    /// <summary>As above, for calls in a row: a receipt counts once among them, too.</summary>
    public IReadOnlyList<CallRecorded> Decide(IEnumerable<ReputationCommands.Called> commands, DateTimeOffset now)
    {
        var (state, calls) = (this, new List<CallRecorded>());
        foreach (var command in commands)
        {
            if (state.Decide(command, now) is { } call)
            {
                calls.Add(call);
                state = state.WithReceipt(call.Receipt);
            }
        }

        return calls;
    }

    /// <summary>
    /// The rating; null when it changes nothing, when its rater rates itself or this peer, or when memory is full and neither rater nor ratee is
    /// known.
    /// </summary>
    public RatingAccepted? Decide(VerifiedRating verified, DateTimeOffset now) =>
        verified.Rater == verified.Ratee
        || verified.Ratee == Self
        || (_peers.Count >= ReputationLimits.Peers && !_peers.ContainsKey(verified.Ratee) && !Trusts(verified.Rater, now))
        || Rated(Of(verified.Ratee), verified.Rater, verified.Entry, now).Ratings == Of(verified.Ratee).Ratings
            ? null
            : new RatingAccepted(verified.Ratee, verified.Rater, verified.Entry, now);

    /// <summary>
    /// This peer's own ratings, which count here in full whatever was paid; and the receipts with which they are gossiped, at most one per peer and
    /// none that others would reject as too old.
    /// </summary>
    /// <param name="command">Whom and how.</param>
    /// <param name="stamp">The rating's, greater than all before.</param>
    /// <param name="now">The time.</param>
    public (IReadOnlyList<RatingAccepted> Events, IReadOnlyList<VerifiedReceipt> Receipts, Refusal? Refusal) Decide(
        ReputationCommands.Rate command,
        ulong stamp,
        DateTimeOffset now
    )
    {
        if (new[] { command.PeerId, command.SessionId?.Value, command.RequestId }.Count(given => given is not null) != 1)
        {
            return Refused("Give exactly one of peerId, sessionId and requestId.");
        }

        if (double.IsNaN(command.Value) || command.Value is < -1 or > 1)
        {
            return Refused("value is -1 (bad) to 1 (good).");
        }

        if (command.PeerId == Self)
        {
            return Refused("A peer does not rate itself.");
        }

        var receipts = Receipts
            .Where(r => command.PeerId is { } peer ? r.Payee == peer : IsOn(r, ScopeOf(command), command.SessionId?.Value ?? command.RequestId))
            .GroupBy(r => r.Payee, StringComparer.Ordinal)
            .Select(g => g.Last())
            .ToList();
        var peers = command.PeerId is { } named ? [named] : receipts.ConvertAll(r => r.Payee);
        return peers.Count == 0
            ? Refused("No receipt of such a payment is held; rate the provider by its peerId.")
            : (
                peers.ConvertAll(p => new RatingAccepted(p, Self, new RatingEntry(OwnRatingId, command.Value, (ulong)RatingBook.FullMicros, now, stamp), now)
                {
                    Scope = ScopeOf(command),
                    RatedId = command.SessionId?.Value ?? command.RequestId,
                }),
                [.. receipts.Where(r => Ratings.IsFresh(r, now))],
                null
            );

        static (IReadOnlyList<RatingAccepted>, IReadOnlyList<VerifiedReceipt>, Refusal?) Refused(string message) =>
            ([], [], new Refusal(ErrorCodes.InvalidParams, message));
    }

    /// <summary>Which calls the agent rates.</summary>
    public static RatingScope ScopeOf(ReputationCommands.Rate command) =>
        command.PeerId is not null ? RatingScope.OfPeer
        : command.SessionId is not null ? RatingScope.OfSession
        : RatingScope.OfCall;

    /// <summary>The state after an event.</summary>
    public ReputationState Apply(IReputationEvent e) =>
        (
            e switch
            {
                ReplaysUpdated taken => taken.Replays.Aggregate(this, (state, replay) =>
                    state.With(replay.PeerId, p => p.Replayed(taken.Source, new Tally(replay.Agreed, replay.Disagreed), taken.At))
                ),
                CallRecorded call => With(call.PeerId, p =>
                        p with
                        {
                            Calls = (p.Calls * TrustRules.Faded(call.At - p.CallsAt)) + (call.Ok ? new Tally(1, 0) : new Tally(0, 1)),
                            CallsAt = call.At,
                            PaidCalls = p.PaidCalls + (call.Paid ? 1 : 0),
                        }
                    )
                    .WithReceipt(call.Receipt is { } receipt ? receipt with { Against = call.Ok ? 0 : 1 } : null),
                RatingAccepted rating => With(rating.Ratee, p => Rated(p, rating.Rater, rating.Entry, rating.At)).ApplyToCalls(rating),
                _ => throw new ArgumentOutOfRangeException(nameof(e), e, "Not an event of reputation."),
            }
        ).Bounded(e.At);

    /// <summary>The state with a peer's record as a snapshot held it.</summary>
    public ReputationState Restored(string peerId, PeerExperience record) => With(peerId, _ => record);

    /// <summary>The state with one more receipt, if there is one.</summary>
    public ReputationState WithReceipt(VerifiedReceipt? receipt) =>
        receipt is null ? this : new ReputationState(Self, Confirmations, _peers, _ratings, _receipts.With(receipt));

    private static bool IsOn(VerifiedReceipt receipt, RatingScope scope, string? id) =>
        scope switch
        {
            RatingScope.OfPeer => true,
            RatingScope.OfSession => receipt.SessionId == id,
            RatingScope.OfCall => receipt.Content.RequestId == id,
            _ => false,
        };

    /// <summary>The agent's rating of calls replaces whether they gave a result.</summary>
    private ReputationState ApplyToCalls(RatingAccepted rating)
    {
        if (rating.Scope == RatingScope.Automatic)
        {
            return this;
        }

        var (against, record, moved) = ((1 - rating.Entry.Value) / 2, Of(rating.Ratee), 0.0);
        var receipts = Receipts.ToBuilder();
        for (var i = 0; i < receipts.Count; i++)
        {
            if (receipts[i].Payee == rating.Ratee && IsOn(receipts[i], rating.Scope, rating.RatedId))
            {
                moved += (against - receipts[i].Against) * TrustRules.Faded(record.CallsAt - receipts[i].PaidAt);
                receipts[i] = receipts[i] with { Against = against };
            }
        }

        // A rating of a peer is of all its calls, also those without a receipt.
        moved =
            rating.Scope == RatingScope.OfPeer
                ? (record.Calls.Count * against) - record.Calls.Against
                : Math.Clamp(moved, -record.Calls.Against, record.Calls.For);
        var next = With(rating.Ratee, p => p with { Calls = new Tally(p.Calls.For - moved, p.Calls.Against + moved) });
        return new ReputationState(Self, Confirmations, next._peers, next._ratings, _receipts with { OldestFirst = receipts.ToImmutable() });
    }

    /// <summary>
    /// Resets authors that a report does not name. Only for recent outcomes: there an author is left out when it published nothing recently.
    /// Elsewhere it is left out when it cannot be compared any more, and its counts stay valid.
    /// </summary>
    private IEnumerable<Replay> Ended(string source) => _peers.Where(p => p.Value.Replays.ContainsKey(source)).Select(p => new Replay(p.Key, 0, 0));

    /// <summary>Otherwise the payee would decide the weight of its customers' ratings.</summary>
    private static bool IsTrue(VerifiedReceipt receipt, PaidCall paid, DateTimeOffset now)
    {
        var amount = receipt.Content.AmountMicro;
        return receipt.Content.Currency == paid.Cost.Currency.ToString()
            && Ratings.IsOf(receipt, paid.Since, now)
            && (amount == paid.Cost.MicroUnits || (paid.InParts && amount < paid.Cost.MicroUnits));
    }

    private PeerExperience Rated(PeerExperience ratee, string rater, RatingEntry entry, DateTimeOffset at) =>
        ratee with
        {
            Ratings = ratee.Ratings.With(rater, entry, Self, r => Trusts(r, at)),
        };

    private ReputationState With(string peerId, Func<PeerExperience, PeerExperience> change)
    {
        var before = Of(peerId);
        var after = change(before);
        return new ReputationState(Self, Confirmations, _peers.SetItem(peerId, after), _ratings - before.Ratings.Count + after.Ratings.Count, _receipts);
    }

    private ReputationState Bounded(DateTimeOffset now)
    {
        var state = this;
        if (_peers.Count > ReputationLimits.Peers)
        {
            var forgotten = Eviction.Peers(this, _peers.Count - ReputationLimits.Peers, now).ToList();
            state = new ReputationState(Self, Confirmations, _peers.RemoveRange(forgotten), _ratings - forgotten.Sum(p => Of(p).Ratings.Count), _receipts);
        }

        return state._ratings <= ReputationLimits.Ratings
            ? state
            : Eviction
                .Ratings(state, RatingsAfterEviction, now)
                .Aggregate(state, (kept, ratings) => kept.With(ratings.Key, p => p with { Ratings = p.Ratings.Without(ratings) }));
    }
}
