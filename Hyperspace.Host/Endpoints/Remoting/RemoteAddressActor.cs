using Akka.Actor;
using Akka.Event;
using Akka.Remote;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Client.Remoting;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Host.Endpoints.Remoting;

/// <summary>
/// Makes a wrong host name visible on both sides. Akka.Remote accepts a connection under any name, but then drops its messages without a response. This actor
/// sends the peer's exact address to each client that connects, and logs the address of dropped messages.
/// </summary>
internal sealed partial class RemoteAddressActor : HandlerActor
{
    private string? _lastWrongAddress;

    public RemoteAddressActor(IActorRef api, ILogger logger)
    {
        var self = ((ExtendedActorSystem)Context.System).Provider.DefaultAddress;
        Receive<AssociatedEvent>(client =>
            Context.ActorSelection(FrameTransport.GetActorPath(client.RemoteAddress)).Tell(new Frame(FrameKind.Hello).ToBytes(), api)
        );
        Receive<Error>(error =>
        {
            // Akka reports such a message only as a log event.
            if (
                error.Message is LogMessage message
                && message.Format.Contains("non-local recipient", StringComparison.Ordinal)
                && message.Parameters().OfType<Address>().FirstOrDefault()?.ToString() is { } wrong
                && wrong != _lastWrongAddress
            )
            {
                LogWrongAddress(logger, _lastWrongAddress = wrong, self);
            }
        });
    }

    [LoggerMessage(
        EventId = 4015,
        Level = Microsoft.Extensions.Logging.LogLevel.Warning,
        Message = "Dropped a remote message for {Wrong}, because this peer's address is {Address}. Correct the client's contact point or --akka-public"
    )]
    private static partial void LogWrongAddress(ILogger logger, string wrong, Address address);
}
