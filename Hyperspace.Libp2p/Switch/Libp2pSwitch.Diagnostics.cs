using Hyperspace.Libp2p.Identify;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.Transports;

namespace Hyperspace.Libp2p.Switch;

/// <content>Diagnostics for connectivity problems: dial failures and clock skew.</content>
public sealed partial class Libp2pSwitch
{
    // Some implementations use nanoseconds as the record sequence number, and some use a counter.
    private const ulong MaxUnixMilliseconds = 253_402_300_799_999;

    /// <summary>The latest result of each step in joining the network and becoming reachable.</summary>
    public ConnectivityReport Connectivity { get; } = new();

    /// <summary>Returns the path of the connection that new streams to a peer use, or null if there is no connection.</summary>
    public ConnectionPath? GetPath(PeerId peer) =>
        _connections.SelectBest(peer, allowLimited: true) is { } best ? ConnectionPath.Classify(best.RemoteAddress, best.Limited, LocalAddresses.All) : null;

    /// <summary>
    /// Returns the latest dial failure for an address (with or without <c>/p2p</c>). Returns null if the latest dial succeeded or the failure is no longer
    /// cached.
    /// </summary>
    public DialFailure? GetLastDialFailure(Multiaddr address)
    {
        ArgumentNullException.ThrowIfNull(address);
        return _dialer.Failures.Find(address.WithoutPeer());
    }

    /// <summary>
    /// Returns how far each connected peer's clock is ahead of the local clock. The remote time comes from the signed peer record in an Identify message. This
    /// software uses the current time as that record's sequence number. Other libp2p software may not, so peers that run other software are omitted.
    /// </summary>
    public IReadOnlyDictionary<PeerId, TimeSpan> GetClockSkews()
    {
        var now = _options.TimeProvider.GetUtcNow();
        var differences = new Dictionary<PeerId, TimeSpan>();
        foreach (var connection in _connections.All)
        {
            if (connection.Clock is { } clock)
            {
                differences[connection.RemotePeer] = clock.Time + _options.TimeProvider.GetElapsedTime(clock.LocalTimestamp) - now;
            }
        }

        return differences;
    }

    private RemoteClock? ReadRemoteClock(IdentifyMessage message)
    {
        var program = _options.AgentVersion.Split('/')[0] + "/";
        return message.RecordSequence is { } sequence and <= MaxUnixMilliseconds && message.AgentVersion?.StartsWith(program, StringComparison.Ordinal) == true
            ? new RemoteClock(DateTimeOffset.FromUnixTimeMilliseconds((long)sequence), _options.TimeProvider.GetTimestamp())
            : null;
    }
}

/// <summary>A reading of a remote peer's clock.</summary>
/// <param name="Time">The time on the remote clock.</param>
/// <param name="LocalTimestamp">The local monotonic timestamp of the reading, which is unaffected by changes to the system clock.</param>
internal sealed record RemoteClock(DateTimeOffset Time, long LocalTimestamp);
