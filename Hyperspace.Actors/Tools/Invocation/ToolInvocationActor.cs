using Akka.Actor;
using Akka.Event;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Engine;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Tools;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Tools.Invocation;

/// <summary>
/// Runs one <see cref="ToolCall"/> and replies to the caller. If the call misses its deadline, the actor replies shortly afterward anyway. The actor stays
/// alive after replying until the outcome of the payment is known.
/// </summary>
internal sealed class ToolInvocationActor : HandlerActor, IWithTimers
{
    private const int MaxGracePeriods = 8;

    // Allows time for the journal writes after a timeout. The tool itself is canceled at the deadline.
    private static readonly TimeSpan GracePeriod = TimeSpan.FromMilliseconds(500);

    private readonly ToolCall _call;
    private readonly IActorRef _replyTo;
    private readonly TimeSpan _timeout;
    private readonly CancellationTokenSource _stopping = new();
    private readonly TimedCancellation _deadline;
    private bool _hasResponded;

    /// <summary>Creates the actor for one call.</summary>
    public ToolInvocationActor(ToolCall call, IActorRef replyTo, TimeSpan timeout)
    {
        _call = call;
        _replyTo = replyTo;
        _timeout = timeout;
        _deadline = new TimedCancellation(timeout, Context.System.GetClock(), _stopping.Token);
        Receive<DeadlinePassed>(OnDeadlinePassed);
        Receive<ToolCommands.Abort>(abort =>
        {
            if (_call.TryAbort(abort))
            {
                _deadline.Restart(TimeSpan.Zero);
            }
        });
        Receive<Ended>(ended =>
        {
            if (ended.Failure is { } failure)
            {
                Context.GetLogger().Error(failure, "Unhandled exception in a tool call.");
                Respond(new Refusal(ErrorCodes.Internal, $"The call failed: {failure.Message}"));
            }

            Context.Stop(Self);
        });
    }

    public ITimerScheduler Timers { get; set; } = null!;

    protected override void PreStart()
    {
        Timers.StartSingleTimer(nameof(DeadlinePassed), new DeadlinePassed(0), _timeout);
        _call.RunAsync(Respond, _deadline.Token, _stopping.Token).PipeTo(Self, success: () => new Ended(null), failure: e => new Ended(e));
    }

    protected override void PostStop()
    {
        Respond(new Refusal(ErrorCodes.PeerUnreachable, "This peer is shutting down."));
        _stopping.Cancel();
        _deadline.Dispose();
        _stopping.Dispose();
    }

    // The grace period has its own timer, so that it does not elapse while this process is suspended.
    private void OnDeadlinePassed(DeadlinePassed passed)
    {
        if (passed.GracePeriods == 0 || (_call.IsCanceling && passed.GracePeriods < MaxGracePeriods))
        {
            Timers.StartSingleTimer(nameof(DeadlinePassed), new DeadlinePassed(passed.GracePeriods + 1), GracePeriod);
        }
        else
        {
            Respond(new Refusal(ErrorCodes.Timeout, $"The call timed out after {_timeout.TotalMilliseconds:0} ms. {_call.RetryAdvice}"));
        }
    }

    /// <summary>
    /// Sends the first response to the caller and ignores later responses. This method is invoked directly from any thread, which is faster than sending a
    /// message through this actor's mailbox.
    /// </summary>
    private void Respond(object value)
    {
        if (!Interlocked.Exchange(ref _hasResponded, true))
        {
            _replyTo.Tell(value, ActorRefs.NoSender);
        }
    }

    private sealed record Ended(Exception? Failure);

    private sealed record DeadlinePassed(int GracePeriods);
}
