using Hyperspace.Libp2p.Multiformats;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Libp2p.Switch;

/// <summary>Logs peer connections, disconnections with their reasons, and failed dials.</summary>
internal sealed partial class PeerConnectionLogger(ILogger logger, TimeProvider time, Func<PeerRecord, bool> isLogged)
{
    private const int MaxAgentLength = 64;

    // Guarded by the lock of SwitchObservers, which reports every connection and disconnection.
    private readonly HashSet<PeerId> _connected = [];
    private readonly LogRateLimiter _connectedLimiter = new(time, burst: 20, TimeSpan.FromSeconds(10));
    private readonly LogRateLimiter _disconnectedLimiter = new(time, burst: 20, TimeSpan.FromSeconds(10));
    private readonly LogRateLimiter _unreachableLimiter = new(time, burst: 3, TimeSpan.FromMinutes(1));

    /// <summary>Logs that the first connection to a peer was established.</summary>
    /// <param name="peer">The peer that connected.</param>
    /// <param name="address">The peer's remote address, or null if the connection has already closed.</param>
    /// <param name="inbound">Whether the remote peer dialed the connection.</param>
    public void OnConnected(PeerRecord peer, Multiaddr? address, bool inbound)
    {
        if (!isLogged(peer))
        {
            return;
        }

        var isNew = _connected.Add(peer.Peer);
        if (isNew && TryTakeLogEntry(_connectedLimiter, out var more))
        {
            var agent = peer.AgentVersion is { Length: > 0 } version ? version[..Math.Min(version.Length, MaxAgentLength)] : "unknown agent";
            LogConnected(peer.Peer, inbound ? "inbound from" : "outbound to", address, agent, _connected.Count, more);
        }
    }

    /// <summary>Logs that the last connection to a peer closed.</summary>
    public void OnDisconnected(PeerId peer, string reason)
    {
        var wasConnected = _connected.Remove(peer);
        if (wasConnected && TryTakeLogEntry(_disconnectedLimiter, out var more))
        {
            LogDisconnected(peer, reason.TrimEnd('.'), _connected.Count, more);
        }
    }

    /// <summary>
    /// Logs that a peer could not be dialed. This is common, because the addresses learned from the network often belong to peers that went offline long ago.
    /// </summary>
    public void OnUnreachable(PeerRecord peer, string reason)
    {
        if (isLogged(peer) && TryTakeLogEntry(_unreachableLimiter, out var more))
        {
            LogUnreachable(peer.Peer, reason.TrimEnd('.'), more);
        }
    }

    private bool TryTakeLogEntry(LogRateLimiter limiter, out string more)
    {
        if (!logger.IsEnabled(LogLevel.Information))
        {
            more = "";
            return false;
        }

        return limiter.TryTake(out more);
    }

    [LoggerMessage(EventId = 1001, Level = LogLevel.Information, Message = "{Peer} connected, {Direction} {Address}: {Agent}; connected peers: {Peers}{More}")]
    private partial void LogConnected(PeerId peer, string direction, Multiaddr? address, string agent, int peers, string more);

    [LoggerMessage(EventId = 1002, Level = LogLevel.Information, Message = "{Peer} disconnected: {Reason}; connected peers: {Peers}{More}")]
    private partial void LogDisconnected(PeerId peer, string reason, int peers, string more);

    [LoggerMessage(EventId = 1003, Level = LogLevel.Information, Message = "{Peer} is unreachable: {Reason}{More}")]
    private partial void LogUnreachable(PeerId peer, string reason, string more);
}
