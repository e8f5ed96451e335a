using System.Collections.Immutable;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Records;
using Hyperspace.Contracts.Reputation;
using Hyperspace.Contracts.Tools;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Network.Reputation;

/// <summary>
/// The immutable evidence that this peer has collected about other peers. The <see cref="TrustTable"/> is computed from this evidence. The numbers of peers and
/// ratings are limited by <see cref="ReputationLimits.MaxPeers"/> and <see cref="ReputationLimits.MaxRatings"/>. Above these limits, the entries with the least
/// evidence are evicted (see <see cref="ReputationEviction"/>).
/// </summary>
internal sealed class ReputationState
{
    private const string LocalRatingId = "own";

    // Evict in batches, because each eviction ranks all ratings.
    private const int RatingsAfterEviction = ReputationLimits.MaxRatings / 8 * 7;
    private readonly ImmutableDictionary<string, PeerEvidence> _peers;
    private readonly int _ratingCount;
    private readonly ReceiptHistory _receipts;
    private readonly Settings _settings;

    private ReputationState(Settings settings, ImmutableDictionary<string, PeerEvidence> peers, int ratings, ReceiptHistory receipts)
    {
        _settings = settings;
        _peers = peers;
        _ratingCount = ratings;
        _receipts = receipts;
    }

    /// <summary>This peer's id. A peer always trusts itself and never rates itself.</summary>
    public string Self => _settings.Self;

    /// <summary>
    /// The number of peers that must agree with an author's published outcomes before the author counts as confirmed. The outcomes of unconfirmed authors are
    /// ignored (quarantined), but only once the local peer trusts at least this many peers.
    /// </summary>
    public int RequiredConfirmations => _settings.Confirmations;

    /// <summary>The evidence, by peer id.</summary>
    public IReadOnlyDictionary<string, PeerEvidence> Peers => _peers;

    /// <summary>The receipts for this peer's payments, oldest first.</summary>
    public ImmutableList<SignedReceipt> Receipts => _receipts.OldestFirst;

    /// <summary>Creates a state with no evidence.</summary>
    /// <param name="self">This peer's id.</param>
    /// <param name="confirmations">The value of <see cref="RequiredConfirmations"/>.</param>
    /// <param name="directory">The user's trust decisions, or null if only evidence counts.</param>
    public static ReputationState Empty(string self, int confirmations, IPeerDirectory? directory = null) =>
        new(new Settings(self, confirmations, directory), ImmutableDictionary.Create<string, PeerEvidence>(StringComparer.Ordinal), 0, ReceiptHistory.Empty);

    /// <summary>Returns the evidence about a peer, which is empty for an unknown peer.</summary>
    public PeerEvidence GetEvidence(string peerId) => _peers.GetValueOrDefault(peerId) ?? PeerEvidence.Empty;

    /// <inheritdoc cref="CurrentTrust.GetAssignedWeight"/>
    public double? GetAssignedWeight(string peerId) => CurrentTrust.GetAssignedWeight(_settings.Directory, peerId);

    /// <summary>Returns whether a peer is subject to the quotas for strangers.</summary>
    public bool IsStranger(string peerId) => peerId != Self && _settings.Directory?.IsTrusted(peerId) == false;

    /// <summary>Returns true if the user trusts a peer, or if the peer has earned any trust and is not blocked.</summary>
    public bool IsTrusted(string peerId, DateTimeOffset now) =>
        peerId == Self || (GetAssignedWeight(peerId) ?? AuthorTrustRules.GetRawScore(GetEvidence(peerId), RequiredConfirmations, now)) > 0;

    /// <summary>Returns the votes that count toward a provider's reputation. Strangers' ratings cannot lower the reputation of a trusted provider.</summary>
    public IEnumerable<Vote> GetVotes(string provider, DateTimeOffset now)
    {
        var isTrusted = GetAssignedWeight(provider) > 0;
        return GetEvidence(provider).Ratings.GetVotes(now).Where(vote => GetAssignedWeight(vote.Rater) != 0 && !(isTrusted && IsStranger(vote.Rater)));
    }

