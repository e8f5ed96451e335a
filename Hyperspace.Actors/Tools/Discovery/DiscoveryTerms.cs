using Hyperspace.Actors.Matrix.Search;
using Hyperspace.Actors.Network.Indexing;
using Hyperspace.Actors.Runtime.Search;
using Hyperspace.Actors.Tools.Definitions;
using Hyperspace.Contracts.Inference;
using Hyperspace.Contracts.Tools;

namespace Hyperspace.Actors.Tools.Discovery;

/// <summary>Selects the search terms of providers and queries, and ranks the postings of a search. All peers must derive the same key from a word.</summary>
internal static class DiscoveryTerms
{
    // The assumed number of providers. It sets how much a rare term outweighs a common one.
    private const double AssumedProviders = 1024;

    /// <summary>Returns a provider's terms: models, tags, the words of names, whole names, and then the most distinctive words of each description.</summary>
    public static IReadOnlyList<IndexKey> ForProvider(
        IEnumerable<ToolDefinition> tools,
        IEnumerable<DescribedCapability> described,
        IEnumerable<ModelOffer>? models = null
    )
    {
        var offers = tools
            .Select(tool => (tool.Name, Tags: tool.Capabilities, tool.Description))
            .Concat(described.Select(other => (other.Name, other.Tags, other.Description)))
            .OrderBy(offer => offer.Name, StringComparer.Ordinal)
            .ToList();
        var terms = (models ?? [])
            .SelectMany(model => (string[])[GetModelTerm(ModelOffer.Auto), GetModelTerm(model.Name)])
            .Concat(Interleave(offers.Select(offer => offer.Tags.Select(GetPhrase))))
            .Concat(Interleave(offers.Select(offer => ByDistinctiveness(offer.Name))))
            .Concat(offers.Select(offer => GetPhrase(offer.Name)))
            .Concat(Interleave(offers.Select(offer => ByDistinctiveness(string.Join(' ', offer.Tags)))))
            .Concat(Interleave(offers.Select(offer => ByDistinctiveness(offer.Description))));
        return GetKeys(terms, DiscoveryLimits.MaxProviderTerms);
    }

    /// <summary>Returns the terms of a search: its tags, the whole query if it is a name, and then the most distinctive words.</summary>
    public static IReadOnlyList<IndexKey> ForQuery(string? query, IEnumerable<string> tags)
    {
        var text = (query ?? "").Trim();
        var terms = tags.Select(GetPhrase).Concat(IsName(text) ? [GetPhrase(text)] : []).Concat(ByDistinctiveness(text));
        return GetKeys(terms, DiscoveryLimits.MaxQueryTerms);
    }

    /// <summary>Returns the term of a search for a model's sellers. The name <see cref="ModelOffer.Auto"/> matches every seller of models.</summary>
    public static IReadOnlyList<IndexKey> ForModel(string name) => GetKeys([GetModelTerm(name)], 1);

    /// <summary>Returns whether a query is a single word or identifier, which may be a tool's name.</summary>
    public static bool IsName(string query) => ToolDefinitionValidation.IsValidName(query);

    /// <summary>
    /// Groups a search's postings by provider, and returns each provider with its matching terms, best first. Providers that match rarer terms or more
    /// terms rank higher.
    /// </summary>
    /// <param name="postings">The postings, without duplicates.</param>
    /// <param name="salt">A random number that breaks ties, so that callers choose different providers and no peer ID always wins.</param>
    public static IReadOnlyList<IGrouping<IndexKey, IndexKey>> RankProviders(IReadOnlyCollection<TermPosting> postings, uint salt)
    {
        var weights = postings.CountBy(posting => posting.Term).ToDictionary(term => term.Key, term => Math.Log(1 + (AssumedProviders / term.Value)));
        return
        [
            .. postings
                .GroupBy(posting => posting.Key, posting => posting.Term)
                .OrderByDescending(provider => provider.Order().Sum(term => weights[term]))
                .ThenBy(provider => provider.Key.Value ^ salt),
        ];
    }

    // The keys are sorted, so that they do not disclose the order of the words.
    private static List<IndexKey> GetKeys(IEnumerable<string> terms, int count) =>
        [.. terms.Distinct(StringComparer.Ordinal).Take(count).Select(term => IndexKey.For("term", term)).Order()];

    // No word or tag contains an equals sign.
    private static string GetModelTerm(string name) => $"model={name}";

    // A name of one word has the same term as that word.
    private static string GetPhrase(string name) =>
        string.Join(' ', SearchTokenizer.GetStems(name)) is { Length: > 0 } phrase ? phrase : name.ToLowerInvariant();

    // No peer knows the frequency of a word in the network. Longer words are rarer, and providers and callers both use this order.
    private static IEnumerable<string> ByDistinctiveness(string text) =>
        SearchTokenizer.GetStems(text).Distinct(StringComparer.Ordinal).OrderBy(QueryRelevance.IsGeneric).ThenByDescending(word => word.Length);

    private static IEnumerable<string> Interleave(IEnumerable<IEnumerable<string>> lists) =>
        lists.SelectMany(list => list.Index()).OrderBy(term => term.Index).Select(term => term.Item);
}
