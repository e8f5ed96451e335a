using Akka.Actor;

namespace Hyperspace.Client.Remoting;

/// <summary>
/// The actor that represents a peer in an application, and its key in the actor registry. It accepts a <see cref="PeerRequest"/>, or a bare request record.
/// The reply to a bare record is its result, or a <see cref="Status.Failure"/> with a <see cref="HyperspaceException"/>. Requests run concurrently.
/// </summary>
/// <param name="connection">The actor in the connection's own actor system.</param>
public sealed class HyperspacePeer(IActorRef connection) : UntypedActor
{
    private readonly Dictionary<string, ActorOffer> _offers = [];

    /// <inheritdoc/>
    protected override void OnReceive(object message)
    {
        if (message is OfferActor.Start offer)
        {
            Context.ActorOf(Props.Create(() => new OfferActor(connection, offer)));
        }
        else if (message is OfferActor.Registered { Offer: var registered })
        {
            // The running work of a replaced actor finishes in the background.
            _ = _offers.GetValueOrDefault(registered.ToolId)?.DisposeAsync().AsTask();
            _offers[registered.ToolId] = registered;
        }
        else if (message is OfferActor.Drain)
        {
            var offers = Context.GetChildren().ToList();
            offers.ForEach(child => child.Tell(message));
            Task.WhenAll(offers.Select(child => child.WatchAsync())).PipeTo(Sender, success: _ => Akka.Done.Instance);
        }
        else
        {
            connection.Forward(message);
        }
    }
}