    /// <summary>
    /// Handles a report on the reliability of other peers' published outcomes. Returns the event to persist, or null if nothing changed. The event lists only
    /// the peers whose counts of agreement and disagreement changed. It omits peers that would be evicted immediately because too many are already tracked.
    /// </summary>
    public ReplaysUpdated? Decide(ReputationCommands.Replayed command, DateTimeOffset now)
    {
        var changed = command
            .Replays.Where(r => r.PeerId != Self && double.IsFinite(r.Agreed) && double.IsFinite(r.Disagreed) && r.Agreed >= 0 && r.Disagreed >= 0)
            .Concat(command.Source == ReplaySources.Recent ? ResetAuthors(command.Source) : [])
            .DistinctBy(r => r.PeerId, StringComparer.Ordinal)
            .Where(r => GetEvidence(r.PeerId).Replays.GetValueOrDefault(command.Source) != new Tally(r.Agreed, r.Disagreed))
            .ToList();
        if (changed.Count(r => !_peers.ContainsKey(r.PeerId)) > ReputationLimits.MaxPeers - _peers.Count)
        {
            var after = Apply(new ReplaysUpdated(command.Source, changed, now));
            changed.RemoveAll(r => !after._peers.ContainsKey(r.PeerId));
        }

        return changed.Count > 0 ? new ReplaysUpdated(command.Source, changed, now) : null;
    }

    /// <summary>
    /// Returns the event that updates each author's totals of correct and incorrect predictions, or null if nothing changes. An outcome that an author
    /// published counts as a correct prediction if this peer later observes the same outcome.
    /// </summary>
    public ReplaysUpdated? Decide(ReputationCommands.Predicted command, DateTimeOffset now)
    {
        var source = ReplaySources.Predictions(command.Source);
        var totals = new List<Replay>();
        foreach (var added in command.Added.GroupBy(replay => replay.PeerId, StringComparer.Ordinal))
        {
            var known = GetEvidence(added.Key).Replays.GetValueOrDefault(source);
            var total = added.Aggregate(known, (sum, replay) => sum + new Tally(replay.Agreed, replay.Disagreed));
            totals.Add(new Replay(added.Key, total.For, total.Against));
        }

        return Decide(new ReputationCommands.Replayed(source, [.. totals]), now);
    }

    /// <summary>
    /// Returns the event that records a finished call, or null if this peer called itself. The event includes the call's receipt only if the receipt matches
    /// the payment's parties, amount and time.
    /// </summary>
    public CallRecorded? Decide(ReputationCommands.CallCompleted command, DateTimeOffset now)
    {
        if (command.PeerId == Self)
        {
            return null;
        }

        var receipt = command.Paid?.Receipt is { } bytes ? Ratings.ReadOwnReceipt(bytes) : null;
        var isValidReceipt =
            receipt is not null
            && receipt.Payee == command.PeerId
            && receipt.Content.Payer == Self
            && MatchesPayment(receipt, command.Paid!, now)
            && !_receipts.ContainsRequest(receipt);
        return new CallRecorded(
            command.PeerId,
            command.Ok,
            command.Paid is not null,
            now,
            isValidReceipt ? receipt! with { SessionId = command.SessionId?.Value, Audience = GetAudience(receipt) } : null
        )
        {
            IsRejected = command.IsRejected,
            IsTask = command.IsTask,
        };
    }

    /// <summary>Returns the receipt that backs a rating of a provider as a whole, or null if this peer has none that the network accepts.</summary>
    public SignedReceipt? FindRatable(string payee, DateTimeOffset now) => FindRatable(Receipts.Where(receipt => receipt.Payee == payee), now);

    /// <summary>Returns the events for a batch of finished calls. A receipt that occurs more than once in the batch counts only once.</summary>
    public IReadOnlyList<CallRecorded> Decide(IEnumerable<ReputationCommands.CallCompleted> commands, DateTimeOffset now)
    {
        var requests = new HashSet<(string Payee, string RequestId)>();
        var calls = new List<CallRecorded>();
        foreach (var command in commands)
        {
            if (Decide(command, now) is { } call)
            {
                var isRepeated = call.Receipt is { } receipt && !requests.Add((receipt.Payee, receipt.Content.RequestId));
                calls.Add(isRepeated ? call with { Receipt = null } : call);
            }
        }

        return WithoutBadSignatures(calls);
    }

