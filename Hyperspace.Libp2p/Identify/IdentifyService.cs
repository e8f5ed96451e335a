using System.Runtime.CompilerServices;
using Hyperspace.Libp2p.Keys;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Libp2p.Switch;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Libp2p.Identify;

/// <summary>
/// Implements Identify and Identify push. Identifies the remote peer of each new connection, responds to Identify requests, and pushes local changes to
/// connected peers.
/// </summary>
/// <param name="keys">This peer's key pair.</param>
/// <param name="agentVersion">The name and version of this peer's software.</param>
/// <param name="time">The time provider that seeds the signed peer record's sequence number.</param>
/// <param name="listenAddresses">Returns the listen addresses to send over a connection.</param>
/// <param name="protocols">Returns the protocols that this peer currently supports.</param>
/// <param name="onIdentified">Called with each Identify message received on a connection.</param>
/// <param name="logger">The logger.</param>
internal sealed class IdentifyService(
    KeyPair keys,
    string agentVersion,
    TimeProvider time,
    Func<PeerConnection, IReadOnlyList<Multiaddr>> listenAddresses,
    Func<IReadOnlyList<string>> protocols,
    Action<PeerConnection, IdentifyMessage> onIdentified,
    ILogger logger
)
{
    /// <summary>The Identify protocol id.</summary>
    public const string Protocol = "/ipfs/id/1.0.0";

    /// <summary>The Identify push protocol id.</summary>
    public const string PushProtocol = "/ipfs/id/push/1.0.0";

    private static readonly string[] IdentifyProtocolIds = [Protocol];
    private static readonly string[] PushProtocolIds = [PushProtocol];
    private readonly ConditionalWeakTable<PeerConnection, StrongBox<ulong>> _receivedSequences = [];
    private readonly Lock _gate = new();
    private ulong _sequence;

    /// <summary>Requests the remote peer's Identify message. Returns false if the request fails.</summary>
    public async Task<bool> IdentifyAsync(PeerConnection connection, CancellationToken cancellationToken)
    {
        try
        {
            await using var stream = await connection.OpenAsync(IdentifyProtocolIds, cancellationToken).ConfigureAwait(false);
            await stream.CloseWriteAsync(cancellationToken).ConfigureAwait(false);
            await ReceiveAsync(stream, cancellationToken).ConfigureAwait(false);
            return true;
        }
        catch (Exception e) when (e is IOException or OperationCanceledException)
        {
            logger.LogDebug("Identify failed for {Peer}: {Reason}", connection.RemotePeer, e.Message);
            return false;
        }
    }

    /// <summary>Responds to an Identify request.</summary>
    public async Task ServeAsync(IPeerStream stream, CancellationToken cancellationToken)
    {
        await stream.WriteMessageAsync(CreateMessage(((PeerStream)stream).Connection), cancellationToken).ConfigureAwait(false);
        await stream.CloseWriteAsync(cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Handles an inbound Identify push.</summary>
    public Task ServePushAsync(IPeerStream stream, CancellationToken cancellationToken) => ReceiveAsync((PeerStream)stream, cancellationToken);

    /// <summary>Pushes this peer's current Identify message over a connection.</summary>
    public async Task PushAsync(PeerConnection connection, CancellationToken cancellationToken)
    {
        try
        {
            await using var stream = await connection.OpenAsync(PushProtocolIds, cancellationToken).ConfigureAwait(false);
            await stream.WriteMessageAsync(CreateMessage(connection), cancellationToken).ConfigureAwait(false);
            await stream.CloseWriteAsync(cancellationToken).ConfigureAwait(false);
        }
        catch (Exception e) when (e is IOException or OperationCanceledException)
        {
            logger.LogDebug("Identify push to {Peer} failed: {Reason}", connection.RemotePeer, e.Message);
        }
    }

    private byte[] CreateMessage(PeerConnection connection)
    {
        IdentifyMessage message;
        lock (_gate)
        {
            // The sequence number is based on the clock, so it also increases across restarts.
            _sequence = Math.Max((ulong)time.GetUtcNow().ToUnixTimeMilliseconds(), _sequence + 1);
            message = new IdentifyMessage(listenAddresses(connection), protocols(), connection.RemoteAddress, agentVersion, _sequence);
        }

        return message.Encode(keys);
    }

    private async Task ReceiveAsync(PeerStream stream, CancellationToken cancellationToken)
    {
        var bytes = await stream.ReadMessageAsync(SwitchLimits.MaxIdentifyBytes, cancellationToken).ConfigureAwait(false)
            ?? throw new IdentifyException("The remote peer closed the Identify stream without sending a message.");
        var message = IdentifyMessage.Decode(bytes, stream.RemotePeer);

        // A push can overtake the response, whose older protocol list must not replace the pushed one.
        var latest = _receivedSequences.GetOrCreateValue(stream.Connection);
        lock (latest)
        {
            if (message.RecordSequence is not { } sequence || sequence >= latest.Value)
            {
                latest.Value = message.RecordSequence ?? latest.Value;
                onIdentified(stream.Connection, message);
            }
        }
    }
}
