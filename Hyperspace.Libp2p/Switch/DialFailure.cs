using System.Net.Sockets;
using Hyperspace.Libp2p.Noise;
using Hyperspace.Libp2p.Relay;

namespace Hyperspace.Libp2p.Switch;

/// <summary>The cause of a failed dial, grouped by the action needed to fix it.</summary>
public enum DialFailureKind
{
    /// <summary>Any other cause, such as no route, an unsupported transport or too many concurrent dials.</summary>
    Other,

    /// <summary>The host is reachable, but nothing is listening on the port.</summary>
    ConnectionRefused,

    /// <summary>The dial timed out, for example because of a firewall or because the host does not exist.</summary>
    TimedOut,

    /// <summary>The host name could not be resolved.</summary>
    HostNotFound,

    /// <summary>The remote endpoint does not support libp2p with Noise and Yamux.</summary>
    NotLibp2p,

    /// <summary>The remote peer's id does not match the id in the address.</summary>
    PeerIdMismatch,

    /// <summary>The relay has spent its budget, or has no free circuit.</summary>
    RelayExhausted,
}

/// <summary>The latest failed dial to an address.</summary>
/// <param name="Kind">The cause of the failure.</param>
/// <param name="Reason">The error message.</param>
/// <param name="At">The time of the failure.</param>
/// <param name="ActualPeer">The remote peer's id if it did not match the expected id, otherwise null.</param>
public sealed record DialFailure(DialFailureKind Kind, string Reason, DateTimeOffset At, PeerId? ActualPeer = null)
{
    /// <summary>Classifies the exception from a failed dial.</summary>
    public static DialFailure FromException(IOException failure, DateTimeOffset at)
    {
        ArgumentNullException.ThrowIfNull(failure);
        return new DialFailure(
            failure switch
            {
                DialTimeoutException => DialFailureKind.TimedOut,
                RelayRefusedException { Status: RelayStatus.ResourceLimitExceeded } => DialFailureKind.RelayExhausted,
                HostNotFoundException => DialFailureKind.HostNotFound,
                NoiseException { ActualPeer: not null } => DialFailureKind.PeerIdMismatch,
                ProtocolViolationException or EndOfStreamException => DialFailureKind.NotLibp2p,
                { InnerException: SocketException socket } => Classify(socket.SocketErrorCode),
                _ => DialFailureKind.Other,
            },
            failure.Message,
            at,
            (failure as NoiseException)?.ActualPeer
        );
    }

    private static DialFailureKind Classify(SocketError error) =>
        error switch
        {
            SocketError.ConnectionRefused => DialFailureKind.ConnectionRefused,
            SocketError.TimedOut or SocketError.HostUnreachable => DialFailureKind.TimedOut,
            SocketError.HostNotFound or SocketError.NoData or SocketError.TryAgain => DialFailureKind.HostNotFound,
            SocketError.ConnectionReset => DialFailureKind.NotLibp2p,
            _ => DialFailureKind.Other,
        };
}

/// <summary>Thrown when a dial times out.</summary>
internal sealed class DialTimeoutException(string message, Exception? inner = null) : IOException(message, inner);
