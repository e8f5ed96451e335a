using System.Collections.ObjectModel;
using System.Net;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Runtime.Cluster.Sharding;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.Ping;
using Hyperspace.Libp2p.Rpc;
using Hyperspace.Libp2p.Switch;
using Hyperspace.Libp2p.Traffic;

namespace Hyperspace.Actors.Network.Transport;

/// <summary>
/// The view of the switch that gossip, the Hyperspace DHT, RPC and the actors use. It lists only neighbors: peers that run a Hyperspace protocol. IPFS nodes
/// share the switch as relays and DHT servers, but are never counted or synchronized with.
/// </summary>
/// <param name="network">The underlying switch.</param>
/// <param name="members">The directory, if this peer serves only its circles and trusted peers. Null to serve every peer.</param>
/// <param name="time">The time provider.</param>
internal sealed class NeighborSwitch(Libp2pSwitch network, IPeerDirectory? members, TimeProvider time) : ISwitch
{
    // The two sides of a new membership learn about it at different times, so a stranger's stream waits before it is rejected.
    private static readonly TimeSpan AdmissionTimeout = TimeSpan.FromSeconds(30);

    private Snapshot? _snapshot;

    public PeerId LocalPeer => network.LocalPeer;

    public IReadOnlyList<Multiaddr> ListenAddresses => network.ListenAddresses;

    public IReadOnlyCollection<PeerId> ConnectedPeers
    {
        get
        {
            var connected = network.ConnectedPeers;
            var version = members?.Version ?? 0;
            if (_snapshot is { } cached && ReferenceEquals(cached.Connected, connected) && cached.Version == version)
            {
                return cached.Neighbors;
            }

            var ids = new HashSet<PeerId>();
            var areAllIdentified = true;
            foreach (var peer in connected)
            {
                var identified = network.Find(peer) is { Protocols.Count: > 0 } record ? record : null;
                areAllIdentified &= identified is not null;
                if (!IsAdmitted(peer))
                {
                    continue;
                }

                var isNeighbor = identified is null ? IsProbablyNeighbor(peer) : RunsHyperspace(identified);
                if (isNeighbor)
                {
                    ids.Add(peer);
                }
            }

            // The result is not cached while a pending Identify can still change it.
            var neighbors = new ReadOnlySet<PeerId>(ids);
            _snapshot = areAllIdentified ? new Snapshot(connected, version, neighbors) : null;
            return neighbors;
        }
    }

    public IReadOnlyCollection<PeerId> LimitedPeers =>
        [.. network.LimitedPeers.Where(peer => IsAdmitted(peer) && network.Find(peer) is { } record && RunsHyperspace(record))];

    /// <summary>Returns whether a peer reported a Hyperspace protocol in Identify.</summary>
    public static bool RunsHyperspace(PeerRecord peer) =>
        peer.AgentVersion != PeerCluster.SalesAgent && peer.Protocols.Any(protocol => protocol.StartsWith("/hyperspace/", StringComparison.Ordinal));

    /// <summary>Returns whether this peer serves another peer.</summary>
    public bool IsAdmitted(PeerId peer) => members is null || members.IsKnown(peer.ToString());

    public void Handle(string protocol, StreamHandler handler, int maxInboundPerPeer = 32) => Handle(protocol, handler, maxInboundPerPeer, runOnLimited: false);

    public void Handle(string protocol, StreamHandler handler, int maxInboundPerPeer, bool runOnLimited) =>
        network.Handle(
            protocol,
            IsRestricted(protocol) ? (stream, cancellationToken) => ServeWhileAdmittedAsync(handler, stream, cancellationToken) : handler,
            maxInboundPerPeer,
            runOnLimited
        );

    public void Unhandle(string protocol) => network.Unhandle(protocol);

    public Task<PeerId> DialAsync(Multiaddr address, CancellationToken cancellationToken = default) => network.DialAsync(address, cancellationToken);

    public Task<PeerId> DialLearnedAsync(Multiaddr address, CancellationToken cancellationToken) => network.DialLearnedAsync(address, cancellationToken);

