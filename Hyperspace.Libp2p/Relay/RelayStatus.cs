namespace Hyperspace.Libp2p.Relay;

/// <summary>
/// The status code in a response from a relay or a circuit's target (libp2p/specs relay/circuit-v2). Remote peers may send values that are not listed here.
/// </summary>
public enum RelayStatus
{
    /// <summary>The response has no status.</summary>
    None = 0,

    /// <summary>The request succeeded.</summary>
    Ok = 100,

    /// <summary>The relay refused the reservation, for example because it already has too many reservations.</summary>
    ReservationRefused = 200,

    /// <summary>There are too many open circuits, either for the initiating peer, for the target peer, or for the relay as a whole.</summary>
    ResourceLimitExceeded = 201,

    /// <summary>The peer is not permitted to make this request.</summary>
    PermissionDenied = 202,

    /// <summary>The relay could not reach the target, or the target did not accept the circuit.</summary>
    ConnectionFailed = 203,

    /// <summary>The target has no reservation at this relay.</summary>
    NoReservation = 204,

    /// <summary>The request was malformed.</summary>
    MalformedMessage = 400,

    /// <summary>The message type was not expected.</summary>
    UnexpectedMessage = 401,
}

/// <summary>Thrown when a relay or a circuit's target refuses a request.</summary>
public sealed class RelayRefusedException(string message, RelayStatus status) : IOException(message)
{
    /// <summary>The status code of the refusal.</summary>
    public RelayStatus Status { get; } = status;
}

/// <summary>Thrown when a relay message violates the protocol, for example with a missing status or an invalid voucher.</summary>
public sealed class RelayProtocolException(string message, Exception? inner = null) : ProtocolViolationException(message, inner);
