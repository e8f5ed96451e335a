using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Actors.Runtime.Search;

namespace Hyperspace.Actors.Memory.Placement;

/// <summary>Publishes this peer's ring record and term lists when they change, and renews them daily. This type is thread-safe.</summary>
/// <param name="identity">This peer's identity.</param>
/// <param name="clock">The clock for envelope timestamps.</param>
/// <param name="exchange">The exchange that announces the records.</param>
internal sealed class RingPublisher(PeerIdentity identity, HybridClock clock, PublicExchange exchange)
{
    private static readonly TimeSpan RenewalInterval = TimeSpan.FromDays(1);

    private readonly Lock _gate = new();
    private PlacementRing? _ring;
    private IReadOnlyList<uint> _terms = [];
    private DateTimeOffset _nextRenewal;

    /// <summary>Publishes the records that have changed.</summary>
    /// <param name="ring">This peer's ring.</param>
    /// <param name="notes">The texts of this peer's public notes, newest first. A peer that has never had public notes publishes nothing.</param>
    /// <param name="now">The current time.</param>
    public void Publish(PlacementRing ring, IReadOnlyList<string> notes, DateTimeOffset now)
    {
        lock (_gate)
        {
            if (notes.Count == 0 && _ring is null)
            {
                return;
            }

            var isRenewal = now.HasReached(_nextRenewal, RenewalInterval);
            if (isRenewal)
            {
                _nextRenewal = now + RenewalInterval;
            }

            if (isRenewal || ring != _ring)
            {
                exchange.Announce(RingRecords.SealRing(identity, ring.Members, clock.Next()));
            }

            var terms = SelectTerms(isRenewal ? [] : _terms, RankTerms(notes));
            for (var slot = 0; slot * RingRecords.TermsPerList < Math.Max(terms.Count, _terms.Count); slot++)
            {
                if (isRenewal || !GetList(terms, slot).SequenceEqual(GetList(_terms, slot)))
                {
                    exchange.Announce(RingRecords.SealTerms(identity, slot, GetList(terms, slot), clock.Next()));
                }
            }

            _ring = ring;
            _terms = terms;
        }
    }

    private static List<uint> RankTerms(IReadOnlyList<string> notes)
    {
        var counts = notes.SelectMany(note => SearchTokenizer.CountWords(note).Terms.Keys).CountBy(term => term);
        return [.. counts.OrderByDescending(term => term.Value).Select(term => term.Key)];
    }

    // Each published term costs a lookup in a large network, so a term keeps its position while any note contains it.
    private static List<uint> SelectTerms(IReadOnlyList<uint> published, IReadOnlyList<uint> ranked)
    {
        var inUse = ranked.ToHashSet();
        var unpublished = new Queue<uint>(ranked.Except(published));
        var kept = new List<uint>();
        foreach (var term in published)
        {
            if (inUse.Contains(term))
            {
                kept.Add(term);
            }
            else if (unpublished.TryDequeue(out var replacement))
            {
                kept.Add(replacement);
            }
        }

        return [.. kept.Concat(unpublished).Take(MemoryLimits.MaxIndexedTerms)];
    }

    private static IEnumerable<uint> GetList(IReadOnlyList<uint> terms, int slot) => terms.Skip(slot * RingRecords.TermsPerList).Take(RingRecords.TermsPerList);
}
