using Akka.Actor;
using Hyperspace.Actors.Runtime.Engine;

namespace Hyperspace.Actors.Network.Records;

/// <summary>
/// Delays an actor's commands until its view has every record that was stored before them. A member confirms a record before its feed delivers it, so a
/// command could otherwise miss a confirmed write. Commands keep their order. Only the actor may use this type.
/// </summary>
internal sealed class ViewBarrier(IActorRef actor)
{
    private readonly MessageHandlers _handlers = new();
    private Task _last = Task.CompletedTask;

    /// <summary>Registers the handler for commands of a type.</summary>
    public void Receive<T>(Action<T> handler) => _handlers.Add(handler);

    /// <summary>Returns a command to the actor as <see cref="Passed"/>, once the feed has delivered its changes or has failed to.</summary>
    public void Enter(object command, RecordFeed feed, IActorRef sender) =>
        _last = Task.WhenAll(_last, feed.WaitAsync()).PipeTo(actor, sender, () => new Passed(command));

    /// <summary>Runs the handler of a command.</summary>
    public void Handle(Passed passed) => _handlers.Handle(passed.Command);

    /// <summary>A command for which the view is current.</summary>
    public sealed record Passed(object Command) : INoSerializationVerificationNeeded;
}
