using System.Text.Json;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Tools.Shop;
using Hyperspace.Client;
using Hyperspace.Contracts.Tools;
using Hyperspace.Host.Api.JsonRpc;
using Dto = Hyperspace.Client.Api;

namespace Hyperspace.Host.Api.Methods;

/// <summary>Implements the <c>bridge.*</c> API methods for A2A agents.</summary>
internal sealed class A2aMethods(PeerActors actors, IPeerDirectory directory, SalesCheck sales) : IApiMethods
{
    // Fetching an agent card can take a minute if its server is busy.
    private static readonly TimeSpan AnnounceTimeout = TimeSpan.FromSeconds(70);

    public IEnumerable<ApiMethod> All() =>
        [
            ApiMethod.Create(
                async (Dto.BridgeAnnounceA2AAgent request, CancellationToken ct) =>
                {
                    var announce = new ToolCommands.AnnounceAgent(
                        ((JsonElement?)request.AgentCard).ToText()!,
                        (request.Price ?? 0).ToAmount(request.Currency),
                        request.Capabilities ?? [],
                        request.Headers ?? new Dictionary<string, string>()
                    )
                    {
                        IsPriceOmitted = request.Price is null,
                        Audience = Offers.ResolveAudience(directory, request.Audience),
                    };
                    var announced = await actors.AskAsync<ActorKeys.Tools, AgentAnnounced>(announce, AnnounceTimeout, ct);
                    return new Dto.AnnouncedAgent(
                        announced.ToolId,
                        announced.Note,
                        directory.GetAudienceName(announced.Audience),
                        directory.DescribeAccess(announced.Audience, await sales.CheckToolsAsync([announced.ToolId]))
                    );
                }
            ),
            ApiMethod.Create(
                async (Dto.BridgeAgentCard request, CancellationToken ct) =>
                {
                    var get = new ToolCommands.GetAgentCard(new ToolId(request.ToolId));
                    var found = await actors.AskAsync<ActorKeys.Tools, AgentCardFound>(get, cancellationToken: ct);
                    return new Dto.AgentCard(found.ToolId.Value, found.PeerId, ApiResults.ToJsonElement(found.Card.Json)!.Value, found.Card.Sha256);
                }
            ),
        ];
}
