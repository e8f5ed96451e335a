using System.Collections.Immutable;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Network.Reputation;

/// <summary>A payer's rating of a call, backed by the payee's receipt.</summary>
/// <param name="ReceiptId">The id of the paid request. Each payment backs one rating.</param>
/// <param name="Value">The rating, from −1 to 1.</param>
/// <param name="PaidMicroUnits">The amount paid, in micro-units.</param>
/// <param name="PaidAt">The time when the payee signed the receipt.</param>
/// <param name="Stamp">
/// The time when the payer signed the rating, encoded by <see cref="Ratings.EncodeStamp"/>. A later rating for the same receipt replaces this rating.
/// </param>
internal sealed record RatingEntry(string ReceiptId, double Value, ulong PaidMicroUnits, DateTimeOffset PaidAt, ulong Stamp)
{
    /// <summary>
    /// The time when the payer signed the rating. The rating loses weight as it ages, starting from this time. The timestamp of the payment receipt is not
    /// used, because the payee controls that timestamp.
    /// </summary>
    public DateTimeOffset RatedAt => Ratings.DecodeStamp(Stamp);

    /// <summary>Specifies whether the rating was created automatically or by an agent, and which calls it applies to.</summary>
    public RatingScope Scope { get; init; }

    /// <summary>
    /// A hex tag that identifies the payer's session, or an empty string if the call had no session. All calls in one session have the same tag.
    /// </summary>
    public string Session { get; init; } = "";

    /// <summary>The ID of the circle record that holds the rating, or null. Such a rating is a view of the record store, and is not persisted again.</summary>
    public string? RecordId { get; init; }

    /// <summary>
    /// Whether this entry is an agent's rating of a whole session or peer, instead of a single call. Such a rating is published with the receipt of one of the
    /// calls. The rating is then stored twice: once for that call alone, and once for all the calls. This property is true only for the entry that covers all
    /// the calls.
    /// </summary>
    public bool IsMultiCall => Scope is RatingScope.OfSession or RatingScope.OfPeer && PaidMicroUnits == 0;

    /// <summary>
    /// The sort key that decides between two ratings of the same call. The rating with the greater key is used. A rating given by an agent wins over an
    /// automatic one. Between ratings of the same kind, the later one wins. If the times are also equal, the less favorable one wins.
    /// </summary>
    public (bool, ulong, double) Precedence => (Scope != RatingScope.Automatic, Stamp, -Value);

    /// <summary>
    /// If this rating is for a whole session or peer, a copy of it that applies to all of the corresponding calls. Null if only a single call was rated.
    /// </summary>
    internal RatingEntry? AsMultiCall =>
        Scope switch
        {
            RatingScope.OfSession when Session.Length > 0 => this with { ReceiptId = "session:" + Session, PaidMicroUnits = 0 },
            RatingScope.OfPeer => this with { ReceiptId = "peer:", PaidMicroUnits = 0 },
            _ => null,
        };

    /// <summary>
    /// Returns true if this rating applies to the given call. Use this method only if the rating covers all calls in a session or all calls to a peer.
    /// </summary>
    public bool Covers(RatingEntry call) => Scope == RatingScope.OfPeer ? Stamp >= call.Stamp : Session == call.Session;
}

/// <summary>One rater's opinion of a provider.</summary>
/// <param name="Rater">The rater's peer ID.</param>
/// <param name="Tally">The mean of the rater's ratings. Its count is at most 1, whatever the rater has paid.</param>
/// <param name="IsJudged">Whether the rater has judged an answer. Otherwise the vote shows only whether calls returned a result.</param>
internal readonly record struct Vote(string Rater, Tally Tally, bool IsJudged)
{
    /// <summary>The shares of good and bad calls that the vote reports. A rating of 0 means that every second call was bad.</summary>
    public Tally Outcomes { get; init; }
}

/// <summary>
/// An immutable collection of the ratings that one peer has received, grouped by rater. The contents do not depend on the order in which ratings arrive, and
/// duplicates have no effect. This holds as long as there are at most <see cref="MaxUntrustedRaters"/> untrusted raters and <see cref="MaxTrustedRaters"/>
/// trusted raters.
/// </summary>
internal sealed record RatingBook
{
    /// <summary>The maximum number of trusted raters. Beyond this limit, the raters with the oldest ratings are evicted.</summary>
    public const int MaxTrustedRaters = 256;

    /// <summary>
    /// The maximum number of untrusted raters. The limit is low because their ratings count for little and an attacker can create any number of peer
    /// identities.
    /// </summary>
    public const int MaxUntrustedRaters = 32;

    /// <summary>
    /// The maximum number of ratings per rater. The limit applies separately to ratings of single calls and to ratings of whole sessions or peers. Beyond this
    /// limit, the oldest ratings are evicted.
    /// </summary>
    public const int MaxPerRater = 16;

    /// <summary>A book with no ratings.</summary>
    public static RatingBook Empty { get; } = new();

    /// <summary>The ratings, by rater and receipt id.</summary>
    public ImmutableSortedDictionary<string, ImmutableSortedDictionary<string, RatingEntry>> Raters { get; init; } =
        ImmutableSortedDictionary.Create<string, ImmutableSortedDictionary<string, RatingEntry>>(StringComparer.Ordinal);

