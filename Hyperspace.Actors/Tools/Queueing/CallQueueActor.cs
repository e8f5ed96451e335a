using Akka.Actor;
using Akka.Event;
using Google.Protobuf;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Tools;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Rpc;

namespace Hyperspace.Actors.Tools.Queueing;

/// <summary>Owns the <see cref="CallQueueState"/>, and performs its slot requests and searches.</summary>
internal sealed class CallQueueActor : HandlerActor, IWithTimers, ISwitchObserver
{
    // A request is queued, finds its program gone and back a few times, and is granted. More frames would only flood the mailbox.
    private const int MaxFrames = 16;
    private const string StrangerError = $"{ErrorCodes.ToolFailed}: A stranger returned an error.";
    private static readonly TimeSpan FirstFrameTimeout = TimeSpan.FromSeconds(10);

    private readonly Dictionary<QueuedWork, TaskCompletionSource<Reply<QueueEffect.Start>>> _callers = [];
    private readonly Dictionary<long, TimedCancellation> _requests = [];
    private readonly ILoggingAdapter _log = Context.GetLogger();
    private readonly IActorRef _self = Context.Self;
    private readonly CallQueueState _state;
    private readonly PeerServices _peer;
    private readonly RpcHandler _ownSlots;
    private readonly WindowStore? _windows;
    private readonly long _startedAt;
    private IDisposable? _observation;
    private TimeSpan? _wakeAt;

    /// <param name="peer">The peer's services.</param>
    /// <param name="ownSlots">This peer's handler of <c>tool.slot</c>.</param>
    /// <param name="windows">The stored windows, or null if this process runs no tasks.</param>
    public CallQueueActor(PeerServices peer, RpcHandler ownSlots, WindowStore? windows)
    {
        _peer = peer;
        _ownSlots = ownSlots;
        _windows = windows;
        _startedAt = peer.Time.GetTimestamp();
        _state = new CallQueueState(peer.Identity.PeerId.ToString(), windows is null ? null : windows.Load);

        On<Enter>(enter =>
        {
            _callers[enter.Work] = enter.Turn;
            _state.Enter(enter.Work, Now);
        });
        On<Leave>(leave =>
        {
            _callers.Remove(leave.Work);

            // Waiting work shows the error, and its reader has not chosen to read a stranger's text.
            var error = leave.Error is null || peer.Directory.IsTrusted(leave.Provider) ? leave.Error : StrangerError;
            _state.Leave(leave.Work, leave.Outcome, Now, error);
        });
        On<StatusReceived>(received =>
        {
            _requests.GetValueOrDefault(received.Request.Id)?.Restart(Timeout.InfiniteTimeSpan);
            _state.OnStatus(received.Request, received.Status, Now);
        });
        On<RequestEnded>(ended =>
        {
            _requests.Remove(ended.Request.Id, out var stop);
            stop?.Dispose();
            _state.OnEnded(ended.Request, ended.IsUnreachable, Now);
        });
        On<Searched>(searched => _state.OnSearched(searched.Line, searched.Found, Now));
        On<ProvidersChanged>(_ => _state.OnProvidersChanged());
        On<Connected>(connected => _state.OnConnected(connected.Peer, Now));
        On<Slow>(slow => _state.OnSlow(slow.Target, Now));
        On<Lost>(lost => _state.OnLost(lost.Target, Now));
        On<StepReported>(step => _state.OnStep(step.Target, step.Step, step.Report, Now, step.Offer));
        On<Stopping>(_ => _state.OnStopping());
        Receive<GetHealth>(get => Sender.Tell(_state.GetHealth(get.Target, Now)));
        Receive<GetTrackRecords>(get => get.Reply.SetResult(_state.GetTrackRecords(get.Workers, get.Job, Now)));
        On<Wake>(_ => _wakeAt = null);
    }

    public ITimerScheduler Timers { get; set; } = null!;

    private TimeSpan Now => _peer.Time.GetElapsedTime(_startedAt);

    void ISwitchObserver.PeerIdentified(PeerRecord peer) => _self.Tell(new Connected(peer.Peer.ToString()), ActorRefs.NoSender);

    void ISwitchObserver.PeerDisconnected(PeerId peer) { }

    protected override void PreStart() => _observation = _peer.Switch.Observe(this);

    protected override void PostStop()
    {
        _observation?.Dispose();
        _requests.Keys.ToList().ForEach(Withdraw);
        foreach (var caller in _callers.Values)
        {
            caller.TrySetResult(CallQueue.Canceled);
        }
    }

    private void On<T>(Action<T> apply) =>
        Receive<T>(message =>
        {
            apply(message);
            var now = Now;
            _state.Advance(now).ForEach(Execute);
            if (_state.WakeAt is { } at && (_wakeAt is null || at < _wakeAt))
            {
                _wakeAt = at;
                Timers.StartSingleTimer(nameof(Wake), new Wake(), at - now + TimeSpan.FromMilliseconds(1));
            }
        });