    // Each payee's newest receipt is verified, and the others only if it fails. A payee can therefore displace receipts only by adding one that backs a rating.
    private static List<CallRecorded> WithoutBadSignatures(List<CallRecorded> calls)
    {
        var newest = calls.Select(call => call.Receipt).OfType<SignedReceipt>().Reverse().DistinctBy(receipt => receipt.Payee);
        var suspects = newest.Where(receipt => !Ratings.IsAuthentic(receipt)).Select(receipt => receipt.Payee).ToHashSet();
        return calls.ConvertAll(call =>
            call.Receipt is { } receipt && suspects.Contains(receipt.Payee) && !Ratings.IsAuthentic(receipt) ? call with { Receipt = null } : call
        );
    }

    /// <summary>
    /// Returns the event that records a received rating, or null if the rating is ignored. A rating is ignored if it changes nothing, if it is a self-rating,
    /// or if it rates the local peer. Once the limit on tracked peers is reached, an untrusted rater's rating of an unknown peer is also ignored.
    /// </summary>
    public RatingAccepted? Decide(VerifiedRating verified, DateTimeOffset now)
    {
        if (verified.Rater == verified.Ratee || verified.Ratee == Self)
        {
            return null;
        }

        var needsEviction = _peers.Count >= ReputationLimits.MaxPeers && !_peers.ContainsKey(verified.Ratee);
        if (needsEviction && !IsTrusted(verified.Rater, now))
        {
            return null;
        }

        var before = GetEvidence(verified.Ratee);
        var after = AddRating(before, verified.Rater, verified.Entry, now);
        return after.Ratings == before.Ratings ? null : new RatingAccepted(verified.Ratee, verified.Rater, verified.Entry, now);
    }

    /// <summary>
    /// Returns the events that record a rating by a local agent. Locally, such a rating counts even without a payment. Also returns the
    /// receipts that are needed to publish the rating, at most one per rated peer. Receipts that are too old to be accepted by the network are left out.
    /// </summary>
    /// <param name="command">The rating request.</param>
    /// <param name="stamp">The rating's stamp, which must be greater than all earlier stamps.</param>
    /// <param name="now">The current time.</param>
    public (IReadOnlyList<RatingAccepted> Events, IReadOnlyList<SignedReceipt> Receipts, Refusal? Refusal) Decide(
        ReputationCommands.Rate command,
        ulong stamp,
        DateTimeOffset now
    )
    {
        if (new[] { command.PeerId, command.SessionId?.Value, command.RequestId }.Count(given => given is not null) != 1)
        {
            return Refused("Specify exactly one of peerId, sessionId and requestId.");
        }

        if (double.IsNaN(command.Value) || command.Value is < -1 or > 1)
        {
            return Refused("Invalid value: expected a number from -1 (bad) to 1 (good).");
        }

        if (command.PeerId == Self)
        {
            return Refused("A peer cannot rate itself.");
        }

        var scope = GetScope(command);
        var ratedId = command.SessionId?.Value ?? command.RequestId;
        var receipts = Receipts
            .Where(r => command.PeerId is { } peer ? r.Payee == peer : IsInScope(r, scope, ratedId))
            .GroupBy(r => r.Payee, StringComparer.Ordinal)
            .Where(ofPayee => ofPayee.Any(Ratings.IsAuthentic))
            .ToList();
        var peers = command.PeerId is { } named
            ? [named]
            : receipts.Select(ofPayee => ofPayee.Key).Union(command.Workers.Where(worker => worker != Self)).ToList();
        if (peers.Count == 0)
        {
            return Refused("No receipt was found for this session or request. Rate the provider by its peerId instead.");
        }

        var entry = new RatingEntry(LocalRatingId, command.Value, PaidMicroUnits: 1, now, stamp);
        var events = peers.ConvertAll(ratee => new RatingAccepted(ratee, Self, entry, now) { Scope = scope, RatedId = ratedId });
        var ratable = receipts.Select(ofPayee => FindRatable(ofPayee, now)).OfType<SignedReceipt>().ToList();
        return (events, ratable, null);

        static (IReadOnlyList<RatingAccepted>, IReadOnlyList<SignedReceipt>, Refusal?) Refused(string message) =>
            ([], [], new Refusal(ErrorCodes.InvalidParams, message));
    }

