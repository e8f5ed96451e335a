using Akka.Actor;
using Akka.Event;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Engine;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Prices;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Tools;
using Hyperspace.Contracts.Transport;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Tools.Discovery;

/// <summary>
/// Searches for tools in response to <see cref="ToolCommands.Discover"/>, and caches the capability records that arrive over gossip. When a query from the
/// network matches a local tool, this actor answers by triggering the publication of the local capability record. At most
/// <see cref="MaxConcurrentDiscoveries"/> searches run concurrently.
/// </summary>
internal sealed class DiscoveryActor : HandlerActor
{
    private const int MaxConcurrentDiscoveries = 64;
    private const int MaxSeenQueries = 1024;
    private readonly ToolDiscovery _discovery;
    private readonly OwnRecord _localRecord;
    private readonly PeerServices _peer;
    private readonly CapabilityStore _store;
    private readonly IPriceQuotes _prices;
    private readonly IActorRef? _publisher;
    private readonly IActorRef _gossip;
    private readonly CancellationTokenSource _stopping = new();
    private readonly Queue<string> _seenQueryOrder = new();
    private readonly HashSet<string> _seenQueryIds = new(StringComparer.Ordinal);
    private int _running;

    /// <summary>Creates the actor. The publisher is null unless this peer runs with <c>--profile full</c>.</summary>
    public DiscoveryActor(
        ToolDiscovery discovery,
        OwnRecord localRecord,
        PeerServices peer,
        CapabilityStore store,
        IPriceQuotes prices,
        IActorRef? publisher,
        IActorRef gossip
    )
    {
        _discovery = discovery;
        _localRecord = localRecord;
        _peer = peer;
        _store = store;
        _prices = prices;
        _publisher = publisher;
        _gossip = gossip;
        Receive<ToolCommands.Discover>(Discover);
        Receive<Finished>(finished =>
        {
            _running--;
            finished.ReplyTo.Tell(finished.Response);
        });
        Receive<GossipReceived>(OnGossip);
        Receive<GossipSubscribed>(_ => { });
        Receive<Refusal>(refusal => Context.GetLogger().Warning("Could not subscribe to the capability topic: {0}", refusal.Message));
    }

    protected override void PreStart() => _gossip.Tell(new GossipCommands.Subscribe(Topics.Capabilities));

    protected override void PostStop()
    {
        _stopping.Cancel();
        _stopping.Dispose();
    }

    private void Discover(ToolCommands.Discover command)
    {
        if (_running >= MaxConcurrentDiscoveries)
        {
            Sender.Tell(
                new Refusal(
                    ErrorCodes.RateLimited,
                    $"Too many concurrent tool searches; the maximum is {MaxConcurrentDiscoveries}. Try again when a search has finished."
                )
            );
            return;
        }

        _running++;
        var replyTo = Sender;
        RunAsync(command)
            .PipeTo(
                Self,
                success: response => new Finished(replyTo, response.ToMessage()),
                failure: e => new Finished(replyTo, new Refusal(ErrorCodes.Internal, $"Tool discovery failed: {e.Message}"))
            );
    }

    private async Task<Reply<DiscoveryResult>> RunAsync(ToolCommands.Discover command)
    {
        var response = await _discovery.RunAsync(command, _stopping.Token).ConfigureAwait(false);
        if (response.Value is { Tools.Count: > 0 } result)
        {
            _prices.Put(result.Tools.Select(tool => (tool.Id, ToolPrice.From(tool.Definition))));
        }

        return response;
    }

    private void OnGossip(GossipReceived message)
    {
        if (CapabilityGossip.Topic.GetRecord(message, _peer.Time.GetUtcNow()) is not { } received || received.Envelope.Author == _peer.Identity.PeerId)
        {
            return;
        }

        if (received.Record is { } record)
        {
            _peer.Switch.AddAddresses(record.Peer, record.Addresses);
            _store.AddOrUpdate(record, DiscoveryTiers.Gossip);
        }
        else if (received.Query is { } query && TryMarkSeen(received.Envelope.Id) && MatchesLocalTools(query))
        {
            _publisher?.Tell(new PublisherCommands.Answer());
        }
    }

    private bool MatchesLocalTools(CapabilityQuery query) =>
        new DiscoveredToolRanker(query.Query, query.Capabilities)
            .Rank([.. _localRecord.Offered().Select(t => new DiscoveredTool(new(t.Name), t, "", 0, 0, DiscoveryTiers.Registry))])
            .Count > 0;

    private bool TryMarkSeen(string id)
    {
        if (!_seenQueryIds.Add(id))
        {
            return false;
        }

        _seenQueryOrder.Enqueue(id);
        if (_seenQueryOrder.Count > MaxSeenQueries)
        {
            _seenQueryIds.Remove(_seenQueryOrder.Dequeue());
        }

        return true;
    }

    private sealed record Finished(IActorRef ReplyTo, object Response);
}
