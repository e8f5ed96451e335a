namespace Hyperspace.Actors.Matrix.Search;

/// <summary>Limits the combined influence of authors that have not earned any trust yet.</summary>
internal static class ProvisionalTrust
{
    /// <summary>
    /// Returns a function that gives each author a weight from 0 to 1. An author that has earned trust gets a weight based on that trust. All other authors
    /// share the default weight of a single unknown author equally. Creating many new identities therefore adds no influence.
    /// </summary>
    /// <param name="authors">All authors.</param>
    /// <param name="weightOf">Returns an author's local weight, whether provisional or earned.</param>
    /// <param name="earnedBy">Returns the earned part of an author's weight.</param>
    public static Func<string, double> CreateWeightFunction(IEnumerable<string> authors, Func<string, double> weightOf, Func<string, double> earnedBy)
    {
        var unconfirmedCount = Math.Max(1, authors.Count(a => earnedBy(a) == 0 && weightOf(a) > 0));
        return author => earnedBy(author) is > 0 and var earned ? earned : weightOf(author) / unconfirmedCount;
    }
}
