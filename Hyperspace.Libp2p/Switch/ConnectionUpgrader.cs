using Hyperspace.Libp2p.Multistream;
using Hyperspace.Libp2p.Noise;
using Hyperspace.Libp2p.Relay;
using Hyperspace.Libp2p.Transports;
using Hyperspace.Libp2p.Yamux;

namespace Hyperspace.Libp2p.Switch;

/// <summary>Upgrades a raw transport connection to a secured, multiplexed connection using multistream-select, Noise and Yamux.</summary>
internal sealed class ConnectionUpgrader(SwitchOptions options)
{
    private static readonly string[] Muxers = [YamuxSession.Protocol];

    /// <summary>Upgrades a connection within the upgrade timeout. The connection is closed if the upgrade fails.</summary>
    /// <param name="raw">The raw transport connection.</param>
    /// <param name="inbound">Whether the remote peer dialed the connection.</param>
    /// <param name="expected">The expected id of the remote peer, or null if unknown.</param>
    /// <param name="cancellationToken">Cancels the upgrade.</param>
    /// <exception cref="IOException">The remote peer violated a protocol, has an unexpected id, is this peer, or timed out.</exception>
    public async Task<UpgradedConnection> UpgradeAsync(RawConnection raw, bool inbound, PeerId? expected, CancellationToken cancellationToken)
    {
        using var timeout = new TimedCancellation(options.UpgradeTimeout, options.TimeProvider, cancellationToken);
        var stream = raw.Stream;
        try
        {
            if (raw.Handshake is not null)
            {
                stream = await raw.Handshake(timeout.Token).ConfigureAwait(false);
            }

            return await UpgradeAsync(raw with { Stream = stream }, inbound, expected, timeout).ConfigureAwait(false);
        }
        catch (Exception e)
        {
            await stream.DisposeAsync().ConfigureAwait(false);
            if (e is OperationCanceledException && timeout.TimedOut)
            {
                throw new DialTimeoutException($"The connection upgrade with {raw.RemoteAddress} timed out after {options.UpgradeTimeout.TotalSeconds} s.", e);
            }

            throw;
        }
    }

    private async Task<UpgradedConnection> UpgradeAsync(RawConnection raw, bool inbound, PeerId? expected, TimedCancellation timeout)
    {
        var cancellationToken = timeout.Token;
        var plaintext = new PlaintextChannel(raw.Stream);
        SecureChannel? secure = null;
        try
        {
            if (inbound)
            {
                await SelectAsync(plaintext, inbound, NoiseHandshake.Protocol, cancellationToken).ConfigureAwait(false);
            }

            var supportsChains = options is { NeighborProtocol: not null, EarlyMuxer: true };
            var offersChain = raw.Stream is CircuitStream && supportsChains && CircuitChain.CanUse(raw.Limit);
            using var handshake = new NoiseHandshake(!inbound, options.KeyPair, options.EarlyMuxer ? Muxers : [], expected, offersChain);
            var startedAt = options.TimeProvider.GetTimestamp();
            if (!inbound)
            {
                // Noise is the only proposal, so waiting for its acceptance would only cost a round trip.
                var proposal = new MultistreamDialer([NoiseHandshake.Protocol]);
                await plaintext.WriteHandshakeMessageAsync(proposal.Start().Span, handshake.NextMessage()!, cancellationToken).ConfigureAwait(false);
                await plaintext
                    .NegotiateAsync(proposal, SwitchLimits.NegotiationTimeout, options.TimeProvider, cancellationToken, isStarted: true)
                    .ConfigureAwait(false);
            }

            var session = await plaintext.HandshakeAsync(handshake, cancellationToken).ConfigureAwait(false);
            var roundTrip = options.TimeProvider.GetElapsedTime(startedAt);
            secure = new SecureChannel(plaintext, session);
            if (session.RemotePeer == options.KeyPair.PeerId)
            {
                throw new IOException($"Cannot connect to self: {raw.RemoteAddress} is this peer.");
            }

            if (session.Muxer is null)
            {
                await SelectAsync(secure, inbound, YamuxSession.Protocol, cancellationToken).ConfigureAwait(false);
            }

            var isChained = offersChain && session.OffersChain;
            return new UpgradedConnection(raw.Stream, secure, session.RemotePeer, raw.RemoteAddress, inbound, session.Muxer is not null, raw.Limit)
            {
                Endpoints = raw.Endpoints,
                HandshakeRoundTrip = roundTrip,
                AcceptsEarlyData = session.AcceptsEarlyData,
                IsChained = isChained,
                FirstFrame = isChained && inbound ? await CircuitChain.ReadFrameAsync(secure, cancellationToken).ConfigureAwait(false) : null,
            };
        }
        catch
        {
            plaintext.Received.Dispose();
            secure?.Dispose();
            throw;
        }
    }

    private Task<string> SelectAsync(IByteChannel channel, bool inbound, string protocol, CancellationToken cancellationToken) =>
        channel.NegotiateAsync(
            inbound ? new MultistreamListener(p => p == protocol) : new MultistreamDialer([protocol]),
            SwitchLimits.NegotiationTimeout,
            options.TimeProvider,
            cancellationToken
        );
}
