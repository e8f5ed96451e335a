using Akka.Actor;
using Akka.Event;
using Hyperspace.Actors.Access;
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
/// Searches for tools in response to <see cref="ToolCommands.Discover"/>, and drives the <see cref="CapabilityFollower"/>. At most
/// <see cref="MaxConcurrentDiscoveries"/> searches run concurrently.
/// </summary>
internal sealed class DiscoveryActor : HandlerActor, IWithTimers
{
    private const int MaxConcurrentDiscoveries = 64;
    private const string ProtectionTag = "provider";
    private static readonly TimeSpan TickInterval = TimeSpan.FromMinutes(1);

    private readonly ToolDiscovery _discovery;
    private readonly PeerServices _peer;
    private readonly CapabilityFollower _follower;
    private readonly IPriceQuotes _prices;
    private readonly IActorRef _gossip;
    private readonly CancellationTokenSource _stopping = new();
    private IReadOnlyList<PeerId> _protected = [];
    private IReadOnlyList<string> _topics = [];
    private IDisposable? _observation;
    private Action? _requestTick;
    private int _running;

    /// <summary>Creates the actor.</summary>
    public DiscoveryActor(ToolDiscovery discovery, PeerServices peer, CapabilityFollower follower, IPriceQuotes prices, IActorRef gossip)
    {
        (_discovery, _peer, _follower, _prices, _gossip) = (discovery, peer, follower, prices, gossip);
        Receive<ToolCommands.Discover>(Discover);
        Receive<ToolCommands.LoadProviders>(command => discovery.LoadAsync(command, _stopping.Token).PipeTo(Sender));
        Receive<Finished>(finished =>
        {
            _running--;
            finished.ReplyTo.Tell(finished.Response);
        });
        Receive<Tick>(_ =>
        {
            follower.OnTick();
            SetRecentProviders(follower.RecentProviders);
        });
        Receive<GossipReceived>(OnGossip);
        Receive<GossipSubscribed>(_ => { });
        Receive<Refusal>(refusal => Context.GetLogger().Warning("Could not subscribe to a provider's capability topic: {0}", refusal.Message));
    }

    public ITimerScheduler Timers { get; set; } = null!;

    protected override void PreStart()
    {
        var self = Self;
        _requestTick = () => self.Tell(Tick.Instance);
        _follower.RecentProvidersChanged += _requestTick;
        _peer.Directory.Changed += _requestTick;
        _observation = _peer.Switch.Observe(_follower);
        Timers.StartPeriodicTimer(nameof(Tick), Tick.Instance, TickInterval);
    }

    protected override void PostStop()
    {
        _follower.RecentProvidersChanged -= _requestTick;
        _peer.Directory.Changed -= _requestTick;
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

    private void SetRecentProviders(IReadOnlyList<PeerId> providers)
    {
        // Every neighbor learns a subscription, so it must not name a circle member or a trusted peer.
        List<string> topics = [.. providers.Select(id => id.ToString()).Where(id => !_peer.Directory.IsTrusted(id)).Select(Topics.CapabilitiesFor)];
        _protected.Except(providers).ToList().ForEach(provider => _peer.Switch.Protect(provider, ProtectionTag, false));
        providers.Except(_protected).ToList().ForEach(provider => _peer.Switch.Protect(provider, ProtectionTag, true));
        _topics.Except(topics).ToList().ForEach(topic => _gossip.Tell(new GossipCommands.Unsubscribe(topic)));
        topics.Except(_topics).ToList().ForEach(topic => _gossip.Tell(new GossipCommands.Subscribe(topic)));
        (_protected, _topics) = (providers, topics);
    }

    private void OnGossip(GossipReceived message)
    {
        if (CapabilityDigests.Topic.GetRecord(message, _peer.Time.GetUtcNow()) is { } digest)
        {
            _follower.OnDigest(digest);
        }
    }

    private sealed record Finished(IActorRef ReplyTo, object Response);

    private sealed record Tick
    {
        public static readonly Tick Instance = new();
    }
}