    /// <summary>Returns the scope of a rating request: one call, a whole session or a whole peer.</summary>
    public static RatingScope GetScope(ReputationCommands.Rate command)
    {
        if (command.PeerId is not null)
        {
            return RatingScope.OfPeer;
        }

        if (command.SessionId is not null)
        {
            return RatingScope.OfSession;
        }

        return RatingScope.OfCall;
    }

    /// <summary>Returns the state after applying an event.</summary>
    public ReputationState Apply(ReputationEvent e)
    {
        var next = e switch
        {
            ReplaysUpdated updated => updated.Replays.Aggregate(this, (state, replay) =>
                state.With(replay.PeerId, p => p.WithReplay(updated.Source, new Tally(replay.Agreed, replay.Disagreed), updated.At))
            ),
            CallRecorded call => ApplyCall(call),
            AnswersJudgedWrong judged => ApplyToCalls(judged),
            RatingAccepted rating => With(rating.Ratee, p => AddRating(p, rating.Rater, rating.Entry, rating.At)).ApplyToCalls(rating),
        };
        return next.EnforceLimits(e.At);
    }

    /// <summary>Returns the state with a peer's evidence restored from a snapshot.</summary>
    public ReputationState WithRestoredPeer(string peerId, PeerEvidence record) => With(peerId, _ => record);

    /// <summary>Returns a view of the state in which workers' answers count only as this peer has rated them.</summary>
    public ReputationState WithJudgements(OutcomeLog outcomes)
    {
        var byPeer = outcomes
            .List(OutcomeKind.Worker)
            .Where(history => history.Reporter == Self)
            .ToLookup(history => new ToolId(history.Subject).GetProvider());
        var state = this;
        foreach (var peerId in _peers.Where(peer => peer.Value.Answers > 0 || byPeer.Contains(peer.Key)).Select(peer => peer.Key))
        {
            var days = byPeer[peerId].SelectMany(history => history.Days).ToLookup(day => day.Result, day => day.Count * GetWeight(day.Day));
            var latest = byPeer[peerId]
                .SelectMany(history => history.Judgements)
                .ToLookup(rating => Outcome.ResultOf(rating.Score), rating => GetWeight(rating.Day));
            state = state.With(peerId, evidence => evidence.WithRatedAnswers(ToTally(days), ToTally(latest), days[OutcomeResult.Used].Sum()));
        }

        return state;

        static Tally ToTally(ILookup<OutcomeResult, double> weights) => new(weights[OutcomeResult.Succeeded].Sum(), weights[OutcomeResult.Failed].Sum());

        double GetWeight(DateOnly day) => EvidenceDecay.GetFactor(TimeSpan.FromDays(outcomes.Today.DayNumber - day.DayNumber));
    }

    /// <summary>Returns the state without the ratings from the circle records whose IDs match a predicate.</summary>
    public ReputationState WithoutRecords(Func<string, bool> matches)
    {
        var ratingsByPeer =
            from peer in _peers
            from rater in peer.Value.Ratings.Raters
            from entry in rater.Value.Values
            where entry.RecordId is not null && matches(entry.RecordId)
            group (rater.Key, entry.ReceiptId) by peer.Key;
        return ratingsByPeer.Aggregate(this, (state, ratings) => state.With(ratings.Key, p => p with { Ratings = p.Ratings.Without(ratings) }));
    }

    /// <summary>Returns the state with a receipt added, or the same instance if the receipt is null.</summary>
    public ReputationState WithReceipt(SignedReceipt? receipt) =>
        receipt is null ? this : new ReputationState(_settings, _peers, _ratingCount, _receipts.Add(receipt));

