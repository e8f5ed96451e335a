using Akka.Actor;
using Akka.Event;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Engine;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Prices;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Tools;
using Hyperspace.Contracts.Transport;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Tools.Discovery;

/// <summary>
/// Searches for tools in response to <see cref="ToolCommands.Discover"/>, and caches the capability records that arrive over gossip. At most
/// <see cref="MaxConcurrentDiscoveries"/> searches run concurrently.
/// </summary>
internal sealed class DiscoveryActor : HandlerActor
{
    private const int MaxConcurrentDiscoveries = 64;
    private readonly ToolDiscovery _discovery;
    private readonly PeerServices _peer;
    private readonly CapabilityStore _store;
    private readonly IPriceQuotes _prices;
    private readonly IActorRef _gossip;
    private readonly CancellationTokenSource _stopping = new();
    private IDisposable? _observation;
    private int _running;

    /// <summary>Creates the actor.</summary>
    public DiscoveryActor(ToolDiscovery discovery, PeerServices peer, CapabilityStore store, IPriceQuotes prices, IActorRef gossip)
    {
        _discovery = discovery;
        _peer = peer;
        _store = store;
        _prices = prices;
        _gossip = gossip;
        Receive<ToolCommands.Discover>(Discover);
        Receive<Finished>(finished =>
        {
            _running--;
            finished.ReplyTo.Tell(finished.Response);
        });
        Receive<GossipReceived>(OnGossip);
        Receive<LimitedPeerFound>(found => _discovery.OnLimitedPeer(found.Peer));
        Receive<GossipSubscribed>(_ => { });
        Receive<Refusal>(refusal => Context.GetLogger().Warning("Could not subscribe to the capability topic: {0}", refusal.Message));
    }

    protected override void PreStart()
    {
        _gossip.Tell(new GossipCommands.Subscribe(Topics.Capabilities));
        _observation = _peer.Switch.Observe(new LimitedPeerObserver(Self));
    }

    protected override void PostStop()
    {
        _observation?.Dispose();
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
            _peer.Trust.PrefetchRatings(result.Tools.Select(tool => tool.PeerId));
        }

        return response;
    }

    private void OnGossip(GossipReceived message)
    {
        if (CapabilityGossip.Topic.GetRecord(message, _peer.Time.GetUtcNow()) is { } record && record.Peer != _peer.Identity.PeerId)
        {
            _peer.Switch.AddAddresses(record.Peer, record.Addresses);
            _store.AddOrUpdate(record);
        }
    }

    private sealed record Finished(IActorRef ReplyTo, object Response);

    private sealed record LimitedPeerFound(PeerId Peer);

    private sealed class LimitedPeerObserver(IActorRef actor) : ISwitchObserver
    {
        public void LimitedPeerIdentified(PeerRecord peer) => actor.Tell(new LimitedPeerFound(peer.Peer));

        public void PeerIdentified(PeerRecord peer) { }

        public void PeerDisconnected(PeerId peer) { }
    }
}
