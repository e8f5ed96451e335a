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
/// Calls to another process of this peer: to the one that has an entity, or to the gateway. They may last long and be cancelled, and fail when that process
/// ends. An answer has a few parts at most. Safe for concurrent use.
/// </summary>
internal sealed class OutboundCalls(TimeProvider time)
{
    private static readonly TimeSpan CheckInterval = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan AfterDeclined = TimeSpan.FromMilliseconds(50);
    private readonly ConcurrentDictionary<long, Pending> _pending = new();
    private IActorRef _replies = ActorRefs.Nobody;
    private long _last;
    private volatile bool _isStopped;

    /// <summary>Starts the actor that takes the answers.</summary>
    public void Start(ActorSystem system) => _replies = system.ActorOf(ActorProps.Of(() => new RepliesActor(this)), "outbound-calls");

    /// <summary>Calls, and yields the parts of the answer.</summary>
    /// <param name="target">A region, or the gateway's actor.</param>
    /// <param name="entityId">The entity of that region; empty for the gateway.</param>
    /// <param name="request">What <see cref="InboundCalls.Handle"/> was told of there.</param>
    /// <param name="cancellationToken">Cancels the call there, too; it throws when the call has ended there.</param>
    /// <exception cref="RpcException">It failed there, or that process has ended.</exception>
    public async IAsyncEnumerable<object> CallAsync(
        IActorRef target,
        string entityId,
        IInternalMessage request,
        [EnumeratorCancellation] CancellationToken cancellationToken
    )
    {
        while (true)
        {
            var (id, call) = (Interlocked.Increment(ref _last), new Pending(target, entityId));
            ICallEvent? last = null;
            _pending[id] = call;
            try
            {
                target.Tell(new CallCommands.Begin(entityId, id, request, TraceContext.Current), _replies);
                call.IsSent = true;
                while ((last = await NextAsync(id, call, cancellationToken).ConfigureAwait(false)) is CallEvents.Answered answered)
                {
                    yield return answered.Part;
                }
            }
            finally
            {
                // Who counts calls counts this one until it has ended there: it would be a way to pile up work for nothing.
                if (last is null or CallEvents.Answered)
                {
                    target.Tell(new CallCommands.Cancel(entityId, id), _replies);
                    while (await NextAsync(id, call, CancellationToken.None).ConfigureAwait(false) is CallEvents.Answered) { }
                }

                _pending.TryRemove(id, out _);
            }

            switch (last)
            {
                case CallEvents.Failed failed:
                    throw new RpcException((RpcStatus)failed.Status, failed.Message);
                case CallEvents.Ended:
                    yield break;
            }

            await Task.Delay(AfterDeclined, time, cancellationToken).ConfigureAwait(false);
        }
    }

    /// <summary>Calls the gateway for an answer of one part, or none.</summary>
    /// <inheritdoc cref="CallAsync" path="/exception"/>
    public async Task<object?> AskAsync(IActorRef gateway, IInternalMessage request, CancellationToken cancellationToken)
    {
        object? answer = null;
        await foreach (var part in CallAsync(gateway, "", request, cancellationToken).ConfigureAwait(false))
        {
            answer = part;
        }

        return answer;
    }

    private ValueTask<ICallEvent> NextAsync(long id, Pending call, CancellationToken cancellationToken) =>
        _isStopped ? new(CallEvents.Failed.Lost(id)) : call.Events.Reader.ReadAsync(cancellationToken);

    private void Stop()
    {
        _isStopped = true;
        foreach (var (id, call) in _pending)
        {
            call.Events.Writer.TryWrite(CallEvents.Failed.Lost(id));
        }
    }

    private sealed class Pending(IActorRef target, string entityId)
    {
        private volatile bool _isSent;

        public IActorRef Target => target;

        public string EntityId => entityId;

        public Channel<ICallEvent> Events { get; } = Channel.CreateUnbounded<ICallEvent>(new() { SingleReader = true, SingleWriter = true });

        /// <summary>No check may overtake the call.</summary>
        public bool IsSent
        {
            get => _isSent;
            set => _isSent = value;
        }

        /// <summary>Whether it waited at the last look, too; most calls have ended by the next one.</summary>
        public bool IsOld { get; set; }
    }

    /// <summary>Hands answers to their calls, and checks those that take long: a process that ends says nothing.</summary>
    private sealed class RepliesActor : HandlerActor, IWithTimers
    {
        private readonly OutboundCalls _calls;

        public RepliesActor(OutboundCalls calls)
        {
            _calls = calls;
            Receive<ICallEvent>(happened =>
            {
                calls._pending.GetValueOrDefault(happened.Call)?.Events.Writer.TryWrite(happened);
                if (happened is CallEvents.Answered { Part: ILargePart { IsLarge: true } })
                {
                    Sender.Tell(new CallEvents.Received());
                }
            });
            Receive<Look>(_ =>
            {
                foreach (var (id, call) in calls._pending)
                {
                    if (call.IsOld)
                    {
                        call.Target.Tell(new CallCommands.Check(call.EntityId, id), Self);
                    }

                    call.IsOld = call.IsSent;
                }
            });
        }

        public ITimerScheduler Timers { get; set; } = null!;

        protected override void PreStart() => Timers.StartPeriodicTimer(nameof(Look), new Look(), CheckInterval);

        protected override void PostStop() => _calls.Stop();

        private sealed record Look;
    }
}
