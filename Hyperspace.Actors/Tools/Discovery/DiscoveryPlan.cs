using Hyperspace.Actors.Matrix;
using Hyperspace.Actors.Reputation;
using Hyperspace.Actors.Tools.Definitions;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Tools;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Tools.Discovery;

/// <summary>The tiers in the order in which they are asked.</summary>
internal static class Tiers
{
    public const string Registry = "registry";
    public const string Dht = "dht";
    public const string Gossip = "gossip";
}

/// <summary>
/// One discovery as it goes on; pure. Each tier's finds are added in turn; a tool keeps the first tier that found it; a
/// later tier is asked only while fewer tools than the limit fit.
/// </summary>
internal sealed class DiscoveryPlan
{
    public const int MaxLimit = 200;
    private const int MaxKeys = 64;
    private readonly ToolCommands.Discover _command;
    private readonly Func<string, double> _reputationOf;
    private readonly Func<string, bool>? _hasNegativeEvidence;
    private readonly ToolRanking _ranking;
    private readonly Dictionary<ToolId, DiscoveredTool> _found = [];

    private DiscoveryPlan(ToolCommands.Discover command, Func<string, double> reputationOf, Func<string, bool>? hasNegativeEvidence)
    {
        _command = command;
        _reputationOf = reputationOf;
        _hasNegativeEvidence = hasNegativeEvidence;
        _ranking = new ToolRanking(command.Query, command.Capabilities);
    }

    // The name or a tag, or half of what the query's telling words say.
    private const double FitsWell = 0.5;

    /// <summary>Whether everything that is known is asked for.</summary>
    public bool AsksForAll => ToolRanking.WordsOf(_command.Query).Count == 0 && _command.Capabilities.Count == 0;

    /// <summary>Whether the tiers asked so far gave as many as are wanted that fit well: a better one may be further away.</summary>
    public bool IsSatisfied => Ranked().Count(tool => AsksForAll || tool.Score >= FitsWell) >= _command.Limit;

    /// <summary>A plan, or why the command is refused.</summary>
    /// <param name="command">What is looked for.</param>
    /// <param name="reputationOf">How a provider stands: <see cref="ITrust.ReputationOf"/>.</param>
    /// <param name="hasNegativeEvidence">Who else passes any least reputation: <see cref="ITrust.HasNegativeEvidence"/>; null: only who is unknown.</param>
    public static (DiscoveryPlan? Plan, Refusal? Refusal) Of(
        ToolCommands.Discover command,
        Func<string, double> reputationOf,
        Func<string, bool>? hasNegativeEvidence = null
    ) =>
        command switch
        {
            { Limit: < 1 or > MaxLimit } => Refused($"limit is 1 to {MaxLimit}."),
            { Query.Length: > 1024 } => Refused("query has at most 1024 characters."),
            { MinReputation: < 0 or > 1 or double.NaN } => Refused("minReputation is 0 to 1."),
            { MinScore: < 0 or > 1 or double.NaN } => Refused("minScore is 0 to 1."),
            { Capabilities.Count: > ToolRules.MaxCapabilities } => Refused($"capabilities[] has at most {ToolRules.MaxCapabilities} tags."),
            _ when command.Timeout <= TimeSpan.Zero || command.Timeout > TimeSpan.FromMinutes(1) => Refused("timeoutMs is 1 to 60000."),
            _ => (
                new DiscoveryPlan(
                    command with
                    {
                        Capabilities = [.. command.Capabilities.Select(c => c.Trim().ToLowerInvariant()).Where(ToolRules.IsCapability)],
                    },
                    reputationOf,
                    hasNegativeEvidence
                ),
                null
            ),
        };

    /// <summary>The tags whose providers the DHT is asked for: capabilities, the whole query as a name, its words with and without their hyphens.</summary>
    public IReadOnlyList<string> RoutingTags()
    {
        var query = (_command.Query ?? "").ToLowerInvariant();
        var pieces = query.Split((char[]?)null, StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries);
        return
        [
            .. _command
                .Capabilities.Concat(pieces.Where(p => p.Length <= ToolRules.MaxName))
                .Concat(ToolRanking.WordsOf(query))
                .Distinct(StringComparer.Ordinal)
                .Take(MaxKeys),
        ];
    }

    /// <summary>Adds what a tier found; the first tier keeps a tool that several found.</summary>
    public void Add(string tier, PeerId provider, IEnumerable<ToolDefinition> tools)
    {
        var (peerId, reputation) = (provider.ToString(), _reputationOf(provider.ToString()));
        foreach (var tool in tools)
        {
            var id = ToolRules.IdOf(provider, tool.Name);
            _found.TryAdd(id, new DiscoveredTool(id, tool, peerId, reputation, 0, tier));
        }
    }

    /// <summary>The query that the matrix can score; null when there is none.</summary>
    public string? Query => ToolRanking.WordsOf(_command.Query).Count > 0 ? _command.Query : null;

    /// <summary>How many tools were found, whether they fit or not.</summary>
    public int Found => _found.Count;

    /// <summary>The best of what was found.</summary>
    /// <param name="matrix">What the matrix says of tools by id; null: by words.</param>
    public IReadOnlyList<DiscoveredTool> Best(IReadOnlyDictionary<string, MatrixMessages.Match>? matrix = null) => [.. Ranked(matrix).Take(_command.Limit)];

    /// <summary>Why <see cref="Best"/> is empty.</summary>
    /// <param name="matrix">As there.</param>
    /// <param name="isAlone">Whether this peer is connected to no other.</param>
    public string WhyEmpty(IReadOnlyDictionary<string, MatrixMessages.Match>? matrix, bool isAlone) =>
        EmptyAnswer.Why(_command, Found, Fitting(matrix, _command.MinScore), Fitting(matrix, least: 0).FirstOrDefault(), isAlone, IsTrusted);

    private IReadOnlyList<DiscoveredTool> Ranked(IReadOnlyDictionary<string, MatrixMessages.Match>? matrix = null) =>
        [.. Fitting(matrix, _command.MinScore).Where(t => IsTrusted(t) && IsAffordable(t.Definition.Price))];

    private IReadOnlyList<DiscoveredTool> Fitting(IReadOnlyDictionary<string, MatrixMessages.Match>? matrix, double least) =>
        _ranking.Rank(_found.Values, matrix, least);

    // This peer needs no reputation with its own agents.
    private bool IsTrusted(DiscoveredTool tool) =>
        tool.Tier == Tiers.Registry || ProviderScore.Passes(tool.Reputation, _command.MinReputation, _hasNegativeEvidence?.Invoke(tool.PeerId) ?? true);

    private bool IsAffordable(Amount price) => _command.MaxPrice is not { } most || price.IsZero || (price.Currency == most.Currency && price <= most);

    private static (DiscoveryPlan?, Refusal?) Refused(string message) => (null, new Refusal(ErrorCodes.InvalidParams, message));
}