    private ReputationState ApplyCall(CallRecorded call)
    {
        var failureWeight = call.Ok ? 0 : 1;
        var decay = EvidenceDecay.GetFactor(call.At - GetEvidence(call.PeerId).CallsUpdatedAt);
        var rejection = call.IsRejected ? 1 : 0;
        var offset = call.Ok ? 1.0 / ReputationLimits.AnswersPerRejection : 0;
        var next = With(call.PeerId, p =>
            p with
            {
                Calls = (p.Calls * decay) + (call.IsRejected ? default : Tally.FromOutcome(call.Ok)),
                ConfidentialFailures = p.ConfidentialFailures.SetItems(p.ConfidentialFailures.Select(f => KeyValuePair.Create(f.Key, f.Value * decay))),
                Rejections = Math.Max(0, (p.Rejections * decay) + rejection - offset),
                Answers = (p.Answers * decay) + (call is { IsTask: true, Ok: true } ? 1 : 0),
                CallsUpdatedAt = call.At,
                PaidCalls = p.PaidCalls + (call.Paid ? 1 : 0),
            }
        );
        return next.WithReceipt(call.Receipt is { } receipt ? receipt with { FailureWeight = failureWeight } : null);
    }

    // A payee must not escape a rating by sending a bad signature after good ones.
    private SignedReceipt? FindRatable(IEnumerable<SignedReceipt> oldestFirst, DateTimeOffset now) =>
        oldestFirst.Reverse().FirstOrDefault(r => Ratings.CanRate(r, now)) is { } receipt ? receipt with { Audience = GetAudience(receipt) } : null;

    // A payment stays in its circle after the payee leaves. An older payment moves into the circle when the payee joins.
    private Audience GetAudience(SignedReceipt receipt) =>
        receipt.Audience.IsPublic ? _settings.Directory?.GetPaymentAudience(receipt.Payee) ?? Audience.Public : receipt.Audience;

    private static bool IsInScope(SignedReceipt receipt, RatingScope scope, string? id) =>
        scope switch
        {
            RatingScope.OfPeer => true,
            RatingScope.OfSession => receipt.SessionId == id,
            RatingScope.OfCall => receipt.Content.RequestId == id,
            _ => false,
        };

    /// <summary>Applies a run's verdict to its calls. A paid call that has the same verdict from its session does not count again.</summary>
    private ReputationState ApplyToCalls(AnswersJudgedWrong judged)
    {
        var against = judged.Count > 0 ? 1 : 0;
        var receipts = Receipts.ToBuilder();
        var paid = Receipts
            .Index()
            .Where(receipt => judged.SessionId is not null && receipt.Item.Payee == judged.PeerId && receipt.Item.SessionId == judged.SessionId)
            .OrderBy(receipt => receipt.Item.FailureWeight == against)
            .Take(Math.Abs(judged.Count))
            .ToList();
        paid.ForEach(receipt => receipts[receipt.Index] = receipt.Item with { FailureWeight = against });
        var moved = paid.Sum(receipt => against - receipt.Item.FailureWeight) + (Math.Sign(judged.Count) * (Math.Abs(judged.Count) - paid.Count));
        var next = With(judged.PeerId, p => p.WithWrongAnswers(moved, judged.Audience));
        return new ReputationState(_settings, next._peers, next._ratingCount, _receipts with { OldestFirst = receipts.ToImmutable() });
    }

