using Hyperspace.Actors.Network.Reputation;

namespace Hyperspace.Actors.Matrix.Model;

/// <summary>
/// Evicts success and failure counts for tools and other capabilities when the storage is full. If too many peers have contributed counts, the least trusted
/// peer's counts are evicted. On a tie, the peer with the fewest outcomes is chosen. If the total size is too large, counts are evicted from the peers that use
/// the most space relative to their trust. The local peer's own counts are never evicted. This type is not thread-safe.
/// </summary>
/// <param name="model">The model that holds the outcome sums.</param>
/// <param name="trust">The source of author weights, or null to weight all authors equally.</param>
/// <param name="maxSize">The maximum total size of all sums. One unit is one term.</param>
internal sealed class MatrixEviction(MatrixModel model, ITrust? trust, long maxSize = MatrixEviction.MaxSize)
{
    /// <summary>The default limit on the total size of all success and failure counts. One unit is the memory for the counts of one query word.</summary>
    public const long MaxSize = 8_000_000;

    // Added to every author's weight, so that an author with zero weight still gets a small share.
    private const double MinWeight = 1.0 / 16;

    // The lowest-ranked author of the full model, cached per trust version. Authors that do not rank higher are rejected without another scan.
    private (double Weight, ulong Outcomes, string Author)? _lowestRanked;
    private long _trustVersion;

    /// <summary>
    /// Returns whether an author is already known or can be added. If the maximum number of authors has been reached, the new author must outrank the
    /// lowest-ranked author, which is then removed.
    /// </summary>
    /// <param name="author">The author's peer id.</param>
    /// <param name="outcomes">The number of outcomes that the author has published.</param>
    public bool TryAdmit(string author, ulong outcomes)
    {
        if (!model.IsFull || model.IsSelf(author) || model.GetOutcomeCount(author) > 0)
        {
            return true;
        }

        if (_lowestRanked is null || _trustVersion != (trust?.Version ?? 0))
        {
            _trustVersion = trust?.Version ?? 0;
            _lowestRanked = model
                .OtherAuthors.Select(a => (GetWeight(a), model.GetOutcomeCount(a), a))
                .Aggregate((one, other) => Compare(one, other) < 0 ? one : other);
        }

        if (_lowestRanked is not { } lowestRanked || Compare((GetWeight(author), outcomes, author), lowestRanked) <= 0)
        {
            return false;
        }

        model.RemoveAuthor(lowestRanked.Author);
        _lowestRanked = null;
        return true;
    }

    /// <summary>Evicts other peers' outcome counts if the total size exceeds the limit.</summary>
    public void Shrink()
    {
        var targetSize = maxSize;
        while (model.Size > targetSize && model.OtherAuthors.MaxBy(GetEvictionPriority) is { } heaviest)
        {
            // Evict slightly more than necessary, so that the next delta does not trigger another eviction.
            targetSize = maxSize - (maxSize / 64);
            var authorTargetSize = model.GetSize(heaviest) * 7 / 8;
            do
            {
                model.EvictLast(heaviest);
            } while (model.Size > targetSize && model.GetSize(heaviest) > authorTargetSize);
        }
    }

    private static int Compare((double Weight, ulong Outcomes, string Author) one, (double Weight, ulong Outcomes, string Author) other) =>
        (one.Weight, one.Outcomes).CompareTo((other.Weight, other.Outcomes)) is var order && order != 0
            ? order
            : string.CompareOrdinal(one.Author, other.Author);

    private double GetWeight(string author) => trust?.GetWeight(author) ?? 1;

    private double GetEvictionPriority(string author) => model.GetSize(author) / (GetWeight(author) + MinWeight);
}
