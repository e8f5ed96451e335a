using Hyperspace.Libp2p.Multiformats;

namespace Hyperspace.Libp2p.Switch;

/// <content>Ranks the connection against other connections to the same peer, and closes it without losing a stream once another one has replaced it.</content>
internal sealed partial class PeerConnection
{
    // The remote peer normally closes a retired connection much earlier.
    private static readonly TimeSpan DrainTimeout = TimeSpan.FromSeconds(10);

    private CancellationTokenSource _moveRequested = new();
    private long _retiredAt;

    /// <summary>Whether the connection passes through a relay.</summary>
    public bool IsRelayed { get; }

    /// <summary>Whether the remote host, or the relay, is this machine.</summary>
    public bool IsLoopback { get; }

    /// <summary>Whether an Identify message has arrived, which proves that the remote peer accepted the connection.</summary>
    public bool IsIdentified { get; set; }

    /// <summary>The preference for new streams: 0 for a direct connection, 1 for an unlimited circuit and 2 for a limited circuit.</summary>
    public int Rank
    {
        get
        {
            if (Limited)
            {
                return 2;
            }

            if (IsRelayed)
            {
                return 1;
            }

            return 0;
        }
    }

    /// <inheritdoc cref="IPeerStream.MoveRequested"/>
    public CancellationToken MoveRequested => Volatile.Read(ref _moveRequested).Token;

    /// <summary>
    /// Returns whether this connection makes another connection redundant. If both have the same rank, the same side must have dialed both. Otherwise, the
    /// two peers could disagree about which connection is older, and each would close a different one.
    /// </summary>
    public bool Replaces(PeerConnection other)
    {
        if (Rank != other.Rank)
        {
            return Rank < other.Rank;
        }

        if (Limited)
        {
            return Inbound == other.Inbound && StartedAt > other.StartedAt;
        }

        return !Inbound && !other.Inbound && StartedAt < other.StartedAt && RemoteAddress.Equals(other.RemoteAddress);
    }

    /// <summary>Asks the open streams to continue on another connection.</summary>
    public void RequestMove() => _ = Interlocked.Exchange(ref _moveRequested, new()).CancelAsync();

    /// <summary>
    /// Asks the open streams to move, or sends GoAway if there are none. Streams that the remote peer opens before it receives the GoAway are still served.
    /// </summary>
    public void Retire()
    {
        using (Sending())
        {
            if (IsUsable && _session.StreamCount == 0)
            {
                _retiredAt = _time.GetTimestamp();
                _session.Drain();
                OnActivity();
            }
        }

        RequestMove();
    }

    /// <summary>Closes the connection if a GoAway was exchanged and no more streams can arrive.</summary>
    public Task CloseIfDrainedAsync()
    {
        lock (_gate)
        {
            if (!IsDrained())
            {
                return Task.CompletedTask;
            }
        }

        return CloseAsync();
    }

    private static bool IsOnThisMachine(Multiaddr address) => PublicAddress.IsLoopback(address) || address.Components is [{ Value: "localhost" }, ..];

    // Called under the lock.
    private bool IsDrained()
    {
        if (_session is not { GoingAway: true, StreamCount: 0 })
        {
            return false;
        }

        return !_session.IsDraining || _time.GetElapsedTime(_retiredAt) >= DrainTimeout;
    }
}