    /// <summary>Applies a local agent's rating to the calls that it covers. The rating replaces each call's recorded outcome.</summary>
    private ReputationState ApplyToCalls(RatingAccepted rating)
    {
        if (rating.Scope == RatingScope.Automatic)
        {
            return this;
        }

        var against = (1 - rating.Entry.Value) / 2;
        var record = GetEvidence(rating.Ratee);
        var moved = 0.0;
        var receipts = Receipts.ToBuilder();
        for (var i = 0; i < receipts.Count; i++)
        {
            if (receipts[i].Payee == rating.Ratee && IsInScope(receipts[i], rating.Scope, rating.RatedId))
            {
                moved += (against - receipts[i].FailureWeight) * EvidenceDecay.GetFactor(record.CallsUpdatedAt - receipts[i].PaidAt);
                receipts[i] = receipts[i] with { FailureWeight = against };
            }
        }

        // A rating of a peer applies to all calls to that peer, including calls without a receipt. Answers to tasks have their own scores.
        var wrongAnswers = Math.Min(record.Answers, record.ConfidentialFailures.GetValueOrDefault(Audience.Private.Value));
        moved =
            rating.Scope == RatingScope.OfPeer
                ? (Math.Max(0, record.Calls.Count - record.Answers) * against) + wrongAnswers - record.Calls.Against
                : Math.Clamp(moved, -record.Calls.Against, record.Calls.For);
        var confidential = record.ConfidentialFailures;
        if (rating.Scope == RatingScope.OfPeer)
        {
            confidential = wrongAnswers > 0 ? confidential.Clear().Add(Audience.Private.Value, wrongAnswers) : confidential.Clear();
        }

        var next = With(rating.Ratee, p => p with { Calls = new Tally(p.Calls.For - moved, p.Calls.Against + moved), ConfidentialFailures = confidential });
        return new ReputationState(_settings, next._peers, next._ratingCount, _receipts with { OldestFirst = receipts.ToImmutable() });
    }

    /// <summary>
    /// Returns zero agreement counts for every author that was previously counted in one kind of comparison. This resets the authors that are missing from
    /// the latest comparison. It is used only for comparisons of recent results, where a missing author has published nothing recently. In other
    /// comparisons, a missing author's earlier counts remain valid.
    /// </summary>
    private IEnumerable<Replay> ResetAuthors(string source) => _peers.Where(p => p.Value.Replays.ContainsKey(source)).Select(p => new Replay(p.Key, 0, 0));

    /// <summary>
    /// Returns true if a receipt matches the currency, amount and time of the actual payment. The payee writes the receipt, and the payer
    /// publishes it with a rating. A member's clock is not checked.
    /// </summary>
    private bool MatchesPayment(SignedReceipt receipt, PaidCall paid, DateTimeOffset now)
    {
        var amount = receipt.Content.AmountMicro;
        return receipt.Content.Currency == paid.Cost.Currency.ToString()
            && (!GetAudience(receipt).IsPublic || Ratings.WasSignedDuring(receipt, paid.StartedAt, now))
            && (amount == paid.Cost.MicroUnits || (paid.IsStream && amount < paid.Cost.MicroUnits));
    }

    private PeerEvidence AddRating(PeerEvidence ratee, string rater, RatingEntry entry, DateTimeOffset at) =>
        ratee with
        {
            Ratings = ratee.Ratings.With(rater, entry, Self, r => IsTrusted(r, at)),
        };

    private ReputationState With(string peerId, Func<PeerEvidence, PeerEvidence> change)
    {
        var before = GetEvidence(peerId);
        var after = change(before);
        return new ReputationState(_settings, _peers.SetItem(peerId, after), _ratingCount - before.Ratings.Count + after.Ratings.Count, _receipts);
    }

    private ReputationState EnforceLimits(DateTimeOffset now)
    {
        var state = this;
        if (_peers.Count > ReputationLimits.MaxPeers)
        {
            var evicted = ReputationEviction.SelectPeers(this, _peers.Count - ReputationLimits.MaxPeers, now).ToList();
            state = new ReputationState(_settings, _peers.RemoveRange(evicted), _ratingCount - evicted.Sum(p => GetEvidence(p).Ratings.Count), _receipts);
        }

        if (state._ratingCount <= ReputationLimits.MaxRatings)
        {
            return state;
        }

        foreach (var ratings in ReputationEviction.SelectRatings(state, RatingsAfterEviction, now))
        {
            state = state.With(ratings.Key, evidence => evidence with { Ratings = evidence.Ratings.Without(ratings) });
        }

        return state;
    }

    private sealed record Settings(string Self, int Confirmations, IPeerDirectory? Directory);
}
