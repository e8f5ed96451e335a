using Hyperspace.Libp2p.Kademlia.Wire;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Libp2p.Kademlia;

/// <summary>Handles inbound Kademlia streams. Requests on a stream are processed sequentially until the stream closes, fails or becomes idle.</summary>
internal sealed class KademliaStreamHandler(KademliaNode node, KademliaOptions options, TimeProvider time, ILogger logger)
{
    /// <summary>Whether this peer serves requests. If false (client mode), a stream that is still open is reset when its next request arrives.</summary>
    public bool IsServing { get; set; }

    /// <summary>Handles one stream. The stream is reset if a request is malformed or rejected, or if the remote peer does not read a response.</summary>
    public async Task ServeAsync(IPeerStream stream, CancellationToken cancellationToken)
    {
        while (true)
        {
            using var timer = new TimedCancellation(KademliaLimits.StreamIdleTimeout, time, cancellationToken);
            try
            {
                if (await stream.ReadMessageAsync(options.MaxMessageBytes, timer.Token).ConfigureAwait(false) is not { } bytes)
                {
                    return;
                }

                var message = Message.Parser.ParseFrom(bytes);
                var (reply, refusal) = IsServing
                    ? node.WithLock(s => s.Handle(message, stream.RemotePeer, time.GetUtcNow()))
                    : ServerReply.Refused("This peer is in DHT client mode and does not serve requests.");
                if (refusal is not null)
                {
                    logger.LogDebug("Rejected a Kademlia {Type} request from {Peer}: {Why}", message.Type, stream.RemotePeer, refusal);
                    stream.Reset();
                    return;
                }

                if (reply is not null)
                {
                    await stream.WriteAsync(reply.ToLengthPrefixed(), timer.Token).ConfigureAwait(false);
                }
            }
            catch (IOException e)
            {
                logger.LogDebug("Inbound Kademlia stream from {Peer} failed: {Why}", stream.RemotePeer, e.Message);
                stream.Reset();
                return;
            }
            catch (OperationCanceledException) when (timer.TimedOut)
            {
                return;
            }
        }
    }
}
