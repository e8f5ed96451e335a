using System.Collections.Concurrent;
using System.Runtime.CompilerServices;
using System.Threading.Channels;
using Akka.Actor;
using Hyperspace.Actors.Cluster.Transport;
using Hyperspace.Actors.Engine;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Rpc;

namespace Hyperspace.Actors.Cluster.Sharding;

/// <summary>
/// Makes calls to another process of this peer. The target is either the leader or the process that hosts a given entity. A call may run for a long time and
/// can be canceled. It fails if the target process stops. A response consists of at most a few messages, called parts. This type is thread-safe.
/// </summary>
internal sealed class OutboundCalls(TimeProvider time)
{
    private static readonly TimeSpan CheckInterval = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan DeclinedRetryDelay = TimeSpan.FromMilliseconds(50);
    private readonly ConcurrentDictionary<long, PendingCall> _pending = new();
    private IActorRef _replies = ActorRefs.Nobody;
    private long _lastCallId;
    private volatile bool _isStopped;

    /// <summary>Starts the actor that receives the responses.</summary>
    public void Start(ActorSystem system) => _replies = system.ActorOf(ActorProps.Create(() => new RepliesActor(this)), "outbound-calls");

    /// <summary>Makes a call and yields the parts of the response.</summary>
    /// <param name="target">A shard region or the gateway actor.</param>
    /// <param name="entityId">The id of the entity in the region, or an empty string for the gateway.</param>
    /// <param name="request">The request. Its type must be registered with <see cref="InboundCalls.Handle"/> in the target process.</param>
    /// <param name="cancellationToken">Cancels the call in the target process too. The method throws only after the call has stopped there.</param>
    /// <exception cref="RpcException">The call failed in the target process, or that process stopped.</exception>
    public async IAsyncEnumerable<object> CallAsync(
        IActorRef target,
        string entityId,
        IInternalMessage request,
        [EnumeratorCancellation] CancellationToken cancellationToken
    )
    {
        while (true)
        {
            var (id, call) = (Interlocked.Increment(ref _lastCallId), new PendingCall(target, entityId));
            ICallEvent? last = null;
            _pending[id] = call;
            try
            {
                target.Tell(new CallCommands.Begin(entityId, id, request, TraceContext.Current), _replies);
                call.IsSent = true;
                while ((last = await NextAsync(id, call, cancellationToken).ConfigureAwait(false)) is CallEvents.PartSent partSent)
                {
                    yield return partSent.Part;
                }
            }
            finally
            {
                // Wait until the call has stopped remotely, so that concurrency limits keep counting it. Otherwise a caller could pile up work for free by
                // canceling calls.
                if (last is null or CallEvents.PartSent)
                {
                    target.Tell(new CallCommands.Cancel(entityId, id), _replies);
                    while (await NextAsync(id, call, CancellationToken.None).ConfigureAwait(false) is CallEvents.PartSent) { }
                }

                _pending.TryRemove(id, out _);
            }

            switch (last)
            {
                case CallEvents.Failed failed:
                    throw new RpcException((RpcStatus)failed.Status, failed.Message);
                case CallEvents.Completed:
                    yield break;
            }

            await Task.Delay(DeclinedRetryDelay, time, cancellationToken).ConfigureAwait(false);
        }
    }

    /// <summary>Calls the leader process and returns its single response message, or null if there is none.</summary>
    /// <inheritdoc cref="CallAsync" path="/exception"/>
    public async Task<TResponse?> AskAsync<TResponse>(IActorRef gateway, IInternalMessage request, CancellationToken cancellationToken)
        where TResponse : class
    {
        object? response = null;
        await foreach (var part in CallAsync(gateway, "", request, cancellationToken).ConfigureAwait(false))
        {
            response = part;
        }

        return (TResponse?)response;
    }

    private ValueTask<ICallEvent> NextAsync(long id, PendingCall call, CancellationToken cancellationToken) =>
        _isStopped ? new(CallEvents.Failed.Lost(id)) : call.Events.Reader.ReadAsync(cancellationToken);

    private void Stop()
    {
        _isStopped = true;
        foreach (var (id, call) in _pending)
        {
            call.Events.Writer.TryWrite(CallEvents.Failed.Lost(id));
        }
    }

    private sealed class PendingCall(IActorRef target, string entityId)
    {
        private volatile bool _isSent;

        public IActorRef Target => target;

        public string EntityId => entityId;

        public Channel<ICallEvent> Events { get; } = Channel.CreateUnbounded<ICallEvent>(new() { SingleReader = true, SingleWriter = true });

        /// <summary>
        /// Whether the call has been sent to the target process. The call's status is not polled before then, because the target would not recognize the call
        /// and would report it as lost.
        /// </summary>
        public bool IsSent
        {
            get => _isSent;
            set => _isSent = value;
        }

        /// <summary>
        /// Whether the call has been pending for a full polling interval, so that its status should now be polled. Most calls complete sooner and are never
        /// polled.
        /// </summary>
        public bool IsCheckDue { get; set; }
    }

    /// <summary>
    /// Routes each response to the call that is waiting for it. Also polls the status of long-running calls, because no notification arrives if the target
    /// process stops.
    /// </summary>
    private sealed class RepliesActor : HandlerActor, IWithTimers
    {
        private readonly OutboundCalls _calls;

        public RepliesActor(OutboundCalls calls)
        {
            _calls = calls;
            Receive<ICallEvent>(evt =>
            {
                calls._pending.GetValueOrDefault(evt.CallId)?.Events.Writer.TryWrite(evt);
                if (evt is CallEvents.PartSent { Part: ILargePart { IsLarge: true } })
                {
                    Sender.Tell(new CallEvents.PartReceived());
                }
            });
            Receive<CheckCalls>(_ =>
            {
                foreach (var (id, call) in calls._pending)
                {
                    if (call.IsCheckDue)
                    {
                        call.Target.Tell(new CallCommands.Check(call.EntityId, id), Self);
                    }

                    call.IsCheckDue = call.IsSent;
                }
            });
        }

        public ITimerScheduler Timers { get; set; } = null!;

        protected override void PreStart() => Timers.StartPeriodicTimer(nameof(CheckCalls), new CheckCalls(), CheckInterval);

        protected override void PostStop() => _calls.Stop();

        private sealed record CheckCalls;
    }
}
