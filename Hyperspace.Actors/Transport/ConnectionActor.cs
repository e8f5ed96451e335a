using System.Collections.Immutable;
using Akka.Actor;
using Akka.Event;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Engine;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Transport;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Multiformats;

namespace Hyperspace.Actors.Transport;

/// <summary>
/// Lets other actors dial, close and list network connections, and notifies subscribers when peers connect or disconnect. This actor is supervised by
/// <see cref="ConnectionGuardian"/>. The libp2p switch owns the connections, so they stay open if this actor stops.
/// </summary>
internal sealed class ConnectionActor : HandlerActor
{
    private static readonly TimeSpan DialTimeout = TimeSpan.FromSeconds(15);
    private readonly ISwitch _network;
    private readonly BoundedRequestQueue _dials = new(
        Context.Self,
        Context.GetLogger(),
        Context.System.GetClock(),
        TransportLimits.MaxConcurrentDials,
        TransportLimits.MaxQueuedDials
    );
    private readonly HashSet<IActorRef> _subscribers = [];
    private readonly Observer _observer = new(Context.Self);
    private ImmutableDictionary<PeerId, PeerRecord> _publishedPeers = ImmutableDictionary<PeerId, PeerRecord>.Empty;
    private IDisposable? _observation;

    public ConnectionActor(ISwitch network)
    {
        _network = network;
        Receive<HealthProbe>(_ => Sender.Tell(new HealthProbeResult()));
        Receive<ConnectionCommands.Dial>(Dial);
        Receive<ConnectionCommands.Close>(Close);
        Receive<ConnectionCommands.List>(_ => Sender.Tell(new Connections(Describe(_observer.Peers))));
        Receive<ConnectionCommands.Subscribe>(_ =>
        {
            PublishChanges();
            if (_subscribers.Add(Sender))
            {
                Context.Watch(Sender);
            }

            Sender.Tell(new ConnectionsSubscribed(Describe(_publishedPeers)));
        });
        Receive<ConnectionCommands.Unsubscribe>(_ =>
        {
            _subscribers.Remove(Sender);
            Context.Unwatch(Sender);
        });
        Receive<Terminated>(m => _subscribers.Remove(m.ActorRef));
        Receive<BoundedRequestQueue.RequestCompleted>(_dials.Complete);
        Receive<Changed>(_ => PublishChanges());
    }

    protected override void PreStart() => _observation = _network.Observe(_observer);

    protected override void PostRestart(Exception reason)
    {
        base.PostRestart(reason);
        Context.Parent.Tell(Guardian.Restarted.Instance);
    }

    protected override void PostStop()
    {
        _observation?.Dispose();
        _dials.CancelAll();
    }

    private void Dial(ConnectionCommands.Dial command)
    {
        if (!Multiaddr.TryParse(command.Address, out var address))
        {
            Sender.Tell(new Refusal(ErrorCodes.InvalidParams, "Invalid multiaddr: expected a value such as /ip4/127.0.0.1/tcp/4001."));
            return;
        }

        _dials.Submit<Dialed>(Sender, DialTimeout, async stop =>
        {
            try
            {
                return new Dialed((await _network.DialAsync(address, stop).ConfigureAwait(false)).ToString());
            }
            catch (Exception e) when (e is IOException or OperationCanceledException)
            {
                return new Refusal(ErrorCodes.PeerUnreachable, $"Failed to dial {address}: {e.Message}");
            }
        });
    }

    private void Close(ConnectionCommands.Close command)
    {
        if (!PeerId.TryParse(command.PeerId, out var peer))
        {
            Sender.Tell(new Refusal(ErrorCodes.InvalidParams, "Invalid peer id: expected a value such as 12D3KooW…."));
            return;
        }

        _dials.Submit<Closed>(Sender, DialTimeout, async stop =>
        {
            await _network.DisconnectAsync(peer).WaitAsync(stop).ConfigureAwait(false);
            return new Closed(command.PeerId);
        });
    }

    private void PublishChanges()
    {
        var (before, now) = (_publishedPeers, _observer.TakeSnapshot());
        _publishedPeers = now;
        foreach (var (peer, record) in now)
        {
            if (!before.TryGetValue(peer, out var known))
            {
                NotifySubscribers(new PeerUp(Describe(record)));
            }
            else if (!ReferenceEquals(known, record))
            {
                NotifySubscribers(new PeerChanged(Describe(record)));
            }
        }

        foreach (var peer in before.Keys.Where(p => !now.ContainsKey(p)))
        {
            NotifySubscribers(new PeerDown(peer.ToString()));
        }
    }

    private void NotifySubscribers(object notification)
    {
        foreach (var subscriber in _subscribers)
        {
            subscriber.Tell(notification);
        }
    }

    private static IReadOnlyList<ConnectedPeer> Describe(ImmutableDictionary<PeerId, PeerRecord> peers) => [.. peers.Values.Select(Describe)];

    private static ConnectedPeer Describe(PeerRecord peer) =>
        new(peer.Peer.ToString(), [.. peer.Addresses.Select(a => a.ToString())], [.. peer.Protocols], peer.AgentVersion ?? "");

    private sealed record Changed
    {
        public static readonly Changed Instance = new();
    }

    /// <summary>
    /// Tracks the connected peers and notifies the actor of changes. At most one notification is in the actor's mailbox at a time. One notification can cover
    /// many changes, because the actor responds by reading the current set of peers.
    /// </summary>
    private sealed class Observer(IActorRef actor) : ISwitchObserver
    {
        private readonly Lock _gate = new();
        private ImmutableDictionary<PeerId, PeerRecord> _peers = ImmutableDictionary<PeerId, PeerRecord>.Empty;
        private bool _isNotificationPending;

        public ImmutableDictionary<PeerId, PeerRecord> Peers
        {
            get
            {
                lock (_gate)
                {
                    return _peers;
                }
            }
        }

        public ImmutableDictionary<PeerId, PeerRecord> TakeSnapshot()
        {
            lock (_gate)
            {
                _isNotificationPending = false;
                return _peers;
            }
        }

        public void PeerIdentified(PeerRecord peer) => Change(peers => peers.SetItem(peer.Peer, peer));

        public void PeerUpdated(PeerRecord peer) => Change(peers => peers.SetItem(peer.Peer, peer));

        public void PeerDisconnected(PeerId peer) => Change(peers => peers.Remove(peer));

        private void Change(Func<ImmutableDictionary<PeerId, PeerRecord>, ImmutableDictionary<PeerId, PeerRecord>> change)
        {
            lock (_gate)
            {
                _peers = change(_peers);
                if (_isNotificationPending)
                {
                    return;
                }

                _isNotificationPending = true;
            }

            actor.Tell(Changed.Instance);
        }
    }
}