    private void Execute(QueueEffect effect)
    {
        switch (effect)
        {
            case QueueEffect.Start start:
                Reply(start.Work, start);
                break;
            case QueueEffect.Refuse(var work, var refusal):
                Reply(work, refusal);
                break;
            case QueueEffect.Report(var work, var reason, var error):
                work.OnWaiting?.Invoke(reason, error);
                break;
            case QueueEffect.Request request:
                var stop = new TimedCancellation(FirstFrameTimeout, _peer.Time);
                _requests[request.Id] = stop;
                Task.Run(() => RequestAsync(request, stop.Token))
                    .PipeTo(_self, success: () => new RequestEnded(request, false), failure: e => ToEnd(request, e));
                break;
            case QueueEffect.Withdraw(var id):
                Withdraw(id);
                break;
            case QueueEffect.SaveWindow(var target, var size):
                _windows?.Save(target, size);
                break;
            case QueueEffect.Search(var line):
                Task.Run(line.Terms.SearchAsync!).PipeTo(_self, success: found => new Searched(line, found), failure: e => new Searched(line, Report(e)));
                break;
        }
    }

    // A caller that has canceled ends its turn itself.
    private void Reply(QueuedWork work, Reply<QueueEffect.Start> reply)
    {
        _callers.Remove(work, out var caller);
        caller!.TrySetResult(reply);
    }

    private void Withdraw(long request) => _requests.GetValueOrDefault(request)?.CancelAsync().LogFailure(_log, "cancel a slot request");

    private async Task RequestAsync(QueueEffect.Request request, CancellationToken stop)
    {
        var provider = PeerId.Parse(request.Target.Peer);
        var payload = new SlotRequest { Name = request.Target.Name, IsModel = request.Target.IsModel }.ToByteArray();
        var frames =
            provider == _peer.Identity.PeerId
                ? _ownSlots(new RpcCall(provider, RpcMethods.ToolSlot, payload, DateTimeOffset.MaxValue), stop)
                : _peer.Rpc.CallAsync(provider, RpcMethods.ToolSlot, payload, RpcLimits.MaxDeadline, stop);
        try
        {
            await foreach (var frame in frames.Take(MaxFrames).ConfigureAwait(false))
            {
                _self.Tell(new StatusReceived(request, SlotStatus.Parser.ParsePayload(frame.Span)), ActorRefs.NoSender);
            }
        }
        catch (RpcException e) when (e is { IsBusy: false, Status: not (RpcStatus.Unavailable or RpcStatus.DeadlineExceeded) })
        {
            // Waiting cannot help. Each call then learns the provider's reason itself.
            _self.Tell(new StatusReceived(request, SlotPool.Unlimited), ActorRefs.NoSender);
        }
    }

    private RequestEnded ToEnd(QueueEffect.Request request, Exception e)
    {
        if (e is not (RpcException or OperationCanceledException))
        {
            Report(e);
        }

        return new RequestEnded(request, IsUnreachable: e is not (RpcException { IsBusy: true } or RpcException { Status: RpcStatus.DeadlineExceeded }));
    }

    private Refusal Report(Exception e)
    {
        _log.Error(e, "Unexpected exception in the call queue.");
        return new Refusal(ErrorCodes.Internal, $"Internal error on this peer: {e.Message}");
    }

    internal sealed record Enter(QueuedWork Work, TaskCompletionSource<Reply<QueueEffect.Start>> Turn) : INoSerializationVerificationNeeded;

    internal sealed record Leave(QueuedWork Work, TurnOutcome Outcome, string? Error = null, string Provider = "")
        : INoSerializationVerificationNeeded,
            IDeadLetterSuppression;

    internal sealed record ProvidersChanged : IDeadLetterSuppression;

    internal sealed record GetHealth(SlotTarget Target);

    internal sealed record Slow(SlotTarget Target) : IDeadLetterSuppression;

    internal sealed record Lost(SlotTarget Target) : IDeadLetterSuppression;

    internal sealed record StepReported(SlotTarget Target, HeldStep Step, StepReport Report, DiscoveredTool? Offer)
        : INoSerializationVerificationNeeded,
            IDeadLetterSuppression;

    internal sealed record GetTrackRecords(IReadOnlyList<SlotTarget> Workers, string Job, TaskCompletionSource<Dictionary<SlotTarget, TrackRecord>> Reply)
        : INoSerializationVerificationNeeded,
            IDeadLetterSuppression;

    internal sealed record Stopping : IDeadLetterSuppression;

    private sealed record StatusReceived(QueueEffect.Request Request, SlotStatus Status);

    private sealed record RequestEnded(QueueEffect.Request Request, bool IsUnreachable) : IDeadLetterSuppression;

    private sealed record Searched(WaitingLine Line, Reply<IReadOnlyList<QueueCandidate>> Found);

    private sealed record Connected(string Peer);

    private sealed record Wake;
}
