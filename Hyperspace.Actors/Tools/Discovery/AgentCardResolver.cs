using System.Runtime.CompilerServices;
using Google.Protobuf;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Tools.A2a;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Definitions;
using Hyperspace.Actors.Tools.Registry;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Tools;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Rpc;

namespace Hyperspace.Actors.Tools.Discovery;

/// <summary>
/// Serves and looks up the A2A cards of local and remote agents. Each peer advertises its agents in a signed record that contains the hashes of their cards. A
/// card belongs to the peer that signed that record, regardless of the owner that the card itself names.
/// </summary>
internal sealed class AgentCardResolver(PeerServices peer, ToolCatalog catalog, CapabilityFetcher fetcher, CapabilityStore store)
{
    private static readonly TimeSpan FetchTimeout = TimeSpan.FromSeconds(10);

    /// <summary>Serves <c>capabilities.card</c>.</summary>
    public async IAsyncEnumerable<ReadOnlyMemory<byte>> ServeAsync(RpcCall call, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        var request = AgentCardRequest.Parser.ParsePayload(call.Payload.Span);
        await catalog.Loaded.WaitAsync(cancellationToken).ConfigureAwait(false);
        var tool = catalog.State.Tools.GetValueOrDefault(request.Tool)?.Definition;
        var card = tool is not null && peer.Directory.IsInAudience(call.Caller.ToString(), tool.Audience) ? tool.Card : null;
        yield return new AgentCardReply { Json = card?.Json ?? "" }.ToByteArray();
    }

    /// <summary>Looks up an agent's card. Returns an <see cref="AgentCardFound"/> or a <see cref="Refusal"/>.</summary>
    public async Task<Reply<AgentCardFound>> FindAsync(ToolId id, ProjectScope scope)
    {
        if (ToolDefinitionValidation.ParseId(id) is not var (provider, name))
        {
            return new Refusal(ErrorCodes.ToolNotFound, "Invalid toolId: expected {peerId}/{name}, as returned by tool.discover.");
        }

        using var limit = new CancellationTokenSource(FetchTimeout, peer.Time);
        try
        {
            var tool = await FindToolAsync(provider, name, limit.Token).ConfigureAwait(false);
            if (tool is null)
            {
                return new Refusal(ErrorCodes.ToolNotFound, $"Tool '{id}' was not found, or its provider is unreachable. Discover the tool again.");
            }

            if (!scope.CanCall(tool.Audience))
            {
                return ProjectScope.Outside(ErrorCodes.ToolNotFound, "The agent");
            }

            if (tool.Card is not { } card)
            {
                return new Refusal(ErrorCodes.NotFound, $"'{id}' is not an A2A agent, so it has no card.");
            }

            var json = card.Json;
            if (json is null)
            {
                json = await FetchCardAsync(provider, name, limit.Token).ConfigureAwait(false);
            }

            var fullCard = AnnouncedCard.FromJson(json);
            if (fullCard.Sha256 != card.Sha256 || AgentProfile.Parse(fullCard.Json!).Profile is null)
            {
                return new Refusal(
                    ErrorCodes.BadEnvelope,
                    $"The agent card from {provider} is invalid or does not match the hash that the provider announced. "
                        + $"If the agent was just updated, try again in a minute."
                );
            }
            return new AgentCardFound(id, provider.ToString(), fullCard);
        }
        catch (Exception e) when (e is RpcException or OperationCanceledException)
        {
            return new Refusal(ErrorCodes.PeerUnreachable, $"Could not fetch the agent card from the provider of '{id}': {e.Message}");
        }
    }

    private async Task<ToolDefinition?> FindToolAsync(PeerId provider, string name, CancellationToken cancellationToken)
    {
        if (provider == catalog.Self)
        {
            return catalog.State.Tools.GetValueOrDefault(name)?.Definition;
        }

        var record = store.FindInCircles(provider, name);
        if (record is null)
        {
            record = await fetcher.GetAsync(provider, cancellationToken).ConfigureAwait(false);
        }

        record ??= store.GetAndTouch(provider)?.Record;
        return record?.Find(name);
    }

    private async Task<string> FetchCardAsync(PeerId provider, string name, CancellationToken cancellationToken)
    {
        var request = new AgentCardRequest { Tool = name }.ToByteArray();
        var reply = await peer.Rpc.CallUnaryAsync(provider, RpcMethods.CapabilitiesCard, request, FetchTimeout, cancellationToken).ConfigureAwait(false);
        try
        {
            return AgentCardReply.Parser.ParseFrom(reply.Span).Json;
        }
        catch (InvalidProtocolBufferException)
        {
            return "";
        }
    }
}
