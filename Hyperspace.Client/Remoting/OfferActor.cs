using System.Text.Json;
using Akka.Actor;
using Akka.Event;
using Hyperspace.Client.Api;
using IRequest = Hyperspace.Client.Api.IRequest;

namespace Hyperspace.Client.Remoting;

/// <summary>Keeps one offer registered while its actor lives, and starts a <see cref="ReplyActor"/> for each call or task.</summary>
internal sealed class OfferActor : ReceiveActor, IWithTimers
{
    private static readonly TimeSpan RetryDelay = TimeSpan.FromSeconds(1);

    private readonly IActorRef _connection;
    private readonly Start _offer;
    private readonly ILoggingAdapter _log = Context.GetLogger();
    private readonly TaskCompletionSource _ended = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly Dictionary<IActorRef, string> _running = [];
    private StreamCall? _call;
    private string? _connectionId;

    // Null unless the offer is draining.
    private TimeSpan? _drainTimeLeft;

    public OfferActor(IActorRef connection, Start offer)
    {
        _connection = connection;
        _offer = offer;
        Receive<Register>(_ =>
        {
            _call = new StreamCall(offer.Request, connection);
            Read();
        });
        Receive<StreamCall.Item>(OnItem);
        Receive<Drain>(OnDrain);
        Receive<CheckDrain>(_ => OnCheckDrain());
        Receive<DrainedConnection>(_ => Context.Stop(Self));
        Receive<Status.Failure>(failure => OnFailure(failure.Cause.GetBaseException()));
        Receive<Terminated>(terminated => terminated.ActorRef.Equals(offer.Actor), _ => Context.Stop(Self));
        Receive<Terminated>(terminated => _ = _running.Remove(terminated.ActorRef));
    }

    public ITimerScheduler Timers { get; set; } = null!;

    protected override void PreStart()
    {
        Context.Watch(_offer.Actor);
        Self.Tell(new Register());
    }

    protected override void PostStop()
    {
        _call?.Cancel();
        _offer.Started.TrySetException(new HyperspaceException($"The actor {_offer.Actor.Path} or its system terminated before the offer was registered."));
        _ended.TrySetResult();
    }

    private void Read() => _call!.ReadAsync().PipeTo(Self, success: item => item ?? (object)new Status.Failure(new IOException("The peer ended the call.")));

    private void OnItem(StreamCall.Item item)
    {
        switch (item.Method)
        {
            case null when _drainTimeLeft is not null:
                Context.Stop(Self);
                return;
            case null:
                // The peer has failed the calls of an earlier connection, and sends its unfinished tasks again.
                Cancel(id: null);
                var offer = item.Read<ToolOffer>();
                _connectionId = offer.ConnectionId;
                var handle = new ActorOffer(offer, Self, _ended.Task);
                if (_offer.Started.TrySetResult(handle))
                {
                    Context.Parent.Tell(new Registered(handle));
                }

                break;
            case "tool.request":
                var call = item.Read<AssignedCall>();
                Run(new(call.CallId, IsTask: false, () => call.Params.Deserialize(_offer.MessageType, FunctionJson.Options)!));
                break;
            case "recursive.task":
                var task = item.Read<AssignedTask>();
                Run(new(task.TaskId, IsTask: true, () => task));
                break;
            case "tool.cancelled":
                Cancel(item.Read<CancelledCall>().CallId);
                break;
            case "recursive.cancelled":
                Cancel(item.Read<CancelledTask>().TaskId);
                break;
        }

        Read();
    }

    private void OnDrain(Drain drain)
    {
        if (_connectionId is null)
        {
            Context.Stop(Self);
        }
        else if (_drainTimeLeft is null)
        {
            _drainTimeLeft = drain.Timeout;
            _connection.Tell(ToolDrain.Create(_connectionId, drain.Timeout), Self);
            Timers.StartPeriodicTimer(nameof(CheckDrain), new CheckDrain(), RetryDelay);
        }
    }

    // A peer that is down does not confirm the drain.
    private void OnCheckDrain()
    {
        _drainTimeLeft -= RetryDelay;
        if (_running.Count == 0 || _drainTimeLeft < TimeSpan.Zero)
        {
            Context.Stop(Self);
        }
    }

    private void Run(ReplyActor.Job job)
    {
        var props = Props.Create(() => new ReplyActor(_connection, _offer.Actor, job));
        _running.Add(Context.Watch(Context.ActorOf(props)), job.Id);
    }

    // A null ID cancels all work.
    private void Cancel(string? id)
    {
        foreach (var running in _running.Where(running => id is null || running.Value == id))
        {
            Context.Stop(running.Key);
        }
    }

    private void OnFailure(Exception error)
    {
        if (_offer.Started.TrySetException(error) || _drainTimeLeft is not null || CoordinatedShutdown.Get(Context.System).ShutdownReason is not null)
        {
            Context.Stop(Self);
        }
        else if (error is HyperspaceException { Code: "OPERATION_DENIED" or "INVALID_PARAMS" or "CONFLICT" })
        {
            _log.Error("The peer ended the offer of {0}: {1}", _offer.Actor.Path, error.Message);
            _ended.TrySetException(error);
            Context.Stop(Self);
        }
        else
        {
            _log.Warning("Registering the offer of {0} again: {1}", _offer.Actor.Path, error.Message);
            Cancel(id: null);
            Timers.StartSingleTimer(nameof(Register), new Register(), RetryDelay);
        }
    }

    /// <summary>Asks the <see cref="HyperspacePeer"/> actor to offer an actor that accepts a message type.</summary>
    public sealed record Start(IActorRef Actor, IRequest Request, Type MessageType) : INoSerializationVerificationNeeded
    {
        public TaskCompletionSource<ActorOffer> Started { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);
    }

    /// <summary>Ends an offer after its running work. The <see cref="HyperspacePeer"/> actor passes it to all offers, and replies when they end.</summary>
    public sealed record Drain(TimeSpan Timeout) : INoSerializationVerificationNeeded;

    /// <summary>Reports an offer's first registration, which replaces this node's earlier offer of the name.</summary>
    public sealed record Registered(ActorOffer Offer) : INoSerializationVerificationNeeded;

    private sealed record CheckDrain : INoSerializationVerificationNeeded;

    private sealed record Register : INoSerializationVerificationNeeded;
}
