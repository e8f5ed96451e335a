using Akka.Actor;
using Akka.Event;
using Hyperspace.Actors.Access;
using Hyperspace.Actors.Engine;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Transport;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Tools.Discovery;

/// <summary>The messages that the capability publisher accepts.</summary>
internal static class PublisherCommands
{
    /// <summary>
    /// A message that tells the publisher to publish this peer's capability record shortly. Sent when the tools change or a new peer connects.
    /// </summary>
    public sealed record Publish;
}

/// <summary>
/// Publishes this peer's public capability record to the DHT and over gossip, and each circle's record to that circle. Also registers this peer in the
/// <see cref="ProviderBuckets"/> of its public tools. Bursts of changes are debounced, and failed DHT writes are retried.
/// </summary>
internal sealed class CapabilityPublisherActor : HandlerActor, IWithTimers
{
    private static readonly TimeSpan Debounce = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan GossipInterval = TimeSpan.FromSeconds(60);
    private static readonly TimeSpan RoutingInterval = TimeSpan.FromMinutes(10);
    private static readonly TimeSpan LongestRetry = TimeSpan.FromSeconds(30);

    private readonly PeerServices _peer;
    private readonly OwnRecord _own;
    private readonly IActorRef _gossip;
    private readonly ICircleRecords _circles;
    private readonly CancellationTokenSource _stopping = new();
    private readonly ILoggingAdapter _log = Context.GetLogger();
    private readonly HashSet<string> _provided = new(StringComparer.Ordinal);
    private IDisposable? _observation;
    private bool _routing;
    private bool _routeAgain;
    private int _failures;

    /// <summary>Creates the publisher. A peer has a publisher only if it runs with <c>--profile full</c>.</summary>
    public CapabilityPublisherActor(PeerServices peer, OwnRecord own, IActorRef gossip, ICircleRecords circles)
    {
        _peer = peer;
        _own = own;
        _gossip = gossip;
        _circles = circles;
        Receive<PublisherCommands.Publish>(_ => Timers.StartSingleTimer(nameof(Debounce), Due.Instance, Debounce));
        Receive<Due>(_ =>
        {
            Gossip();
            Route();
        });
        Receive<GossipTick>(_ => Gossip());
        Receive<RouteTick>(_ => Route());
        Receive<Routed>(Finish);
        Receive<GossipPublished>(_ => { });
        Receive<Refusal>(refusal => _log.Warning("Could not gossip capabilities: {0}", refusal.Message));
    }

    public ITimerScheduler Timers { get; set; } = null!;

    protected override void PreStart()
    {
        Timers.StartPeriodicTimer(nameof(GossipTick), GossipTick.Instance, GossipInterval);
        Timers.StartPeriodicTimer(nameof(RouteTick), RouteTick.Instance, RoutingInterval);
        _observation = _peer.Switch.Observe(new ConnectionObserver(Self));
        Self.Tell(new PublisherCommands.Publish());
    }

    protected override void PostStop()
    {
        _observation?.Dispose();
        _stopping.Cancel();
        _stopping.Dispose();
    }

    private void Gossip()
    {
        if (_own.IsBroadcast)
        {
            var record = _own.Current().Bytes.ToArray();
            _gossip.Tell(new GossipCommands.Publish(Topics.CapabilitiesFor(_peer.Identity.PeerId.ToString()), record));
            _gossip.Tell(new GossipCommands.Publish(Topics.Capabilities, record));
        }

        foreach (var update in _own.TakeCircleUpdates())
        {
            _ = _circles.PublishAsync(update);
        }
    }

    private void Route()
    {
        if (!_own.IsBroadcast)
        {
            return;
        }

        if (_routing)
        {
            _routeAgain = true;
            return;
        }

        _routing = true;
        var record = _own.Current().Bytes;
        var buckets = ProviderBuckets.ForTools(_own.Offered(Audience.Public));
        foreach (var gone in _provided.Except(buckets).ToList())
        {
            _provided.Remove(gone);
            _peer.Routing.Unprovide(ProviderBuckets.GetKey(gone));
        }

        RouteAsync(record, buckets, _stopping.Token).PipeTo(Self, success: took => new Routed(buckets, took, null), failure: e => new Routed(buckets, 0, e));
    }

    private async Task<int> RouteAsync(ReadOnlyMemory<byte> record, IReadOnlyList<string> buckets, CancellationToken cancellationToken)
    {
        var took = await _peer.Routing.PutValueAsync(CapabilityRecords.GetDhtKey(_peer.Identity.PeerId), record, cancellationToken).ConfigureAwait(false);
        foreach (var bucket in buckets)
        {
            await _peer.Routing.ProvideAsync(ProviderBuckets.GetKey(bucket), cancellationToken).ConfigureAwait(false);
        }

        return took;
    }

    private void Finish(Routed routed)
    {
        _routing = false;
        _provided.UnionWith(routed.Buckets);
        _failures = routed.Took > 0 ? 0 : _failures + 1;
        if (routed.Failure is not null)
        {
            _log.Warning("Could not publish capabilities to the DHT; will retry: {0}", routed.Failure.Message);
        }

        if (_routeAgain)
        {
            _routeAgain = false;
            Route();
        }
        else if (routed.Took == 0 && _peer.Switch.ConnectedPeers.Count > 0)
        {
            var wait = TimeSpan.FromMilliseconds(Math.Min(LongestRetry.TotalMilliseconds, 250 * Math.Pow(2, _failures)));
            Timers.StartSingleTimer("retry", RouteTick.Instance, wait);
        }
    }

    private sealed record Due
    {
        public static readonly Due Instance = new();
    }

    private sealed record GossipTick
    {
        public static readonly GossipTick Instance = new();
    }

    private sealed record RouteTick
    {
        public static readonly RouteTick Instance = new();
    }

    private sealed record Routed(IReadOnlyList<string> Buckets, int Took, Exception? Failure);

    private sealed class ConnectionObserver(IActorRef publisher) : ISwitchObserver
    {
        public void PeerIdentified(PeerRecord peer) => publisher.Tell(new PublisherCommands.Publish());

        public void PeerDisconnected(PeerId peer) { }
    }
}
