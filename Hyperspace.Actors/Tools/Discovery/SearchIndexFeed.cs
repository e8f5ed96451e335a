using Akka.Actor;
using Akka.Hosting;
using Hyperspace.Actors.Matrix;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Actors.Tools.Definitions;
using Hyperspace.Actors.Tools.Registry;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Matrix;
using Hyperspace.Contracts.Tools;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Tools.Discovery;

/// <summary>
/// Sends the capabilities of this peer and other peers to the local search index (the matrix actor). Entries for another peer expire when that peer no longer
/// counts as online.
/// </summary>
internal sealed class SearchIndexFeed(IReadOnlyActorRegistry registry, PeerIdentity identity)
{
    /// <summary>Updates the local search index after this peer's tools change. Nothing is sent to other peers.</summary>
    public void Own(ToolRegistryState tools, IEnumerable<RegisteredTool> local) =>
        Tell(
            identity.PeerId,
            tools.Tools.Values.Concat(local).Select(t => t.Definition).DistinctBy(t => t.Name),
            tools.Described.Values,
            DateTimeOffset.MaxValue
        );

    /// <summary>Updates the local search index with a capability record received from another peer.</summary>
    public void Others(PeerCapabilities record)
    {
        if (record.Peer != identity.PeerId)
        {
            Tell(record.Peer, record.Tools, record.Described, record.LiveUntil);
        }
    }

    private void Tell(PeerId peer, IEnumerable<ToolDefinition> tools, IEnumerable<DescribedCapability> described, DateTimeOffset expires)
    {
        var provider = peer.ToString();
        var capabilities = tools
            .Select(t => new Capability(
                ToolDefinitionValidation.CreateId(peer, t.Name).Value,
                t.Card is null ? "tool" : "agent",
                t.Name,
                t.Description,
                t.Capabilities,
                provider
            )
            {
                Audience = t.Audience,
            })
            .Concat(
                // Only a public skill is advertised. Any other entry is from before skills had content.
                described
                    .Where(d => d.Type != "skill" || d.Audience.IsPublic)
                    .Select(d => new Capability(ToolDefinitionValidation.CreateId(peer, d.Path).Value, d.Type, d.Name, d.Description, d.Tags, provider)
                    {
                        Audience = d.Audience,
                    })
            );
        registry.Get<ActorKeys.Matrix>().Tell(new MatrixMessages.Offered(provider, [.. capabilities], expires));
    }
}
