using System.Collections.Concurrent;
using System.Collections.Immutable;
using System.Runtime.CompilerServices;
using System.Threading.Channels;
using Akka.Actor;
using Hyperspace.Actors.Runtime.Cluster.Transport;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Rpc;

namespace Hyperspace.Actors.Runtime.Cluster.Sharding;

/// <summary>
/// Makes calls from the leader to a follower, or from a follower to the leader. A call can be canceled, and fails if the target process stops. A response
/// consists of a few messages, called parts. This type is thread-safe.
/// </summary>
internal sealed class OutboundCalls
{
    /// <summary>The name, under <c>/user/cluster</c>, of the actor that receives a process's calls and responses.</summary>
    public const string WorkerName = "worker";

    private readonly ConcurrentDictionary<long, (IActorRef Target, ChannelWriter<ICallEvent> Events)> _pending = new();
    private ImmutableList<IActorRef> _followers = [];
    private long _lastCallId;
    private volatile bool _isStopped;

    /// <summary>The worker actor of this process.</summary>
    public IActorRef Self { get; private set; } = ActorRefs.Nobody;

    /// <summary>The worker actors of the cluster's followers. Only the leader tracks them.</summary>
    public ImmutableList<IActorRef> Followers => Volatile.Read(ref _followers);

    /// <summary>Starts this process's worker actor.</summary>
    public void Start(ActorSystem system, InboundCalls inbound) =>
        Self = system.StartChild(Component.Cluster, ActorProps.Create(() => new WorkerActor(this, inbound)), WorkerName);

    /// <summary>Adds the worker actor of a follower that has joined.</summary>
    public void AddFollower(IActorRef worker) => ImmutableInterlocked.Update(ref _followers, followers => followers.Add(worker));

    /// <summary>Stops sending new calls to a follower that is leaving.</summary>
    public void DrainFollower(Address process) =>
        ImmutableInterlocked.Update(ref _followers, followers => followers.RemoveAll(worker => worker.Path.Address == process));

    /// <summary>Removes a follower and fails the calls that it was serving.</summary>
    public void RemoveFollower(Address process)
    {
        DrainFollower(process);
        Fail(target => target.Path.Address == process);
    }

    /// <summary>Makes a call and yields the parts of the response. The response is empty if the target is a follower that is leaving or has left.</summary>
    /// <param name="target">One of <see cref="Followers"/>, or the leader actor.</param>
    /// <param name="request">The request. Its type must be registered with <see cref="InboundCalls.Handle"/> in the target process.</param>
    /// <param name="cancellationToken">Cancels the call in the target process too. The method throws only after the call has stopped there.</param>
    /// <exception cref="RpcException">The call failed in the target process, or that process stopped.</exception>
    public async IAsyncEnumerable<object> CallAsync(IActorRef target, IInternalMessage request, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        var id = Interlocked.Increment(ref _lastCallId);
        var events = Channel.CreateUnbounded<ICallEvent>(new() { SingleReader = true });
        ICallEvent? last = null;
        _pending[id] = (target, events.Writer);

        // Checked after the call is listed, so that a concurrent removal either prevents the call or fails it.
        if (target.Path.Name == WorkerName && !Followers.Contains(target))
        {
            _pending.TryRemove(id, out _);
            yield break;
        }

        try
        {
            target.Tell(new CallCommands.Begin(id, request, TraceContext.Current), Self);
            while ((last = await NextAsync(cancellationToken).ConfigureAwait(false)) is CallEvents.PartSent sent)
            {
                yield return sent.Part;
            }
        }
        finally
        {
            // Concurrency limits must count the call until it has stopped remotely. Otherwise a caller could pile up work by canceling calls.
            if (last is null or CallEvents.PartSent)
            {
                target.Tell(new CallCommands.Cancel(id), Self);
                while (await NextAsync(CancellationToken.None).ConfigureAwait(false) is CallEvents.PartSent) { }
            }

            _pending.TryRemove(id, out _);
        }

        if (last is CallEvents.Failed failed)
        {
            throw new RpcException((RpcStatus)failed.Status, failed.Message);
        }

        if (last is CallEvents.Completed { Part: { } part })
        {
            yield return part;
        }

        ValueTask<ICallEvent> NextAsync(CancellationToken stop) => _isStopped ? new(CallEvents.Failed.Lost(id)) : events.Reader.ReadAsync(stop);
    }

    /// <summary>Calls another process and returns its single response message, or null if there is none.</summary>
    /// <inheritdoc cref="CallAsync" path="/exception"/>
    public async Task<TResponse?> AskAsync<TResponse>(IActorRef target, IInternalMessage request, CancellationToken cancellationToken)
        where TResponse : class
    {
        object? response = null;
        await foreach (var part in CallAsync(target, request, cancellationToken).ConfigureAwait(false))
        {
            response = part;
        }

        return (TResponse?)response;
    }

    private void Fail(Func<IActorRef, bool> isLost)
    {
        foreach (var (id, call) in _pending.Where(call => isLost(call.Value.Target)))
        {
            call.Events.TryWrite(CallEvents.Failed.Lost(id));
        }
    }

    private sealed class WorkerActor : HandlerActor
    {
        private readonly OutboundCalls _outbound;

        public WorkerActor(OutboundCalls outbound, InboundCalls inbound)
        {
            _outbound = outbound;
            Receive<ICallCommand>(command => inbound.Receive(command, Sender));
            Receive<ICallEvent>(evt =>
            {
                outbound._pending.GetValueOrDefault(evt.CallId).Events?.TryWrite(evt);
                if (evt is CallEvents.PartSent { Part: IResponsePart { IsLarge: true } })
                {
                    Sender.Tell(new CallEvents.PartReceived());
                }
            });
        }

        protected override void PostStop()
        {
            _outbound._isStopped = true;
            _outbound.Fail(_ => true);
        }
    }
}
