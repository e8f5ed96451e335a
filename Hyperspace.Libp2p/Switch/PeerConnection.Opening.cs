using Hyperspace.Libp2p.Multistream;

namespace Hyperspace.Libp2p.Switch;

/// <content>
/// Opens streams. A stream of the <see cref="SwitchOptions.OptimisticProtocols"/> is usable immediately, and the negotiation response is read before its data.
/// </content>
internal sealed partial class PeerConnection
{
    /// <summary>The protocols in the remote peer's latest Identify message, or null before the first message. Set by the switch.</summary>
    public IReadOnlyList<string>? RemoteProtocols { get; set; }

    /// <inheritdoc cref="UpgradedConnection.AcceptsEarlyData"/>
    public bool AcceptsEarlyData => _upgraded.AcceptsEarlyData;

    /// <summary>Opens a stream and negotiates the first of <paramref name="protocols"/> that the remote peer supports.</summary>
    /// <exception cref="IOException">The connection is closed, or the remote peer supports none of the protocols.</exception>
    public async Task<PeerStream> OpenAsync(IReadOnlyList<string> protocols, CancellationToken cancellationToken)
    {
        if (!_backlog.Wait(0, CancellationToken.None))
        {
            await WaitForBacklogAsync(cancellationToken).ConfigureAwait(false);
        }

        PeerStream stream;
        var isOptimistic = CanOpenOptimistically(protocols[0]);
        var proposal = new MultistreamDialer(isOptimistic && protocols.Count > 1 ? [protocols[0]] : protocols);
        lock (_gate)
        {
            // The backlog slot is not released on failure, because this connection cannot open any more streams.
            ThrowIfClosed();
            stream = new PeerStream(this, _session.Open(Now));
            OnDataSent();
            OnResponseExpected();
            if (isOptimistic)
            {
                // The proposal is sent together with the first write.
                _session.Write(stream.State, proposal.Start().Span);
                stream.SetPendingProposal(protocols[0], proposal);
                return stream;
            }
        }

        try
        {
            stream.Protocol = await stream.NegotiateAsync(proposal, SwitchLimits.NegotiationTimeout, _time, cancellationToken).ConfigureAwait(false);
            return stream;
        }
        catch
        {
            stream.Reset();
            await stream.DisposeAsync().ConfigureAwait(false);
            throw;
        }
    }

    /// <summary>Completes an optimistic negotiation by reading the remote peer's response. Returns the failure, or null if the protocol was accepted.</summary>
    public async Task<IOException?> CompleteNegotiationAsync(PeerStream stream, IByteChannel channel, MultistreamDialer proposal)
    {
        // Flush the proposal, in case the caller reads before writing.
        Sending().Dispose();
        try
        {
            await channel.NegotiateAsync(proposal, SwitchLimits.NegotiationTimeout, _time, CancellationToken.None, isStarted: true).ConfigureAwait(false);
            return null;
        }
        catch (Exception e) when (e is IOException or ObjectDisposedException)
        {
            // The acceptance precedes everything else that the remote peer sends on the stream, so without it no handler has run.
            var isRejected = proposal.IsRejected || stream.IsEndedByRemote || WasRefused;
            stream.Reset();
            return isRejected
                ? new StreamRejectedException($"The remote peer rejected the stream for {stream.Protocol}: {e.Message}", e)
                : e as IOException ?? stream.CreateClosedException();
        }
    }

    /// <summary>Waits for a task that needs a response. Returns false if this connection is silent while another connection to the peer responds.</summary>
    public ValueTask<bool> WaitForResponseAsync(Task response) => _host.Liveness.WaitForResponseAsync(this, response, runOnLimited: true);

    // If the connection may be dead or the protocol unsupported, waiting for the negotiation proves that a failed request was never sent.
    private bool CanOpenOptimistically(string protocol) =>
        AcceptsEarlyData && !IsSuspect && _options.OptimisticProtocols.Contains(protocol) && RemoteProtocols?.Contains(protocol) != false;
}
