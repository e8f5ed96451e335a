using Akka.Actor;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Contracts;

namespace Hyperspace.Actors.Tools.Queueing;

/// <summary>The queue in which this peer's calls, steps and model requests wait for a slot before they pay. This type is thread-safe.</summary>
/// <param name="actor">The <see cref="CallQueueActor"/>.</param>
internal sealed class CallQueue(IActorRef actor)
{
    /// <summary>The refusal for work whose wait was canceled.</summary>
    public static readonly Refusal Canceled = new(ErrorCodes.Timeout, "The wait for a free slot was canceled. Nothing was paid.");

    /// <summary>The refusal for work whose providers have all been absent for its timeout.</summary>
    public static readonly Refusal Absent = new(
        ErrorCodes.PeerUnreachable,
        "The provider is stopped or unreachable. Nothing was paid. Try again later, or use another provider."
    );

    /// <summary>The refusal for work whose line has not advanced.</summary>
    public static readonly Refusal Standstill = new(
        ErrorCodes.Timeout,
        $"No provider had a free slot for {QueueLimits.StandstillTimeout.TotalMinutes:0} minutes. Nothing was paid. Add a provider, or try again later."
    );

    /// <summary>Returns the meaning of an error with which work was rejected before it ran or paid, or null if waiting does not help.</summary>
    public static TurnOutcome? Classify(string? code) =>
        code switch
        {
            ErrorCodes.RateLimited or ErrorCodes.PaymentPending => TurnOutcome.Busy,
            ErrorCodes.PeerUnreachable or ErrorCodes.BridgeStarting => TurnOutcome.Absent,
            _ => null,
        };

    /// <summary>Waits until it is the work's turn at one of its providers. The turn lasts until it is ended or the token is canceled.</summary>
    public async Task<Reply<QueueTurn>> EnterAsync(QueuedWork work, CancellationToken cancellationToken)
    {
        var turn = new TaskCompletionSource<Reply<QueueEffect.Start>>(TaskCreationOptions.RunContinuationsAsynchronously);
        actor.Tell(new CallQueueActor.Enter(work, turn), ActorRefs.NoSender);
        var canceling = cancellationToken.Register(() =>
        {
            turn.TrySetResult(Canceled);
            actor.Tell(new CallQueueActor.Leave(work, TurnOutcome.Unused), ActorRefs.NoSender);
        });
        var start = await turn.Task.ConfigureAwait(false);
        if (start.IsRefused)
        {
            canceling.Unregister();
            return start.Refusal;
        }

        return new QueueTurn(actor, start.Value, canceling);
    }

    /// <summary>Makes the waiting work search again, because a provider may have appeared or left.</summary>
    public void OnProvidersChanged() => actor.Tell(new CallQueueActor.ProvidersChanged(), ActorRefs.NoSender);
}

/// <summary>The permission to send one piece of work to a provider.</summary>
internal sealed class QueueTurn(IActorRef queue, QueueEffect.Start start, CancellationTokenRegistration canceling) : IDisposable
{
    private bool _hasEnded;

    public QueueCandidate Provider => start.Candidate;

    /// <summary>Whether the provider holds a slot for the work.</summary>
    public bool IsGranted => start.IsGranted;

    /// <summary>Ends the turn. Only the first call has an effect.</summary>
    public void End(TurnOutcome outcome)
    {
        if (!Interlocked.Exchange(ref _hasEnded, true))
        {
            canceling.Unregister();
            queue.Tell(new CallQueueActor.Leave(start.Work, outcome), ActorRefs.NoSender);
        }
    }

    public void Dispose() => End(TurnOutcome.Unused);
}
