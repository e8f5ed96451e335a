using System.Collections.Immutable;
using Hyperspace.Libp2p.PubSub;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Libp2p.GossipSub;

/// <summary>Runs the validators on messages, and delivers the accepted messages to local subscribers. It runs outside the router's lock.</summary>
/// <param name="validators">The topics' validators.</param>
/// <param name="options">The service's options.</param>
/// <param name="applyVerdict">Passes a verdict to the router, and returns whether to deliver the message.</param>
/// <param name="stopping">Cancels the validations that run in the background.</param>
internal sealed class MessageDelivery(
    TopicValidators validators,
    GossipSubOptions options,
    Func<PeerId, SignedMessage, Validation, bool> applyVerdict,
    CancellationToken stopping
)
{
    private long _dropped;
    private ImmutableDictionary<string, ImmutableArray<TopicHandler>> _handlers = ImmutableDictionary<string, ImmutableArray<TopicHandler>>.Empty;

    /// <summary>The number of messages that were dropped because a handler was blocked.</summary>
    public long Dropped => Interlocked.Read(ref _dropped);

    public IEnumerable<TopicHandler> Handlers => _handlers.Values.SelectMany(handlers => handlers);

    /// <summary>Adds a handler. The caller serializes additions and removals.</summary>
    public void Add(TopicHandler handler) => _handlers = _handlers.SetItem(handler.Topic, _handlers.GetValueOrDefault(handler.Topic, []).Add(handler));

    /// <summary>Removes a handler, and returns the number of handlers that remain for its topic.</summary>
    public int Remove(TopicHandler handler)
    {
        var remaining = _handlers[handler.Topic].Remove(handler);
        _handlers = remaining.IsEmpty ? _handlers.Remove(handler.Topic) : _handlers.SetItem(handler.Topic, remaining);
        return remaining.Length;
    }

    /// <summary>
    /// Validates messages and delivers the accepted ones to the subscribers' handlers. If a handler is slow, this method waits for it for a limited time. The
    /// wait applies backpressure to the remote peer.
    /// </summary>
    public async ValueTask ValidateAndDeliverAsync(List<GossipEffect> inbox, CancellationToken cancellationToken)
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
            else if (validators.ValidateInline(delivery) is { } verdict)
            {
                if (applyVerdict(from, message, verdict))
                {
                    accepted.Add(delivery);
                }
            }
            else
            {
                await validators.AcquireSlotAsync(cancellationToken).ConfigureAwait(false);
                ValidateInBackgroundAsync(from, message, delivery).OnFailure(e => options.Logger?.LogError(e, "Failed to deliver a GossipSub message."));
            }
        }

        inbox.Clear();
        foreach (var delivery in accepted)
        {
            await DeliverAsync(delivery, cancellationToken).ConfigureAwait(false);
        }
    }

    public async ValueTask<Validation> ValidateLocalAsync(SignedMessage signed, PeerId self, CancellationToken cancellationToken)
    {
        var message = ToPubSubMessage(signed, self);
        if (validators.ValidateInline(message) is { } verdict)
        {
            return verdict;
        }

        await validators.AcquireSlotAsync(cancellationToken).ConfigureAwait(false);
        return await validators.ValidateAsync(message, cancellationToken).ConfigureAwait(false);
    }

    private async Task DeliverAsync(PubSubMessage delivery, CancellationToken cancellationToken)
    {
        foreach (var handler in Volatile.Read(ref _handlers).GetValueOrDefault(delivery.Topic, []))
        {
            if (!await handler.OfferAsync(delivery, options.QueueTimeout, options.TimeProvider, cancellationToken).ConfigureAwait(false))
            {
                Interlocked.Increment(ref _dropped);
            }
        }
    }

    /// <summary>Validates a message in the background, so that a slow validator does not block other topics or the peer's later messages.</summary>
    private async Task ValidateInBackgroundAsync(PeerId from, SignedMessage message, PubSubMessage delivery)
    {
        try
        {
            var verdict = await validators.ValidateAsync(delivery, stopping).ConfigureAwait(false);
            if (applyVerdict(from, message, verdict))
            {
                await DeliverAsync(delivery, stopping).ConfigureAwait(false);
            }
        }
        catch (OperationCanceledException) when (stopping.IsCancellationRequested)
        {
            // The service is stopping.
        }
    }

    private static PubSubMessage ToPubSubMessage(SignedMessage message, PeerId from) =>
        new(message.Topic, message.Author, from, message.SequenceNumber, message.Data, message.Id);
}
