using Akka.Actor;
using Akka.Event;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Discovery;
using Hyperspace.Actors.Tools.Invocation;
using Hyperspace.Contracts;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Tools;

namespace Hyperspace.Actors.Tools;

/// <summary>
/// The entry point for tool commands. Supervises the running calls, forwards searches to the discovery actor, and forwards all other commands to the
/// registry. Running calls continue even if the discovery actor or the registry stops.
/// </summary>
internal sealed class ToolsActor : HandlerActor
{
    private static readonly Refusal CanceledHandler = new(ErrorCodes.SessionEnded, "The handler's task was canceled, so nothing was run or paid.");

    private readonly Dictionary<ToolCall, IActorRef> _calls = [];
    private readonly InvocationServices _services;

    /// <summary>Creates the actor.</summary>
    public ToolsActor(InvocationServices services, IActorRef registry, IActorRef discovery, AgentCardResolver cards)
    {
        _services = services;
        Receive<ToolCommands.Invoke>(invoke => Start(invoke));
        Receive<InvokeWithProgress>(observed => Start(observed.Invoke, onProgress: observed.OnProgress));
        Receive<ToolCommands.Stream>(StartStream);
        Receive<ToolCommands.Abort>(Abort);
        Receive<ToolCommands.CancelAll>(cancel => CancelAll(cancel.SessionId));
        Receive<Ended>(OnEnded);
        Receive<ToolCommands.Discover>(discovery.Forward);
        Receive<ToolCommands.LoadProviders>(discovery.Forward);
        Receive<ToolCommands.GetAgentCard>(get => cards.FindAsync(get.ToolId, get.Scope).PipeTo(Sender, success: reply => reply.ToMessage()));
        Receive<HealthProbe>(_ => Sender.Tell(new HealthProbeResult()));
        ReceiveAny(registry.Forward);
    }

    protected override void PostStop()
    {
        foreach (var (call, caller) in _calls)
        {
            caller.Tell(new Refusal(ErrorCodes.PeerUnreachable, "This peer is shutting down."), ActorRefs.NoSender);
            call.Abort();
        }
    }

    private void Abort(ToolCommands.Abort abort)
    {
        var matching = _calls.Keys.Where(call => IsTargetOf(abort, call.Command));
        foreach (var call in matching)
        {
            call.Abort();
        }
    }

    private void CancelAll(SessionId session)
    {
        _services.Cancellations.Add(session);
        var calls = _calls.Keys.Where(call => call.Command is { IsTaskStep: false, CancelsEarlierCall: false }).ToList();
        foreach (var call in calls.Where(call => call.Command.SessionId.IsPartOf(session) || IsOnlyForCanceledHandlers(call.Command)))
        {
            call.Cancel();
        }
    }

    // Calls with one idempotency key share one run.
    private bool IsOnlyForCanceledHandlers(ToolCommands.Invoke invoke) =>
        HasCanceledHandler(invoke) && _calls.Keys.Select(call => call.Command).Where(other => SharesRun(invoke, other)).All(HasCanceledHandler);

    private bool HasCanceledHandler(ToolCommands.Invoke invoke) => invoke.HandlerSessionId is { } handler && _services.Cancellations.Contains(handler);

    private static bool SharesRun(ToolCommands.Invoke first, ToolCommands.Invoke second) =>
        first.IdempotencyKey is { } key && key == second.IdempotencyKey && first.SessionId == second.SessionId;

    private static bool IsTargetOf(ToolCommands.Abort abort, ToolCommands.Invoke invoke) =>
        invoke is { CancelsEarlierCall: false } && invoke.SessionId == abort.SessionId && (invoke.IdempotencyKey ?? invoke.CallId) == abort.Key;

    private void StartStream(ToolCommands.Stream stream)
    {
        var invoke = new ToolCommands.Invoke(stream.ToolId, stream.Params, stream.SessionId, stream.Timeout)
        {
            CallId = stream.CallId,
            HandlerSessionId = stream.HandlerSessionId,
            MaxPrice = stream.MaxPrice,
            Scope = stream.Scope,
            Traceparent = stream.Traceparent,
        };
        Start(invoke, new TokenRecipient(stream, Sender));
    }

    private void Start(ToolCommands.Invoke invoke, TokenRecipient? reader = null, Action<ToolProgress>? onProgress = null)
    {
        if (invoke is { CancelsEarlierCall: true, IdempotencyKey: { } key })
        {
            Abort(new ToolCommands.Abort(invoke.SessionId, key));
        }
        else if (HasCanceledHandler(invoke))
        {
            Sender.Tell(CanceledHandler);
            return;
        }

        // The queue has already limited a task's calls, and waiting calls must not block their own cancellation.
        var created =
            invoke.Waiting == CallWaiting.Never || _calls.Count < (invoke.CancelsEarlierCall ? 2 : 1) * ToolLimits.MaxCalls
                ? ToolCall.Create(_services, invoke, reader)
                : new Refusal(ErrorCodes.RateLimited, $"Too many concurrent calls; the maximum is {ToolLimits.MaxCalls}. Try again when a call has finished.");
        if (created.Value is not { } call)
        {
            Sender.Tell(created.Refusal);
            return;
        }

        var caller = Sender;
        _calls[call] = caller;
        call.OnProgress = onProgress;
        Task.Run(() => call.RunAsync(reply => caller.Tell(reply.ToMessage(), ActorRefs.NoSender)))
            .PipeTo(Self, caller, success: () => new Ended(call, null), failure: e => new Ended(call, e));
    }

    // A failed call is never restarted, because it may already have been paid for.
    private void OnEnded(Ended ended)
    {
        _calls.Remove(ended.Call);
        ended.Call.Dispose();
        if (ended.Failure is { } failure)
        {
            Context.GetLogger().Error(failure, "Unhandled exception in a tool call.");
            Sender.Tell(new Refusal(ErrorCodes.Internal, $"The call failed: {failure.Message}"));
        }
    }

    private sealed record Ended(ToolCall Call, Exception? Failure) : INoSerializationVerificationNeeded;
}
