namespace Hyperspace.Actors.Learning.Playbooks;

/// <summary>The weight that this peer gives each author, in thousandths. Each weight is computed once and cached. This type is not thread-safe.</summary>
/// <param name="self">This peer's id.</param>
/// <param name="weightOf">A function that returns the weight of a peer id, from 0 to 1. The function is never called for this peer.</param>
/// <param name="earnedBy">A function that returns the earned part of a peer's weight, or null if all weight counts as earned.</param>
internal sealed class AuthorWeights(string self, Func<string, double> weightOf, Func<string, double>? earnedBy = null)
{
    private readonly Dictionary<string, ulong> _known = new(StringComparer.Ordinal);

    /// <summary>This peer's id.</summary>
    public string Self => self;

    /// <summary>The earned weights, which exclude provisional trust. Use these for irreversible decisions.</summary>
    public AuthorWeights Earned => field ??= earnedBy is null ? this : new AuthorWeights(self, earnedBy);

    /// <summary>Creates weights that are the same for all authors.</summary>
    public static AuthorWeights Equal(string self) => new(self, _ => 1);

    /// <summary>Returns the author's weight, from 0 to 1,000.</summary>
    public ulong Of(string author) =>
        _known.TryGetValue(author, out var weight)
            ? weight
            : _known[author] = author == self ? WeighedEvidence.Unit : (ulong)Math.Round(Math.Clamp(weightOf(author), 0, 1) * WeighedEvidence.Unit);

    /// <summary>Returns the items of trusted authors, or all items if no item has a trusted author.</summary>
    public IReadOnlyList<T> OfTrusted<T>(IReadOnlyList<T> items, Func<T, string> authorOf)
    {
        var trusted = items.Where(item => Of(authorOf(item)) > 0).ToList();
        return trusted.Count > 0 ? trusted : items;
    }
}
