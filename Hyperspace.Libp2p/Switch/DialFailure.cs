using System.Net.Sockets;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.Noise;

namespace Hyperspace.Libp2p.Switch;

/// <summary>The cause of a failed dial, grouped by the action needed to fix it.</summary>
public enum DialProblem
{
    /// <summary>Any other cause, such as no route, an unsupported transport or too many concurrent dials.</summary>
    Other,

    /// <summary>The host is reachable, but nothing is listening on the port.</summary>
    NobodyListens,

    /// <summary>The dial timed out, for example because of a firewall or because the host does not exist.</summary>
    NoAnswer,

    /// <summary>The host name could not be resolved.</summary>
    UnknownName,

    /// <summary>The remote endpoint does not support libp2p with Noise and Yamux.</summary>
    NoLibp2p,

    /// <summary>The remote peer's id does not match the id in the address.</summary>
    AnotherPeer,
}

/// <summary>The latest failed dial to an address.</summary>
/// <param name="Problem">The cause of the failure.</param>
/// <param name="Reason">The error message.</param>
/// <param name="At">The time of the failure.</param>
/// <param name="Answered">The remote peer's id if it did not match the expected id, otherwise null.</param>
public sealed record DialFailure(DialProblem Problem, string Reason, DateTimeOffset At, PeerId? Answered = null)
{
    /// <summary>Classifies the exception from a failed dial.</summary>
    public static DialFailure Of(IOException failure, DateTimeOffset at)
    {
        ArgumentNullException.ThrowIfNull(failure);
        return new DialFailure(
            failure switch
            {
                DialTimeoutException => DialProblem.NoAnswer,
                NoiseException { Answered: not null } => DialProblem.AnotherPeer,
                ProtocolViolationException or EndOfStreamException => DialProblem.NoLibp2p,
                { InnerException: SocketException socket } => ProblemOf(socket.SocketErrorCode),
                _ => DialProblem.Other,
            },
            failure.Message,
            at,
            (failure as NoiseException)?.Answered
        );
    }

    private static DialProblem ProblemOf(SocketError error) =>
        error switch
        {
            SocketError.ConnectionRefused => DialProblem.NobodyListens,
            SocketError.TimedOut or SocketError.HostUnreachable => DialProblem.NoAnswer,
            SocketError.HostNotFound or SocketError.NoData or SocketError.TryAgain => DialProblem.UnknownName,
            SocketError.ConnectionReset => DialProblem.NoLibp2p,
            _ => DialProblem.Other,
        };
}

/// <summary>Thrown when a dial times out.</summary>
internal sealed class DialTimeoutException(string message, Exception? inner = null) : IOException(message, inner);

/// <summary>
/// Stores the latest failure of each address that is currently failing. At capacity, the oldest failure is evicted. This type is thread-safe.
/// </summary>
internal sealed class DialFailures(int max, TimeProvider time)
{
    private readonly Lock _gate = new();
    private readonly OrderedDictionary<Multiaddr, DialFailure> _last = [];

    /// <summary>Records a failed dial.</summary>
    public void Failed(Multiaddr address, IOException failure)
    {
        lock (_gate)
        {
            _last.Remove(address);
            _last.Add(address, DialFailure.Of(failure, time.GetUtcNow()));
            if (_last.Count > max)
            {
                _last.RemoveAt(0);
            }
        }
    }

    /// <summary>Clears the failure for an address after a successful dial.</summary>
    public void Succeeded(Multiaddr address)
    {
        lock (_gate)
        {
            _last.Remove(address);
        }
    }

    /// <summary>Returns the latest dial failure for an address, or null if the dial succeeded or the entry was evicted.</summary>
    public DialFailure? Find(Multiaddr address)
    {
        lock (_gate)
        {
            return _last.GetValueOrDefault(address);
        }
    }
}