    /// <summary>The total number of ratings.</summary>
    public int Count => Raters.Values.Sum(entries => entries.Count);

    /// <summary>Restores a book from snapshot data.</summary>
    public static RatingBook Restore(IEnumerable<(string Rater, IEnumerable<RatingEntry> Entries)> raters) =>
        Empty with
        {
            Raters = Empty.Raters.AddRange(
                raters.Select(r =>
                    KeyValuePair.Create(
                        r.Rater,
                        ImmutableSortedDictionary.CreateRange(StringComparer.Ordinal, r.Entries.Select(e => KeyValuePair.Create(e.ReceiptId, e)))
                    )
                )
            ),
        };

    /// <summary>Adds a rating. Returns the same instance if the rating changes nothing or would be evicted immediately.</summary>
    /// <param name="rater">The rater's peer id.</param>
    /// <param name="entry">The rating to add.</param>
    /// <param name="self">This peer's id. Ratings by this peer are never evicted.</param>
    /// <param name="isTrusted">A predicate that returns whether a rater is trusted.</param>
    public RatingBook With(string rater, RatingEntry entry, string self, Func<string, bool> isTrusted)
    {
        var known = Raters.GetValueOrDefault(rater) ?? ImmutableSortedDictionary.Create<string, RatingEntry>(StringComparer.Ordinal);
        var entries = With(known, entry);
        if (entry.AsMultiCall is { } multiCall)
        {
            entries = With(entries, multiCall);
        }

        if (ReferenceEquals(entries, known))
        {
            return this;
        }

        var raters = Raters.SetItem(rater, entries);
        if (raters.Count <= MaxUntrustedRaters)
        {
            return this with { Raters = raters };
        }

        var ranked = raters
            .Where(r => r.Key != self)
            .OrderByDescending(r => r.Value.Values.Max(e => e.Stamp))
            .ThenByDescending(r => r.Key, StringComparer.Ordinal)
            .Select(r => r.Key)
            .ToLookup(isTrusted);
        List<string> evicted = [.. ranked[true].Skip(MaxTrustedRaters), .. ranked[false].Skip(MaxUntrustedRaters)];
        return evicted.Contains(rater) && !Raters.ContainsKey(rater) ? this : this with { Raters = raters.RemoveRange(evicted) };
    }

    /// <summary>Returns the book with the given ratings removed.</summary>
    public RatingBook Without(IEnumerable<(string Rater, string ReceiptId)> ratings)
    {
        var raters = Raters.ToBuilder();
        foreach (var receiptIds in ratings.GroupBy(r => r.Rater, r => r.ReceiptId, StringComparer.Ordinal))
        {
            var remaining = raters[receiptIds.Key].RemoveRange(receiptIds);
            if (remaining.IsEmpty)
            {
                raters.Remove(receiptIds.Key);
            }
            else
            {
                raters[receiptIds.Key] = remaining;
            }
        }

        return this with
        {
            Raters = raters.ToImmutable(),
        };
    }

    /// <summary>Returns one vote for each rater. Amounts have no effect, because credit and payments between an attacker's identities are free.</summary>
    /// <param name="now">The current time, used to decay older ratings.</param>
    public IEnumerable<Vote> GetVotes(DateTimeOffset now)
    {
        foreach (var (rater, entries) in Raters)
        {
            var good = 0.0;
            var bad = 0.0;
            var total = 0.0;
            List<RatingEntry> multiCall = [.. entries.Values.Where(e => e.IsMultiCall)];
            foreach (var entry in entries.Values.Where(e => !e.IsMultiCall))
            {
                var decay = EvidenceDecay.GetFactor(now - entry.RatedAt);
                var value = multiCall.Where(rating => rating.Covers(entry)).Append(entry).MaxBy(rating => rating.Precedence)!.Value;
                good += decay * Math.Max(0, value);
                bad += decay * Math.Max(0, -value);
                total += decay;
            }

            var isJudged = entries.Values.Any(entry => entry.Scope != RatingScope.Automatic);
            var scale = 1 / Math.Max(1, total);
            var mixed = (total - good - bad) / 2;
            yield return new Vote(rater, new Tally(good, bad) * scale, isJudged) { Outcomes = new Tally(good + mixed, bad + mixed) * scale };
        }
    }

    private static ImmutableSortedDictionary<string, RatingEntry> With(ImmutableSortedDictionary<string, RatingEntry> entries, RatingEntry entry)
    {
        if (entries.TryGetValue(entry.ReceiptId, out var known) && known.Precedence.CompareTo(entry.Precedence) >= 0)
        {
            return entries;
        }

        var next = entries.SetItem(entry.ReceiptId, entry);
        if (next.Count <= MaxPerRater || next.Values.Count(e => e.IsMultiCall == entry.IsMultiCall) <= MaxPerRater)
        {
            return next;
        }

        var oldest = next
            .Values.Where(e => e.IsMultiCall == entry.IsMultiCall)
            .OrderBy(e => e.Stamp)
            .ThenBy(e => e.ReceiptId, StringComparer.Ordinal)
            .First()
            .ReceiptId;
        return oldest == entry.ReceiptId ? entries : next.Remove(oldest);
    }
}
