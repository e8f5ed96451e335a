namespace Hyperspace.Actors.Matrix.Search;

/// <summary>Matches short names, such as task types, against a query.</summary>
public static class NameSearch
{
    /// <summary>Returns how well a name matches a query, from 0 (no match) to 1 (exact match).</summary>
    public static double Score(string query, string name)
    {
        if (query.Trim().Equals(name, StringComparison.OrdinalIgnoreCase))
        {
            return 1;
        }

        // Score the fraction of the name's words that occur in the query, because a name is short while a query may be a whole sentence.
        var words = new QueryRelevance(name);
        return words.Count == 0 ? 0 : words.Match(query, [], "").Sum() / words.Count;
    }
}
