using Akka.Actor;

namespace Hyperspace.Host.Api.Methods;

/// <summary>A handle to an actor that sends notifications to a client. The actor stops when this handle is disposed or the client disconnects.</summary>
internal sealed class RelayHandle(IActorRef actor, CancellationToken closed) : IDisposable
{
    private readonly CancellationTokenRegistration _registration = closed.UnsafeRegister(_ => actor.Tell(PoisonPill.Instance), null);

    public void Dispose()
    {
        _registration.Dispose();
        actor.Tell(PoisonPill.Instance);
    }
}
