using Hyperspace.Actors.Matrix;
using Hyperspace.Actors.Network.Indexing;
using Hyperspace.Actors.Network.Reputation;
using Hyperspace.Actors.Tools.Definitions;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Tools;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Tools.Discovery;

/// <summary>The names of the sources (tiers) that a tool search queries, in the order in which they are queried.</summary>
internal static class DiscoveryTiers
{
    public const string Registry = "registry";
    public const string Circle = "circle";

    /// <summary>The public records that were cached before the search.</summary>
    public const string Gossip = "gossip";

    /// <summary>The public records that arrived while the search waited for the index.</summary>
    public const string Dht = "dht";
}

/// <summary>
/// The state of one tool search. Each tool is labeled with the first source (tier) in which it was found. This type does no I/O.
/// </summary>
internal sealed class DiscoveryPlan
{
    public const int MaxLimit = 200;

    private const int MaxQueryLength = 1024;

    private readonly ToolCommands.Discover _command;
    private readonly Func<string, double> _reputationOf;
    private readonly Func<string, bool>? _hasNegativeEvidence;
    private readonly DiscoveredToolRanker _ranking;
    private readonly Dictionary<ToolId, DiscoveredTool> _found = [];

    private DiscoveryPlan(ToolCommands.Discover command, Func<string, double> reputationOf, Func<string, bool>? hasNegativeEvidence)
    {
        _command = command;
        _reputationOf = reputationOf;
        _hasNegativeEvidence = hasNegativeEvidence;
        _ranking = new DiscoveredToolRanker(command.Query, command.Capabilities);
    }

    /// <summary>Whether the search matches every known tool, because the request specifies no query words and no capability tags.</summary>
    private bool MatchesAll => Query is null && _command.Capabilities.Count == 0;

    /// <summary>
    /// Returns whether the given matches satisfy the search, so that it need not wait for the network. One good match is enough. If the query is an
    /// identifier such as <c>weather-oslo</c>, a tool's name or tag must end with it; a similar name is not enough. A search for all tools needs a full
    /// page of results.
    /// </summary>
    public bool IsSatisfiedBy(IReadOnlyList<DiscoveredTool> matches)
    {
        if (MatchesAll)
        {
            return matches.Count >= _command.Limit;
        }

        var query = (_command.Query ?? "").Trim();
        var isIdentifier = DiscoveryTerms.IsName(query) && query.AsSpan().ContainsAny("-_.");
        return isIdentifier ? matches.Any(EndsWithQuery) : matches.Any(_ranking.Fits);

        bool EndsWithQuery(DiscoveredTool tool) =>
            tool.Definition.Capabilities.Append(tool.Definition.Name).Any(name => name.EndsWith(query, StringComparison.OrdinalIgnoreCase));
    }

    /// <summary>Validates a discovery command and returns a plan or a refusal.</summary>
    /// <param name="command">The discovery command.</param>
    /// <param name="reputationOf">Returns a provider's reputation. See <see cref="ITrust.GetReputation"/>.</param>
    /// <param name="hasNegativeEvidence">
    /// Returns whether there is evidence against a provider; see <see cref="ITrust.HasNegativeEvidence"/>. Providers without such evidence pass any minimum
    /// reputation. If null, only unknown providers are exempt.
    /// </param>
    public static (DiscoveryPlan? Plan, Refusal? Refusal) Create(
        ToolCommands.Discover command,
        Func<string, double> reputationOf,
        Func<string, bool>? hasNegativeEvidence = null
    )
    {
        if (Validate(command) is { } error)
        {
            return (null, new Refusal(ErrorCodes.InvalidParams, error));
        }

        var tags = command.Capabilities.Select(tag => tag.Trim().ToLowerInvariant()).Where(tag => tag.Length > 0);
        return (new DiscoveryPlan(command with { Capabilities = [.. tags] }, reputationOf, hasNegativeEvidence), null);
    }

    /// <summary>Returns the terms to look up in the index. A search for all tools has none.</summary>
    public IReadOnlyList<IndexKey> GetTerms() => DiscoveryTerms.ForQuery(_command.Query, _command.Capabilities);

    /// <summary>
    /// Adds the tools that were found in one search source (tier), such as the DHT. If a tool was already found in another source, the earlier entry is kept.
    /// The tools of a blocked provider are ignored.
    /// </summary>
    public void Add(string tier, PeerId provider, IEnumerable<ToolDefinition> tools, PeerRelation relation = PeerRelation.Stranger)
    {
        if (relation == PeerRelation.Blocked)
        {
            return;
        }

        var peerId = provider.ToString();
        var reputation = _reputationOf(peerId);
        foreach (var tool in tools)
        {
            var id = ToolDefinitionValidation.CreateId(provider, tool.Name);
            _found.TryAdd(id, new DiscoveredTool(id, tool, peerId, reputation, 0, tier) { Relation = relation });
        }
    }

