using Hyperspace.Libp2p.Multistream;
using Hyperspace.Libp2p.Transports;

namespace Hyperspace.Libp2p.HolePunch;

/// <summary>
/// Decides whether the hole punch initiator is the server or the client on a connection that it dialed. The initiator is normally the server. However, if
/// the remote peer's listener accepted the connection, that peer may also act as a server, and both would wait forever. The initiator therefore becomes the
/// client if the remote peer proposes no protocol.
/// </summary>
internal static class PunchRole
{
    /// <summary>The time to wait for the remote peer to propose a protocol. A client sends its proposal as soon as the connection opens.</summary>
    public static readonly TimeSpan ProposalTimeout = TimeSpan.FromSeconds(2);

    /// <summary>Waits for the remote peer's proposal. Returns a connection that replays the bytes that were read. Closes the connection on failure.</summary>
    /// <exception cref="IOException">The connection failed or closed.</exception>
    public static async Task<(RawConnection Connection, bool IsServer)> DetectAsync(RawConnection raw, TimeProvider time, CancellationToken cancellationToken)
    {
        // go-libp2p also sends the header as a server, so only a byte after the header (with its length prefix and newline) identifies a client.
        var buffer = new byte[MultistreamNegotiation.Header.Length + 3];
        var length = 0;
        using var timeout = new TimedCancellation(ProposalTimeout, time, cancellationToken);
        try
        {
            while (length < buffer.Length)
            {
                length += await raw.Stream.ReadAtLeastAsync(buffer.AsMemory(length), 1, cancellationToken: timeout.Token).ConfigureAwait(false);
            }
        }
        catch (OperationCanceledException) when (timeout.TimedOut)
        {
            // The remote peer is a server.
        }
        catch
        {
            await raw.Stream.DisposeAsync().ConfigureAwait(false);
            throw;
        }

        return (raw with { Stream = new PrefixedStream(buffer.AsMemory(0, length), raw.Stream) }, length == buffer.Length);
    }
}
