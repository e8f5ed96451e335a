using Hyperspace.Libp2p.Multistream;

namespace Hyperspace.Libp2p.Switch;

/// <content>
/// Opens streams. The first stream of a protocol waits for negotiation. Later streams of <see cref="SwitchOptions.OptimisticProtocols"/> are usable
/// immediately, and the negotiation response is read before their data.
/// </content>
internal sealed partial class PeerConnection
{
    // The protocols eligible for optimistic negotiation that the remote peer has already accepted on this connection.
    private readonly HashSet<string> _negotiatedProtocols = new(StringComparer.Ordinal);

    /// <summary>Opens a stream and negotiates the first of <paramref name="protocols"/> that the remote peer supports.</summary>
    /// <exception cref="IOException">The connection is closed, or the remote peer supports none of the protocols.</exception>
    public async Task<PeerStream> OpenAsync(IReadOnlyList<string> protocols, CancellationToken cancellationToken)
    {
        if (!_backlog.Wait(0, CancellationToken.None))
        {
            await WaitForBacklogAsync(cancellationToken).ConfigureAwait(false);
        }

        PeerStream stream;
        var proposal = new MultistreamDialer(protocols);
        lock (_gate)
        {
            // The backlog slot is not released on failure, because this connection cannot open any more streams.
            ThrowIfClosed();
            stream = new PeerStream(this, _session.Open(Now));
            OnDataSent();
            if (protocols is [var only] && _negotiatedProtocols.Contains(only) && HasReceivedRecently())
            {
                // The proposal is sent together with the first write.
                _session.Write(stream.State, proposal.Start().Span);
                stream.SetPendingProposal(only, proposal);
                return stream;
            }
        }

        try
        {
            stream.Protocol = await stream.NegotiateAsync(proposal, _options.NegotiationTimeout, _time, cancellationToken).ConfigureAwait(false);
            if (_options.OptimisticProtocols.Contains(stream.Protocol))
            {
                lock (_gate)
                {
                    _negotiatedProtocols.Add(stream.Protocol);
                }
            }

            return stream;
        }
        catch
        {
            stream.Reset();
            await stream.DisposeAsync().ConfigureAwait(false);
            throw;
        }
    }

    /// <summary>
    /// Reads the remote peer's response to the protocol that was proposed for a stream. This completes an optimistic negotiation, in which the stream is used
    /// before the remote peer has accepted the protocol.
    /// </summary>
    /// <exception cref="IOException">The remote peer no longer supports the protocol, or the connection is closed.</exception>
    public async Task CompleteNegotiationAsync(PeerStream stream, IByteChannel channel, MultistreamDialer proposal, CancellationToken cancellationToken)
    {
        // Flush the proposal, in case the caller reads before writing.
        ExecuteAndFlush(stream, static (_, _) => { });
        try
        {
            await channel.NegotiateAsync(proposal, _options.NegotiationTimeout, _time, cancellationToken, isStarted: true).ConfigureAwait(false);
        }
        catch (IOException)
        {
            lock (_gate)
            {
                _negotiatedProtocols.Remove(stream.Protocol);
            }

            stream.Reset();
            throw;
        }
    }

    // A silently dropped connection is usually detected when a stream fails to open. No request was sent at that point, so the call can use another connection.
    private bool HasReceivedRecently() => _pendingProbe is null && _time.GetElapsedTime(_lastReceivedAt) < TimeSpan.FromSeconds(1);
}