    public Task<IPeerStream> OpenStreamAsync(PeerId peer, IReadOnlyList<string> protocols, CancellationToken cancellationToken = default) =>
        OpenStreamAsync(peer, protocols, runOnLimited: false, cancellationToken);

    public Task<IPeerStream> OpenStreamAsync(PeerId peer, IReadOnlyList<string> protocols, bool runOnLimited, CancellationToken cancellationToken = default) =>
        protocols.Count > 0 && IsRestricted(protocols[0]) && !IsAdmitted(peer)
            ? Task.FromException<IPeerStream>(NotAMember(peer))
            : network.OpenStreamAsync(peer, protocols, runOnLimited, cancellationToken);

    public Task DisconnectAsync(PeerId peer) => network.DisconnectAsync(peer);

    public void AddAddresses(PeerId peer, IEnumerable<Multiaddr> addresses) => network.AddAddresses(peer, addresses);

    public void AddAddresses(PeerId peer, IEnumerable<Multiaddr> addresses, AddressScope source) => network.AddAddresses(peer, addresses, source);

    public AddressScope NetworkScope => network.NetworkScope;

    public AddressScope GetDistance(PeerId peer) => network.GetDistance(peer);

    public bool IsUsable(Multiaddr address, AddressScope distance) => network.IsUsable(address, distance);

    public bool HasDialed(PeerId peer) => network.HasDialed(peer);

    public IReadOnlyList<IPAddress> GetRemoteIps(PeerId peer) => network.GetRemoteIps(peer);

    public void Tag(PeerId peer, string tag, int value) => network.Tag(peer, tag, value);

    public void Protect(PeerId peer, string tag, bool isProtected) => network.Protect(peer, tag, isProtected);

    public TimeSpan? GetRoundTripTime(PeerId peer) => network.GetRoundTripTime(peer);

    public bool IsUnresponsive(PeerId peer) => network.IsUnresponsive(peer);

    public TrafficMeter Traffic => network.Traffic;

    public TimeProvider TimeProvider => time;

    public bool IsTransient(PeerId peer) => network.IsTransient(peer);

    public bool IsStranger(PeerId peer) => network.IsStranger(peer);

    public PeerRecord? Find(PeerId peer) => network.Find(peer);

    public IDisposable Observe(ISwitchObserver observer) =>
        new NeighborObservation(network, members, observer, peer => RunsHyperspace(peer) && IsAdmitted(peer.Peer));

    private static IOException NotAMember(PeerId peer) => new($"Peer {peer} is not a member of this peer's circles, and the network mode is 'circles'.");

    // RPC is restricted by method instead, because a stranger must be able to redeem a ticket.
    private bool IsRestricted(string protocol) => members is not null && protocol is not (RpcService.ProtocolId or PingService.Protocol);

    // Before Identify completes, a neighbor is recognized by its handshake. Older versions are not, but a nearby peer is probably not an IPFS node.
    private bool IsProbablyNeighbor(PeerId peer) =>
        network.AcceptsEarlyData(peer) || (network.GetRemoteAddress(peer) is { } address && !PublicAddress.IsPublic(address));

    private async Task ServeWhileAdmittedAsync(StreamHandler handler, IPeerStream stream, CancellationToken cancellationToken)
    {
        var admitted = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        void Check()
        {
            if (IsAdmitted(stream.RemotePeer))
            {
                admitted.TrySetResult();
            }
            else if (admitted.Task.IsCompleted)
            {
                // Gossip and DHT streams can stay open as long as the connection, so they would outlive a removal.
                stream.Reset();
            }
        }

        members!.Changed += Check;
        try
        {
            Check();
            await admitted.Task.WaitAsync(AdmissionTimeout, time, cancellationToken).ConfigureAwait(false);

            // A removal may have raced with the admission.
            Check();
            await handler(stream, cancellationToken).ConfigureAwait(false);
        }
        catch (TimeoutException) when (!admitted.Task.IsCompleted)
        {
            throw NotAMember(stream.RemotePeer);
        }
        finally
        {
            members.Changed -= Check;
        }
    }

    private sealed record Snapshot(IReadOnlyCollection<PeerId> Connected, long Version, IReadOnlyCollection<PeerId> Neighbors);
}
