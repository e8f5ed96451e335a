using Hyperspace.Libp2p.PubSub;
using Hyperspace.Libp2p.Traffic;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Libp2p.GossipSub;

public sealed partial class GossipSubService
{
    // The largest tag and length of a message inside an RPC.
    private const int MessageFieldBytes = 4;

    private async Task ServeAsync(IPeerStream stream, CancellationToken cancellationToken)
    {
        using var linked = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, _stop.Token);
        using var reader = new RpcFrameReader(stream, GossipSubLimits.MaxRpcSize);
        var batch = new InboundBatch(_options);
        var inbox = new List<GossipEffect>();
        var peer = stream.RemotePeer;
        stream.CountAs(null, TrafficKind.Served);

        // The remote peer's subscriptions may arrive before Identify completes.
        AddPeer(peer, GossipSubProtocol.GetVersion(stream.Protocol) ?? GossipSubVersion.Floodsub);
        try
        {
            while (await batch.FillAsync(reader, linked.Token).ConfigureAwait(false))
            {
                Interlocked.Add(ref _bytesIn, batch.Bytes);
                CountReceived(batch);
                Receive(peer, batch, inbox);

                // Deliver even if the remote peer has disconnected. These messages are marked as seen, so no other copy would be delivered.
                await ValidateAndDeliverAsync(inbox, _stop.Token).ConfigureAwait(false);
                if (batch.Failure is { } failure)
                {
                    throw failure;
                }
            }
        }
        catch (InvalidDataException e)
        {
            _options.Logger?.LogDebug("Invalid GossipSub frame from {Peer}: {Reason}", peer, e.Message);
            lock (_gate)
            {
                _router.OnMalformedRpc(peer);
            }

            stream.Reset();
        }
        finally
        {
            if (!_network.ConnectedPeers.Contains(peer))
            {
                RemovePeer(peer, null);
            }
        }
    }

    private void CountReceived(InboundBatch batch)
    {
        var controlBytes = batch.Bytes;
        foreach (var rpc in batch.Rpcs)
        {
            foreach (var message in rpc.Messages ?? [])
            {
                Count(_options.GetTrafficLabel(message.Topic), 0, message.Encoded.Length);
                controlBytes -= message.Encoded.Length + MessageFieldBytes;
            }
        }

        if (controlBytes > 0)
        {
            Count(ControlLabel, 0, controlBytes);
        }
    }

    private void Receive(PeerId peer, InboundBatch batch, List<GossipEffect> inbox)
    {
        // Signature verification is expensive, so it runs outside the lock and only for new messages.
        lock (_gate)
        {
            batch.SelectUnchecked(message => _router.NeedsSignatureCheck(peer, message));
        }

        batch.VerifySignatures(_signatures);
        lock (_gate)
        {
            _links.TryGetValue(peer, out var link);
            var now = Wake();
            foreach (var rpc in batch.Rpcs)
            {
                if (rpc.IDontWant is { } ids)
                {
                    link?.Queue.SkipUnwanted(ids);
                }

                _router.Receive(peer, rpc, now, _effects);
            }

            Dispatch(inbox);
        }
    }

    /// <summary>
    /// Validates messages and delivers the accepted ones to the subscribers' handlers. If a handler is slow, this method waits for it for a limited time. The
    /// wait applies backpressure to the remote peer.
    /// </summary>
    private async ValueTask ValidateAndDeliverAsync(List<GossipEffect> inbox, CancellationToken cancellationToken)
    {
        var accepted = new List<PubSubMessage>(inbox.Count);
        foreach (var effect in inbox)
        {
            var from = effect.Peer;
            var message = effect.Message!;
            var delivery = ToPubSubMessage(message, from);
            if (effect.Kind == GossipEffectKind.Deliver)
            {
                accepted.Add(delivery);
            }
            else if (_validators.ValidateInline(delivery) is { } verdict)
            {
                if (ApplyValidationResult(from, message, verdict))
                {
                    accepted.Add(delivery);
                }
            }
            else
            {
                await _validators.AcquireSlotAsync(cancellationToken).ConfigureAwait(false);
                _ = ValidateInBackgroundAsync(from, message, delivery);
            }
        }

        inbox.Clear();
        foreach (var delivery in accepted)
        {
            await DeliverAsync(delivery, cancellationToken).ConfigureAwait(false);
        }
    }

    private async Task DeliverAsync(PubSubMessage delivery, CancellationToken cancellationToken)
    {
        foreach (var handler in Volatile.Read(ref _handlers).GetValueOrDefault(delivery.Topic, []))
        {
            if (!await handler.OfferAsync(delivery, _options.QueueTimeout, _options.TimeProvider, cancellationToken).ConfigureAwait(false))
            {
                Interlocked.Increment(ref _dropped);
            }
        }
    }

    /// <summary>
    /// Passes the validation result to the router, which forwards the message if it was accepted. Returns whether the caller should deliver the message to
    /// local subscribers. The caller must deliver the same object that was validated, because the validator may have attached data to it.
    /// </summary>
    private bool ApplyValidationResult(PeerId from, SignedMessage message, Validation verdict)
    {
        Libp2pTelemetry.GossipMessages.Add(1, new KeyValuePair<string, object?>("hyperspace.gossip.verdict", ToTagValue(verdict)));
        lock (_gate)
        {
            _router.OnValidated(from, message, verdict, Wake(), _effects);
            var isWanted = _effects.RemoveAll(static effect => effect.Kind == GossipEffectKind.Deliver) > 0;
            Dispatch(null);
            return isWanted;
        }
    }

    /// <summary>Validates a message in the background, so that a slow validator does not block other topics or the peer's later messages.</summary>
    private async Task ValidateInBackgroundAsync(PeerId from, SignedMessage message, PubSubMessage delivery)
    {
        try
        {
            var verdict = await _validators.ValidateAsync(delivery, _stop.Token).ConfigureAwait(false);
            if (ApplyValidationResult(from, message, verdict))
            {
                await DeliverAsync(delivery, _stop.Token).ConfigureAwait(false);
            }
        }
        catch (OperationCanceledException) when (_stop.IsCancellationRequested)
        {
            // The service is stopping.
        }
    }

    private static string ToTagValue(Validation verdict) =>
        verdict switch
        {
            Validation.Accept => "accept",
            Validation.Reject => "reject",
            _ => "ignore",
        };

    private async ValueTask<Validation> ValidateLocalAsync(PubSubMessage message, CancellationToken cancellationToken)
    {
        if (_validators.ValidateInline(message) is { } verdict)
        {
            return verdict;
        }

        await _validators.AcquireSlotAsync(cancellationToken).ConfigureAwait(false);
        return await _validators.ValidateAsync(message, cancellationToken).ConfigureAwait(false);
    }

    private static PubSubMessage ToPubSubMessage(SignedMessage message, PeerId from) =>
        new(message.Topic, message.Author, from, message.SequenceNumber, message.Data, message.Id);
}
