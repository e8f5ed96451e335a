using System.Collections.Concurrent;
using Hyperspace.Libp2p.Multistream;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Libp2p.Switch;

/// <summary>The registered protocol handlers, with the number of open inbound streams per peer and protocol.</summary>
internal sealed class ProtocolHandlers(TimeSpan negotiationTimeout, TimeProvider time, ILogger logger)
{
    private readonly ConcurrentDictionary<string, Registration> _handlers = new(StringComparer.Ordinal);
    private readonly ConcurrentDictionary<(PeerId Peer, string Protocol), int> _open = new();

    /// <summary>The registered protocol ids, in ordinal order.</summary>
    public IReadOnlyList<string> Names => [.. _handlers.Keys.Order(StringComparer.Ordinal)];

    /// <summary>Registers a handler, replacing any existing handler for the protocol. Returns true if the protocol is new.</summary>
    public bool Add(string protocol, StreamHandler handler, int maxInboundPerPeer, bool runOnLimited)
    {
        var isNew = !_handlers.ContainsKey(protocol);
        _handlers[protocol] = new Registration(handler, maxInboundPerPeer, runOnLimited);
        return isNew;
    }

    /// <summary>Removes a protocol's handler. Open streams run to completion. Returns true if the protocol was registered.</summary>
    public bool Remove(string protocol) => _handlers.TryRemove(protocol, out _);

    /// <summary>Negotiates the protocol of an inbound stream and runs its handler to completion. Does not throw.</summary>
    public async Task ServeAsync(PeerStream stream)
    {
        var closed = stream.Connection.ClosedToken;
        try
        {
            stream.Protocol = await stream
                .NegotiateAsync(new MultistreamListener(p => IsServed(p, stream.Connection.Limited)), negotiationTimeout, time, closed)
                .ConfigureAwait(false);
            var registration = _handlers.GetValueOrDefault(stream.Protocol)
                ?? throw new IOException("The handler for the stream's protocol was unregistered while the protocol was being negotiated.");
            var key = (stream.RemotePeer, stream.Protocol);
            var open = _open.AddOrUpdate(key, 1, static (_, count) => count + 1);
            try
            {
                // The reset follows the release, so that a rejected stream cannot take the place of the peer's next one.
                if (open > registration.MaxInboundPerPeer)
                {
                    throw new IOException($"The peer exceeded the limit of {registration.MaxInboundPerPeer} streams.");
                }

                await registration.Handler(stream, closed).ConfigureAwait(false);
            }
            finally
            {
                ReleaseStream(key);
            }
        }
        catch (Exception e)
        {
            if (e is IOException or OperationCanceledException)
            {
                logger.LogDebug("Inbound {Protocol} stream from {Peer} ended: {Reason}", stream.Protocol, stream.RemotePeer, e.Message);
            }
            else
            {
                logger.LogError(e, "Handler for {Protocol} failed for {Peer}. The stream was reset", stream.Protocol, stream.RemotePeer);
            }

            stream.Reset();
        }

        await stream.DisposeAsync().ConfigureAwait(false);
    }

    private bool IsServed(string protocol, bool limited) => _handlers.TryGetValue(protocol, out var registration) && (registration.RunOnLimited || !limited);

    private void ReleaseStream((PeerId Peer, string Protocol) key)
    {
        while (_open.TryGetValue(key, out var count))
        {
            if (count == 1 ? _open.TryRemove(new KeyValuePair<(PeerId, string), int>(key, 1)) : _open.TryUpdate(key, count - 1, count))
            {
                return;
            }
        }
    }

    private sealed record Registration(StreamHandler Handler, int MaxInboundPerPeer, bool RunOnLimited);
}
