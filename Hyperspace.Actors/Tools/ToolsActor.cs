using Akka.Actor;
using Hyperspace.Actors.Engine;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Discovery;
using Hyperspace.Actors.Tools.Invocation;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Tools;

namespace Hyperspace.Actors.Tools;

/// <summary>
/// Takes what is asked of tools: runs each call in an actor of its own, and passes searches to discovery and the rest to the
/// registry. Neither of those takes a running call with it when it stops.
/// </summary>
internal sealed class ToolsActor : HandlerActor
{
    private int _calls;

    /// <summary>Makes the actor.</summary>
    public ToolsActor(InvocationServices services, IActorRef registry, IActorRef discovery, AnnouncedCards cards)
    {
        Receive<ToolCommands.Invoke>(invoke => Call((id, _) => ToolCall.Of(services, invoke, id), invoke.Timeout));
        Receive<ToolCommands.Stream>(stream => Call((id, replyTo) => ToolStreamCall.Of(services, stream, id, replyTo), stream.Timeout));
        Receive<Terminated>(_ => _calls--);
        Receive<ToolCommands.Discover>(discovery.Forward);
        Receive<ToolCommands.GetAgentCard>(get => cards.FindAsync(get.ToolId).PipeTo(Sender));
        ReceiveAny(registry.Forward);
    }

    // A call that was begun may have been paid for: it is never run again.
    protected override SupervisorStrategy SupervisorStrategy() => Akka.Actor.SupervisorStrategy.StoppingStrategy;

    private void Call(Func<string, IActorRef, (ToolCall? Call, Refusal? Refusal)> make, TimeSpan timeout)
    {
        if (_calls >= ToolLimits.Calls)
        {
            Sender.Tell(new Refusal(ErrorCodes.RateLimited, $"{ToolLimits.Calls} calls are running; try again when some have ended."));
            return;
        }

        var replyTo = Sender;
        var (call, refusal) = make(ToolCall.NewRequestId(), replyTo);
        if (call is null)
        {
            replyTo.Tell(refusal);
            return;
        }

        Context.Watch(Context.ActorOf(ActorProps.Of(() => new ToolInvocationActor(call, replyTo, timeout))));
        _calls++;
    }
}
