using Akka.Actor;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Contracts;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Rpc;

namespace Hyperspace.Actors.Tools.Discovery;

/// <summary>The messages that the capability publisher accepts.</summary>
internal static class PublisherCommands
{
    /// <summary>Requests a check for changes of this peer's records. Nothing is sent unless a record changed or needs to be renewed.</summary>
    public sealed record Publish;

    /// <summary>Requests a reply once the connected followers and circle members have received the current records, or the wait has timed out.</summary>
    /// <param name="ReplyTo">The recipient of the reply.</param>
    /// <param name="Reply">The reply.</param>
    public sealed record ReplyWhenDelivered(IActorRef ReplyTo, object Reply);
}

/// <summary>
/// Publishes this peer's public record, digest and term list to the index, and each circle's record to that circle. When the public record changes, a
/// digest is published on this peer's gossip topic and sent directly to its followers. Changes in quick succession are batched.
/// </summary>
internal sealed class CapabilityPublisherActor : HandlerActor, IWithTimers
{
    private static readonly TimeSpan Debounce = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan CheckInterval = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan NotifyTimeout = TimeSpan.FromSeconds(15);

    private readonly PeerServices _peer;
    private readonly OwnRecord _own;
    private readonly FollowerTable _followers;
    private readonly PublicExchange _exchange;
    private readonly List<PublisherCommands.ReplyWhenDelivered> _waiters = [];
    private readonly List<Task> _deliveries = [];
    private IDisposable? _observation;
    private SignedCapabilities? _announced;
    private bool _hasOffered;

    /// <summary>Creates the publisher. A peer has a publisher only if it runs with <c>--profile full</c>.</summary>
    public CapabilityPublisherActor(PeerServices peer, OwnRecord own, FollowerTable followers, PublicExchange exchange)
    {
        _peer = peer;
        _own = own;
        _followers = followers;
        _exchange = exchange;
        Receive<PublisherCommands.Publish>(_ => Schedule());
        Receive<PublisherCommands.ReplyWhenDelivered>(waiter =>
        {
            if (_peer.Switch.ConnectedPeers.Count + _peer.Switch.LimitedPeers.Count == 0)
            {
                waiter.ReplyTo.Tell(waiter.Reply);
                return;
            }

            _waiters.Add(waiter);
            Schedule();
        });
        Receive<Due>(_ => Publish());
    }

    public ITimerScheduler Timers { get; set; } = null!;

    protected override void PreStart()
    {
        Timers.StartPeriodicTimer(nameof(CheckInterval), Due.Instance, CheckInterval);
        _observation = _peer.Switch.Observe(new ConnectionObserver(Self));
    }

    protected override void PostStop()
    {
        _observation?.Dispose();
        _waiters.ForEach(waiter => waiter.ReplyTo.Tell(waiter.Reply));
    }

    private void Schedule()
    {
        if (!Timers.IsTimerActive(nameof(Debounce)))
        {
            Timers.StartSingleTimer(nameof(Debounce), Due.Instance, Debounce);
        }
    }

    private void Publish()
    {
        _deliveries.RemoveAll(delivery => delivery.IsCompleted);
        Announce(_own.Current());
        _deliveries.AddRange(_own.TakeCircleUpdates().Select(PublishToCircleAsync));
        foreach (var waiter in _waiters)
        {
            _ = Task.WhenAll(_deliveries)
                .WaitAsync(DiscoveryLimits.DeliveryWait, _peer.Time)
                .PipeTo(waiter.ReplyTo, success: () => waiter.Reply, failure: _ => waiter.Reply);
        }

        _waiters.Clear();
        if (!Timers.IsTimerActive(nameof(DiscoveryLimits.MinIndexInterval)) && _own.TakeIndexUpdates() is { Count: > 0 } updates)
        {
            foreach (var record in updates)
            {
                _exchange.Announce(record, toTopic: false);
            }

            Timers.StartSingleTimer(nameof(DiscoveryLimits.MinIndexInterval), Due.Instance, DiscoveryLimits.MinIndexInterval);
        }
    }

    private async Task PublishToCircleAsync(SignedEnvelope update)
    {
        var reply = await _exchange.Records.PublishAsync(update).ConfigureAwait(false);
        if (reply.IsRefused)
        {
            _own.OnRefused(update.Audience);
            return;
        }

        await reply.Value.WaitAsync(Publication.AllMembers).ConfigureAwait(false);
    }

    private void Announce(SignedCapabilities record)
    {
        // The addresses of a peer that has never offered anything interest nobody.
        _hasOffered |= !record.IsEmpty;
        if (!_hasOffered)
        {
            return;
        }

        var digest = new Lazy<SignedEnvelope>(() => _own.SealDigest(record));
        if (_own.IsBroadcast && _announced?.Sequence != record.Sequence)
        {
            _announced = record;
            _exchange.Announce(digest.Value, toIndex: false);
        }

        var connected = _peer.Switch.ConnectedPeers.Concat(_peer.Switch.LimitedPeers).ToHashSet();
        foreach (var follower in _followers.TakeOutdated(record.Sequence, connected.Contains, _peer.Time.GetMonotonicNow()))
        {
            var notification = NotifyAsync(follower, digest.Value);
            _deliveries.AddRange(connected.Contains(follower) && !_peer.Switch.IsUnresponsive(follower) ? [notification] : []);
        }
    }

    private async Task NotifyAsync(PeerId follower, SignedEnvelope digest)
    {
        try
        {
            await _peer.Rpc.CallUnaryAsync(follower, RpcMethods.CapabilitiesChanged, digest.Bytes, NotifyTimeout).ConfigureAwait(false);
        }
        catch (RpcException e)
        {
            // A follower that rejects the digest's time is still there, and needs the record that is signed after the clock is corrected.
            if (e.Status != RpcStatus.InvalidArgument)
            {
                _followers.OnFailed(follower);
            }
        }
    }

    private sealed record Due
    {
        public static readonly Due Instance = new();
    }

    // A connection can change this peer's visible addresses, or bring back a follower that missed a change.
    private sealed class ConnectionObserver(IActorRef publisher) : ISwitchObserver
    {
        public void PeerIdentified(PeerRecord peer) => publisher.Tell(new PublisherCommands.Publish());

        public void LimitedPeerIdentified(PeerRecord peer) => PeerIdentified(peer);

        public void PeerDisconnected(PeerId peer) { }
    }
}
