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
    private volatile Source? _source;

    /// <summary>Returns the tools of this peer, circle members and trusted peers.</summary>
    public IReadOnlyList<DiscoveredTool> ListTrusted(ProjectScope scope) =>
        _source is { } source ? [.. source.List(scope, peer => source.Peer.Directory.In(scope).IsTrusted(peer.ToString()))] : [];

    /// <summary>Returns the tool with an ID, or null if it is unknown or its provider is blocked.</summary>
    public DiscoveredTool? Find(string toolId, ProjectScope scope) =>
        ToolDefinitionValidation.ParseId(new ToolId(toolId)) is var (provider, _)
            ? _source?.List(scope, peer => peer == provider).FirstOrDefault(tool => tool.Id.Value == toolId && tool.Relation != PeerRelation.Blocked)
            : null;

    /// <summary>Returns the tools of <see cref="ListTrusted"/> that match a query, best first.</summary>
    public IReadOnlyList<DiscoveredTool> SearchTrusted(string query, double minScore, ProjectScope scope) =>
        new DiscoveredToolRanker(query, []).Rank(ListTrusted(scope), null, minScore);

    /// <summary>Records that a tool's price is shown to an agent. A call without a maximum price may then pay up to that price.</summary>
    public void Quote(DiscoveredTool tool) => _source?.Prices.Put((tool.Id, ToolPrice.From(tool.Definition)));

    /// <summary>Returns the price of a tool that was last shown or paid, even if the tool has been withdrawn. Returns null if there is none.</summary>
    public ToolPrice? FindQuote(ToolId tool) => _source?.Prices.Find(tool);

    /// <summary>Returns the use of a tool's slots, or null if it has none on this peer.</summary>
    public (int Busy, int Slots, int Waiting)? GetLoad(DiscoveredTool tool) =>
        _source is { } source && tool.PeerId == source.Catalog.Self.ToString() && source.Catalog.FindRegistered(tool.Definition.Name) is { } own
            ? source.Slots.GetLoad(tool.Definition.Name, own.Provider)
            : null;

    /// <summary>Sets the source of the tools. Until it is set, no tool is known.</summary>
    internal void SetSource(PeerServices peer, ToolCatalog catalog, CapabilityStore store, IPriceQuotes prices, ToolSlots slots) =>
        _source = new(peer, catalog, store, prices, slots);

    private sealed record Source(PeerServices Peer, ToolCatalog Catalog, CapabilityStore Store, IPriceQuotes Prices, ToolSlots Slots)
    {
        public IEnumerable<DiscoveredTool> List(ProjectScope scope, Func<PeerId, bool> includes)
        {
            var own = Catalog.State.Tools.Values.Concat(Catalog.Local).Select(tool => tool.Definition);
            return Describe(DiscoveryTiers.Registry, Catalog.Self, own)
                .Concat(Store.CircleRecords.SelectMany(record => Describe(DiscoveryTiers.Circle, record.Peer, record.Tools)))
                .Concat(Store.LiveRecords.SelectMany(record => Describe(DiscoveryTiers.Gossip, record.Peer, record.Tools)))
                .DistinctBy(tool => tool.Id);

            IEnumerable<DiscoveredTool> Describe(string tier, PeerId provider, IEnumerable<ToolDefinition> tools)
            {
                if (!includes(provider))
                {
                    return [];
                }

                var id = provider.ToString();
                var reputation = Peer.Trust.GetReputation(id);
                var relation = Peer.Directory.In(scope).GetRelation(id);
                return tools
                    .Select(tool => new DiscoveredTool(ToolDefinitionValidation.CreateId(provider, tool.Name), tool, id, reputation, 0, tier)
                    {
                        Relation = relation,
                    })
                    .Where(tool => scope.CanFind(tool.Id.Value, tool.Definition.Audience));
            }
        }
    }
}
