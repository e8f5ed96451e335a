using Akka.Actor;
using Hyperspace.Client.Api;

namespace Hyperspace.Client.Remoting;

/// <summary>An actor that is offered as a tool or as a worker. Disposing the offer ends it, and leaves the actor running.</summary>
public sealed class ActorOffer : IAsyncDisposable
{
    private readonly IActorRef _server;

    internal ActorOffer(ToolOffer offer, IActorRef server, Task completion)
    {
        ToolId = offer.ToolId;
        Access = offer.Access;
        Completion = completion;
        _server = server;
    }

    /// <summary>The tool ID, in the form PEER/NAME.</summary>
    public string ToolId { get; }

    /// <summary>A description of who can call the tool, and of how to publish it.</summary>
    public string Access { get; }

    /// <summary>Completes when this node stops serving. Fails with a <see cref="HyperspaceException"/> if the peer ends the offer.</summary>
    public Task Completion { get; }

    /// <inheritdoc cref="FunctionOffer.DrainTimeout"/>
    public TimeSpan DrainTimeout { get; set; } = TimeSpan.FromMilliseconds(ToolDrain.DefaultTimeoutMs);

    /// <summary>Stops accepting work, and lets running work finish. The peer withdraws the tool unless another node serves it.</summary>
    public async ValueTask DisposeAsync()
    {
        _server.Tell(new OfferActor.Drain(DrainTimeout), ActorRefs.NoSender);
        await Completion.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }
}
