using Akka.Actor;
using Hyperspace.Actors.Engine;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Discovery;
using Hyperspace.Actors.Tools.Invocation;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Tools;

namespace Hyperspace.Actors.Tools;

/// <summary>
/// The entry point for tool commands. Runs each call in its own child actor, forwards searches to the discovery actor, and forwards all other commands to the
/// registry. Running calls are unaffected if either of those actors stops.
/// </summary>
internal sealed class ToolsActor : HandlerActor
{
    private int _calls;

    /// <summary>Creates the actor.</summary>
    public ToolsActor(InvocationServices services, IActorRef registry, IActorRef discovery, AnnouncedCards cards)
    {
        Receive<ToolCommands.Invoke>(invoke => Call((id, _) => ToolCall.Of(services, invoke, id), invoke.Timeout));
        Receive<ToolCommands.Stream>(stream => Call((id, replyTo) => ToolStreamCall.Of(services, stream, id, replyTo), stream.Timeout));
        Receive<Terminated>(_ => _calls--);
        Receive<ToolCommands.Discover>(discovery.Forward);
        Receive<ToolCommands.GetAgentCard>(get => cards.FindAsync(get.ToolId).PipeTo(Sender));
        ReceiveAny(registry.Forward);
    }

    // Never restart a call: it may already have been paid for.
    protected override SupervisorStrategy SupervisorStrategy() => Akka.Actor.SupervisorStrategy.StoppingStrategy;

    private void Call(Func<string, IActorRef, (ToolCall? Call, Refusal? Refusal)> make, TimeSpan timeout)
    {
        if (_calls >= ToolLimits.Calls)
        {
            Sender.Tell(new Refusal(ErrorCodes.RateLimited, $"Too many concurrent calls; the maximum is {ToolLimits.Calls}. Try again when a call has finished."));
            return;
        }

        var replyTo = Sender;
        var (call, refusal) = make(ToolCall.NewRequestId(), replyTo);
        if (call is null)
        {
            replyTo.Tell(refusal);
            return;
        }

        Context.Watch(Context.ActorOf(ActorProps.Create(() => new ToolInvocationActor(call, replyTo, timeout))));
        _calls++;
    }
}
