using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Definitions;
using Hyperspace.Actors.Tools.Prices;
using Hyperspace.Actors.Tools.Queueing;
using Hyperspace.Actors.Tools.Registry;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Tools;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Tools.Discovery;

/// <summary>
/// Looks up the tools that this peer already knows. Unlike a search, a lookup sends nothing, never waits and approves no price. This type is thread-safe.
/// </summary>
public sealed class CachedTools
{
    private readonly PeerServices _peer;
    private readonly ToolCatalog _catalog;
    private readonly CapabilityStore _store;
    private readonly IPriceQuotes _prices;
    private readonly ToolSlots _slots;

    internal CachedTools(PeerServices peer, ToolCatalog catalog, CapabilityStore store, IPriceQuotes prices, ToolSlots slots)
    {
        _peer = peer;
        _catalog = catalog;
        _store = store;
        _prices = prices;
        _slots = slots;
    }

    /// <summary>Returns the tools of this peer, circle members and trusted peers.</summary>
    public IReadOnlyList<DiscoveredTool> ListTrusted(ProjectScope scope) => [.. List(scope, peer => _peer.Directory.In(scope).IsTrusted(peer.ToString()))];

    /// <summary>Returns the tool with an ID, or null if it is unknown or its provider is blocked.</summary>
    public DiscoveredTool? Find(string toolId, ProjectScope scope) =>
        ToolDefinitionValidation.ParseId(new ToolId(toolId)) is var (provider, _)
            ? List(scope, peer => peer == provider).FirstOrDefault(tool => tool.Id.Value == toolId && tool.Relation != PeerRelation.Blocked)
            : null;

    /// <summary>Returns the tools of <see cref="ListTrusted"/> that match a query, best first.</summary>
    public IReadOnlyList<DiscoveredTool> SearchTrusted(string query, double minScore, ProjectScope scope) =>
        new DiscoveredToolRanker(query, []).Rank(ListTrusted(scope), null, minScore);

    /// <summary>Records that a tool's price is shown to an agent. A call without a maximum price may then pay up to that price.</summary>
    public void Quote(DiscoveredTool tool) => _prices.Put((tool.Id, ToolPrice.From(tool.Definition)));

    /// <summary>Returns the price of a tool that was last shown or paid, even if the tool has been withdrawn. Returns null if there is none.</summary>
    public ToolPrice? FindQuote(ToolId tool) => _prices.Find(tool);

    /// <summary>Returns the use of a tool's slots, or null if it has none on this peer.</summary>
    public (int Busy, int Slots, int Waiting)? GetLoad(DiscoveredTool tool) =>
        tool.PeerId == _catalog.Self.ToString() && _catalog.FindRegistered(tool.Definition.Name) is { } own
            ? _slots.GetLoad(tool.Definition.Name, own.Provider)
            : null;

    private IEnumerable<DiscoveredTool> List(ProjectScope scope, Func<PeerId, bool> includes)
    {
        var own = _catalog.State.Tools.Values.Concat(_catalog.Local).Select(tool => tool.Definition);
        return Describe(DiscoveryTiers.Registry, _catalog.Self, own)
            .Concat(_store.CircleRecords.SelectMany(record => Describe(DiscoveryTiers.Circle, record.Peer, record.Tools)))
            .Concat(_store.LiveRecords.SelectMany(record => Describe(DiscoveryTiers.Gossip, record.Peer, record.Tools)))
            .DistinctBy(tool => tool.Id);

        IEnumerable<DiscoveredTool> Describe(string tier, PeerId provider, IEnumerable<ToolDefinition> tools)
        {
            if (!includes(provider))
            {
                return [];
            }

            var id = provider.ToString();
            var reputation = _peer.Trust.GetReputation(id);
            var relation = _peer.Directory.In(scope).GetRelation(id);
            return tools
                .Select(tool => new DiscoveredTool(ToolDefinitionValidation.CreateId(provider, tool.Name), tool, id, reputation, 0, tier)
                {
                    Relation = relation,
                })
                .Where(tool => scope.CanFind(tool.Id.Value, tool.Definition.Audience));
        }
    }
}
