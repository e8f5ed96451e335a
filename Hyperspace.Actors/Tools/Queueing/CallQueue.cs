using Akka.Actor;
using Akka.Hosting;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Tools;

namespace Hyperspace.Actors.Tools.Queueing;

/// <summary>The queue in which this peer's calls, steps and model requests wait for a slot before they pay. This type is thread-safe.</summary>
internal sealed class CallQueue(IReadOnlyActorRegistry registry)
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

    /// <summary>The refusal for work that would have to wait while this peer stops.</summary>
    public static readonly Refusal Stopping = new(ErrorCodes.PeerUnreachable, "This peer is stopping. Nothing was run or paid. Try again when it has started.");

    private IActorRef Actor => registry.Get<CallQueueActor>();

    /// <summary>Returns the refusal for work whose providers have kept failing.</summary>
    public static Refusal Unrecovered(string error, TimeSpan duration) =>
        new(ErrorCodes.ToolFailed, $"The provider kept failing for {duration.TotalSeconds:0} seconds. Try again later, or add a provider. Last error: {error}");

    /// <summary>Waits until it is the work's turn at one of its providers. The turn lasts until it is ended or the token is canceled.</summary>
    public async Task<Reply<QueueTurn>> EnterAsync(QueuedWork work, CancellationToken cancellationToken)
    {
        var turn = new TaskCompletionSource<Reply<QueueEffect.Start>>(TaskCreationOptions.RunContinuationsAsynchronously);
        Actor.Tell(new CallQueueActor.Enter(work, turn), ActorRefs.NoSender);
        var canceling = cancellationToken.Register(() =>
        {
            turn.TrySetResult(Canceled);
            Actor.Tell(new CallQueueActor.Leave(work, TurnOutcome.Unused), ActorRefs.NoSender);
        });
        var start = await turn.Task.ConfigureAwait(false);
        if (start.IsRefused)
        {
            canceling.Unregister();
            return start.Refusal;
        }

        return new QueueTurn(Actor, start.Value, canceling);
    }

    /// <summary>Returns the recent behavior of a provider.</summary>
    public Task<ProviderHealth> GetHealthAsync(SlotTarget target) =>
        Actor.AskAsync<ProviderHealth>(new CallQueueActor.GetHealth(target), QueueLimits.StandstillTimeout);

    /// <inheritdoc cref="CallQueueState.GetTrackRecords"/>
    public Task<Dictionary<SlotTarget, TrackRecord>> GetTrackRecordsAsync(IReadOnlyList<SlotTarget> workers, string job)
    {
        var reply = new TaskCompletionSource<Dictionary<SlotTarget, TrackRecord>>(TaskCreationOptions.RunContinuationsAsynchronously);
        Actor.Tell(new CallQueueActor.GetTrackRecords(workers, job, reply), ActorRefs.NoSender);
        return reply.Task;
    }

    /// <inheritdoc cref="CallQueueState.OnStep"/>
    public void OnStep(SlotTarget target, HeldStep step, StepReport report, DiscoveredTool? offer = null) =>
        Actor.Tell(new CallQueueActor.StepReported(target, step, report, offer), ActorRefs.NoSender);

    /// <inheritdoc cref="CallQueueState.OnLost"/>
    public void OnLost(SlotTarget target) => Actor.Tell(new CallQueueActor.Lost(target), ActorRefs.NoSender);

    /// <inheritdoc cref="CallQueueState.OnSlow"/>
    public void OnSlow(SlotTarget target) => Actor.Tell(new CallQueueActor.Slow(target), ActorRefs.NoSender);

    /// <inheritdoc cref="CallQueueState.OnStopping"/>
    public void OnStopping() => Actor.Tell(new CallQueueActor.Stopping(), ActorRefs.NoSender);

    /// <summary>Makes the waiting work search again, because a provider may have appeared, left or been rated.</summary>
    public void OnProvidersChanged() => Actor.Tell(new CallQueueActor.ProvidersChanged(), ActorRefs.NoSender);
}

/// <summary>The permission to send one piece of work to a provider.</summary>
internal sealed class QueueTurn(IActorRef queue, QueueEffect.Start start, CancellationTokenRegistration canceling) : IDisposable
{
    private bool _hasEnded;

    public QueueCandidate Provider => start.Candidate;

    /// <summary>Whether the provider holds a slot for the work.</summary>
    public bool IsGranted => start.IsGranted;

    /// <summary>Whether the provider keeps failing, so that a failure says nothing about the work.</summary>
    public bool IsProbe => start.IsProbe;

    /// <summary>Ends the turn. Only the first call has an effect.</summary>
    /// <param name="outcome">The outcome.</param>
    /// <param name="error">The error of a failure. Without one, a failing provider yields to others, but is never paused.</param>
    public void End(TurnOutcome outcome, string? error = null)
    {
        if (!Interlocked.Exchange(ref _hasEnded, true))
        {
            canceling.Unregister();
            queue.Tell(new CallQueueActor.Leave(start.Work, outcome, error, Provider.Target.Peer), ActorRefs.NoSender);
        }
    }

    public void Dispose() => End(TurnOutcome.Unused);
}
