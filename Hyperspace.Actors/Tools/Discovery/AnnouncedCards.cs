using System.Runtime.CompilerServices;
using Google.Protobuf;
using Hyperspace.Actors.Tools.A2a;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Definitions;
using Hyperspace.Actors.Tools.Registry;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Tools;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Rpc;

namespace Hyperspace.Actors.Tools.Discovery;

/// <summary>
/// The A2A cards of agents, here and at other peers. A card counts as that of the peer whose signed capability record has its hash, whatever the
/// card says of itself.
/// </summary>
internal sealed class AnnouncedCards(PeerServices peer, ToolCatalog catalog, CapabilityFetcher fetcher, CapabilityStore store)
{
    private static readonly TimeSpan LongestFetch = TimeSpan.FromSeconds(10);

    /// <summary>Serves <c>capabilities.card</c>.</summary>
    public async IAsyncEnumerable<ReadOnlyMemory<byte>> ServeAsync(RpcCall call, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        var request = Parse(call.Payload);
        await catalog.Read.WaitAsync(cancellationToken).ConfigureAwait(false);
        yield return new AgentCardReply { Json = catalog.State.Tools.GetValueOrDefault(request.Tool)?.Definition.Card?.Json ?? "" }.ToByteArray();
    }

    /// <summary>The card of an agent, or why there is none: an <see cref="AgentCardFound"/> or a <see cref="Refusal"/>.</summary>
    public async Task<object> FindAsync(ToolId id)
    {
        if (ToolRules.Parse(id) is not var (provider, name))
        {
            return new Refusal(ErrorCodes.ToolNotFound, "A toolId is {peerId}/{name}, as tool.discover gives it.");
        }

        using var limit = new CancellationTokenSource(LongestFetch, peer.Time);
        try
        {
            var tool =
                provider == catalog.Self
                    ? catalog.State.Tools.GetValueOrDefault(name)?.Definition
                    : (await fetcher.GetAsync(provider, Tiers.Dht, limit.Token).ConfigureAwait(false) ?? store.Use(provider)?.Record)?.Find(name);
            if (tool?.Card is not { } card)
            {
                return tool is null
                    ? new Refusal(ErrorCodes.ToolNotFound, $"No tool '{id}' is known, or its peer can't be reached; discover it again.")
                    : new Refusal(ErrorCodes.NotFound, $"'{id}' is no A2A agent, so it has no card.");
            }

            var whole = card.Json is null ? AnnouncedCard.Of(await AskAsync(provider, name, limit.Token).ConfigureAwait(false)) : AnnouncedCard.Of(card.Json);
            return whole.Sha256 == card.Sha256 && AgentProfile.Read(whole.Json!).Profile is not null
                ? new AgentCardFound(id, provider.ToString(), whole)
                : new Refusal(
                    ErrorCodes.BadEnvelope,
                    $"{provider} gave no readable card that is the one it has signed; if the agent has changed just now, try again in a minute."
                );
        }
        catch (Exception e) when (e is RpcException or OperationCanceledException)
        {
            return new Refusal(ErrorCodes.PeerUnreachable, $"The peer of '{id}' can't be asked for the agent's card: {e.Message}");
        }
    }

    private static AgentCardRequest Parse(ReadOnlyMemory<byte> payload)
    {
        try
        {
            return AgentCardRequest.Parser.ParseFrom(payload.Span);
        }
        catch (InvalidProtocolBufferException e)
        {
            throw new RpcException(RpcStatus.InvalidArgument, $"The payload is no {nameof(AgentCardRequest)}: {e.Message}", e);
        }
    }

    private async Task<string> AskAsync(PeerId provider, string name, CancellationToken cancellationToken)
    {
        var request = new AgentCardRequest { Tool = name }.ToByteArray();
        var reply = await peer.Rpc.CallUnaryAsync(provider, RpcMethods.CapabilitiesCard, request, LongestFetch, cancellationToken).ConfigureAwait(false);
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
