namespace Hyperspace.Actors.Learning.Playbooks;

/// <summary>
/// How much this peer trusts each author, as a weight from 0 to 1,000. Each weight is computed once and cached. This type is not thread-safe.
/// </summary>
/// <param name="self">This peer's id.</param>
/// <param name="getWeight">A function that returns the weight of a peer id, from 0 to 1. The function is never called for this peer.</param>
internal sealed class AuthorWeights(string self, Func<string, double> getWeight)
{
    private readonly Dictionary<string, ulong> _cache = new(StringComparer.Ordinal);

    /// <summary>This peer's id.</summary>
    public string Self => self;

    /// <summary>Creates weights that are the same for all authors.</summary>
    public static AuthorWeights Uniform(string self) => new(self, _ => 1);

    /// <summary>Returns the author's weight, from 0 to 1,000.</summary>
    public ulong GetWeight(string author) =>
        _cache.TryGetValue(author, out var weight)
            ? weight
            : _cache[author] = author == self ? WeightedEvidence.Unit : (ulong)Math.Round(Math.Clamp(getWeight(author), 0, 1) * WeightedEvidence.Unit);

    /// <summary>Returns the items of trusted authors, or all items if no item has a trusted author.</summary>
    public IReadOnlyList<T> PreferTrusted<T>(IReadOnlyList<T> items, Func<T, string> getAuthor)
    {
        var trusted = items.Where(item => GetWeight(getAuthor(item)) > 0).ToList();
        return trusted.Count > 0 ? trusted : items;
    }
}