    /// <summary>Reads the providers' reputations again, after their ratings have arrived.</summary>
    public void UpdateReputations()
    {
        foreach (var tool in _found.Values.Where(tool => !tool.IsTrusted).ToList())
        {
            _found[tool.Id] = tool with { Reputation = _reputationOf(tool.PeerId) };
        }
    }

    /// <summary>Returns the IDs of the strangers' tools whose counts and ratings could change the best match, best first.</summary>
    /// <param name="matrix">The matrix's matches by tool id, or null to rank by words only.</param>
    public IReadOnlyList<string> GetContenders(IReadOnlyDictionary<string, MatrixMessages.Match>? matrix)
    {
        var matches = GetEligibleMatches(matrix);
        var isOpen = !MatchesAll && matches is [{ IsTrusted: false }, ..] && (matches.Count > 1 || _command.MinReputation is not null);
        return isOpen ? [.. matches.Where(tool => !tool.IsTrusted).Take(MaxLimit).Select(tool => tool.Id.Value)] : [];
    }

    /// <summary>The query text that is passed to the search index to score tools. Null if the query has no words.</summary>
    public string? Query => DiscoveredToolRanker.HasWords(_command.Query) ? _command.Query : null;

    /// <summary>The number of tools that the search has collected, including tools that do not match the query.</summary>
    public int FoundCount => _found.Count;

    /// <summary>Returns the best matches, up to the requested limit.</summary>
    /// <param name="matrix">The matrix's matches by tool id, or null to rank by words only.</param>
    public IReadOnlyList<DiscoveredTool> GetBestMatches(IReadOnlyDictionary<string, MatrixMessages.Match>? matrix = null) =>
        [.. GetEligibleMatches(matrix).Take(_command.Limit)];

    /// <summary>Explains why <see cref="GetBestMatches"/> returned no tools.</summary>
    /// <param name="matrix">The matrix's matches by tool id, or null to rank by words only.</param>
    /// <param name="hasNoPeers">Whether this peer has no connected peers.</param>
    public string ExplainEmptyResult(IReadOnlyDictionary<string, MatrixMessages.Match>? matrix, bool hasNoPeers) =>
        EmptyDiscoveryExplainer.Explain(
            _command,
            FoundCount,
            GetMatches(matrix, _command.MinScore),
            GetMatches(matrix, minScore: 0).FirstOrDefault(),
            hasNoPeers,
            IsReputable
        );

    private IReadOnlyList<DiscoveredTool> GetEligibleMatches(IReadOnlyDictionary<string, MatrixMessages.Match>? matrix = null) =>
        [.. GetMatches(matrix, _command.MinScore).Where(t => IsReputable(t) && IsAffordable(t.Definition.Price))];

    private IReadOnlyList<DiscoveredTool> GetMatches(IReadOnlyDictionary<string, MatrixMessages.Match>? matrix, double minScore) =>
        _ranking.Rank(_found.Values, matrix, minScore);

    // This peer's own tools are exempt from the reputation filter.
    private bool IsReputable(DiscoveredTool tool) =>
        tool.Tier == DiscoveryTiers.Registry
        || MinReputationFilter.MeetsMinimum(tool.Reputation, _command.MinReputation, _hasNegativeEvidence?.Invoke(tool.PeerId) ?? true);

    private bool IsAffordable(Amount price) =>
        _command.MaxPrice is not { } maxPrice || price.IsZero || (price.Currency == maxPrice.Currency && price <= maxPrice);

    private static string? Validate(ToolCommands.Discover command) =>
        command switch
        {
            { Limit: < 1 or > MaxLimit } => $"limit must be between 1 and {MaxLimit}.",
            { Query.Length: > MaxQueryLength } => $"query must not exceed {MaxQueryLength} characters.",
            { MinReputation: < 0 or > 1 or double.NaN } => "minReputation must be between 0 and 1.",
            { MinScore: < 0 or > 1 or double.NaN } => "minScore must be between 0 and 1.",
            { Capabilities.Count: > ToolDefinitionValidation.MaxCapabilities } =>
                $"capabilities[] must not have more than {ToolDefinitionValidation.MaxCapabilities} tags.",
            _ when command.Timeout <= TimeSpan.Zero || command.Timeout > TimeSpan.FromMinutes(1) => "timeoutMs must be between 1 and 60000.",
            _ => null,
        };
}
