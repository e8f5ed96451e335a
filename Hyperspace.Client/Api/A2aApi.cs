using System.ComponentModel.DataAnnotations;
using System.Text.Json;

namespace Hyperspace.Client.Api;

/// <summary>
/// Announces an A2A agent to an audience. Those peers can then discover, call and pay for the agent as a tool of this peer. An existing agent works without
/// modification. The agent card is published as is, so it must not contain secrets. Announcing the same agent again replaces the previous announcement. Use
/// tool.unregister to withdraw the agent.
/// </summary>
/// <param name="AgentCard">
/// The agent card (A2A 1.0 or 0.3), the URL of the card, or the URL of the agent. If the card contains no endpoint address, the agent can be discovered but not
/// called.
/// </param>
/// <param name="Price">The price per call, or 0 for a free agent. If omitted, a new agent is free, and a request to replace a paid agent is rejected.</param>
/// <param name="Currency">The currency of the price.</param>
/// <param name="Capabilities">Tags to publish in addition to the tags of the card's skills.</param>
/// <param name="Headers">
/// HTTP headers to send with every request to the agent, such as Authorization. The headers are stored in the data directory and are never displayed.
/// </param>
/// <param name="Audience">
/// The peers that can find and call the agent: "public", "private" or a circle's name. Defaults to your circle, or to private without one.
/// A replacement keeps its audience, but stays public only if you pass "public" again.
/// </param>
[Method("bridge.announceA2AAgent", Allow.Owner, ResultText.Trusted), Repeatable]
public sealed record BridgeAnnounceA2AAgent(
    [MaxLength(64 * 1024)] JsonElement AgentCard,
    decimal? Price = null,
    [CurrencyCode] string Currency = "USDC",
    [MaxLength(32), MaxItemLength(128)] IReadOnlyList<string>? Capabilities = null,
    [MaxLength(64)] IReadOnlyDictionary<string, string>? Headers = null,
    [MaxLength(64)] string? Audience = null
) : IRequest<AnnouncedAgent>;

/// <summary>
/// Returns the card of an A2A agent announced by any peer. The provider field of the result identifies the peer that announced the agent. Do not rely on the
/// card's contents for that information.
/// </summary>
/// <param name="ToolId">The agent's tool ID, as returned by tool.discover or matrix.search.</param>
[Method("bridge.agentCard", Allow.Owner, ResultText.FromTool), Repeatable]
public sealed record BridgeAgentCard([MaxLength(256)] string ToolId) : IRequest<AgentCard>;

/// <summary>An A2A agent that was announced as a tool.</summary>
/// <param name="ToolId">The agent's tool ID, in the form PEER/NAME.</param>
/// <param name="Note">A warning about the announcement, such as why the agent cannot be called yet, or null if there is no warning.</param>
/// <param name="Audience">The peers that can use the offer: "public", "private" or a circle's name.</param>
/// <param name="Access">A description of who can use the offer, and of how to publish it.</param>
public sealed record AnnouncedAgent(string ToolId, string? Note, string Audience, string Access);

/// <summary>The card of an announced A2A agent.</summary>
/// <param name="ToolId">The agent's tool ID.</param>
/// <param name="Provider">The ID of the peer that announced the agent.</param>
/// <param name="Card">The agent card, in A2A format.</param>
/// <param name="Sha256">The hex-encoded SHA-256 hash of the card as it was announced. The provider has signed this hash.</param>
public sealed record AgentCard(string ToolId, string Provider, JsonElement Card, string Sha256);
