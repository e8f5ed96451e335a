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
/// registry. Running calls continue even if the discovery actor or the registry stops.
/// </summary>
internal sealed class ToolsActor : HandlerActor
{
    private int _inFlightCalls;

    /// <summary>Creates the actor.</summary>
    public ToolsActor(InvocationServices services, IActorRef registry, IActorRef discovery, AgentCardResolver cards)
    {
        Receive<ToolCommands.Invoke>(invoke =>
        {
            if (invoke is { CancelsEarlierCall: true, IdempotencyKey: { } key })
            {
                Abort(new ToolCommands.Abort(invoke.SessionId, key));
            }

            StartCall((id, _) => ToolCall.Create(services, invoke, id), invoke.Timeout);
        });
        Receive<InvokeWithProgress>(observed =>
            StartCall((id, _) => ToolCall.Create(services, observed.Invoke, id), observed.Invoke.Timeout, observed.OnProgress)
        );
        Receive<ToolCommands.Stream>(stream => StartCall((id, replyTo) => ToolStreamCall.Create(services, stream, id, replyTo), stream.Timeout));
        Receive<ToolCommands.Abort>(Abort);
        Receive<Terminated>(_ => _inFlightCalls--);
        Receive<ToolCommands.Discover>(discovery.Forward);
        Receive<ToolCommands.LoadProviders>(discovery.Forward);
        Receive<ToolCommands.GetAgentCard>(get => cards.FindAsync(get.ToolId, get.Scope).PipeTo(Sender, success: reply => reply.ToMessage()));
        ReceiveAny(registry.Forward);
    }

    // Never restart a call: it may already have been paid for.
    protected override SupervisorStrategy SupervisorStrategy() => Akka.Actor.SupervisorStrategy.StoppingStrategy;

    private static void Abort(ToolCommands.Abort abort)
    {
        foreach (var call in Context.GetChildren())
        {
            call.Tell(abort);
        }
    }

    private void StartCall(Func<string, IActorRef, (ToolCall? Call, Refusal? Refusal)> createCall, TimeSpan timeout, Action<ToolProgress>? onProgress = null)
    {
        if (_inFlightCalls >= ToolLimits.MaxCalls)
        {
            Sender.Tell(
                new Refusal(ErrorCodes.RateLimited, $"Too many concurrent calls; the maximum is {ToolLimits.MaxCalls}. Try again when a call has finished.")
            );
            return;
        }

        var replyTo = Sender;
        var (call, refusal) = createCall(ToolCall.NewRequestId(), replyTo);
        if (call is null)
        {
            replyTo.Tell(refusal);
            return;
        }

        call.OnProgress = onProgress;
        Context.Watch(Context.ActorOf(ActorProps.Create(() => new ToolInvocationActor(call, replyTo, timeout))));
        _inFlightCalls++;
    }
}
