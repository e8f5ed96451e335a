using System.Collections.Concurrent;
using System.Runtime.CompilerServices;
using Akka.Actor;
using Akka.Event;
using Hyperspace.Actors.Cluster.Transport;
using Hyperspace.Actors.Common;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Rpc;

namespace Hyperspace.Actors.Cluster.Sharding;

/// <summary>
/// Serves the <see cref="OutboundCalls"/> of other processes. A call belongs to the process, not to an entity: the entity only forwards the call so that it
/// runs in the entity's process. This type is thread-safe.
/// </summary>
internal sealed class InboundCalls(TimeProvider time)
{
    private static readonly TimeSpan LastMoment = TimeSpan.FromSeconds(1);
    private readonly ConcurrentDictionary<Type, Func<IInternalMessage, CancellationToken, IAsyncEnumerable<object>>> _handlers = new();
    private readonly ConcurrentDictionary<(IActorRef Caller, long Call), CancellationTokenSource> _running = new();
    private readonly CallsUnderway _underway = new();

    /// <summary>The logger for unexpected handler exceptions. Handlers should throw only <see cref="RpcException"/>.</summary>
    public ILoggingAdapter Log { get; set; } = NoLogger.Instance;

    /// <summary>Registers the handler for a request type. <paramref name="handler"/> yields the parts of the response.</summary>
    public void Handle<TRequest>(Func<TRequest, CancellationToken, IAsyncEnumerable<object>> handler)
        where TRequest : IInternalMessage => _handlers[typeof(TRequest)] = (request, stop) => handler((TRequest)request, stop);

    /// <summary>Registers the handler for a request type whose response has a single part. The handler returns null to send no part.</summary>
    public void HandleOnce<TRequest>(Func<TRequest, CancellationToken, Task<object?>> handler)
        where TRequest : IInternalMessage
    {
        Handle<TRequest>(AnswerAsync);

        async IAsyncEnumerable<object> AnswerAsync(TRequest request, [EnumeratorCancellation] CancellationToken stop)
        {
            if (await handler(request, stop).ConfigureAwait(false) is { } answer)
            {
                yield return answer;
            }
        }
    }

    /// <summary>Executes a call command without waiting for the call to complete.</summary>
    public void Receive(ICallCommand command, IActorRef caller)
    {
        switch (command)
        {
            case CallCommands.Begin begin when _underway.TryBegin() is { } counted:
                var stop = _running[(caller, begin.Call)] = new CancellationTokenSource();
                _ = Task.Run(() => ServeAsync(begin, caller, counted, stop.Token));
                break;
            case CallCommands.Begin begin:
                caller.Tell(new CallEvents.Declined(begin.Call), ActorRefs.NoSender);
                break;
            case CallCommands.Cancel cancel when _running.TryGetValue((caller, cancel.Call), out var unwanted):
                _ = unwanted.CancelAsync();
                break;
            case CallCommands.Check check when !_running.ContainsKey((caller, check.Call)):
                caller.Tell(CallEvents.Failed.Lost(check.Call), ActorRefs.NoSender);
                break;
        }
    }

    /// <summary>Cancels all calls from a process that has left the cluster.</summary>
    public void CancelOf(Address process)
    {
        foreach (var (_, stop) in _running.Where(call => call.Key.Caller.Path.Address == process))
        {
            _ = stop.CancelAsync();
        }
    }

    /// <summary>
    /// Declines new calls and cancels the running calls. If <paramref name="isWaitedFor"/> is true, running calls first get a short time to complete.
    /// </summary>
    public async Task StopAsync(bool isWaitedFor)
    {
        await _underway.StopAsync(isWaitedFor ? LastMoment : TimeSpan.Zero, time).ConfigureAwait(false);
        await Task.WhenAll(_running.Values.Select(stop => stop.CancelAsync())).ConfigureAwait(false);
    }

    private async Task ServeAsync(CallCommands.Begin begin, IActorRef caller, IDisposable counted, CancellationToken stop)
    {
        using var activity = TraceContext.Continue(begin.Traceparent, "cluster call");
        ICallEvent last = new CallEvents.Ended(begin.Call);
        try
        {
            await foreach (var part in _handlers[begin.Request.GetType()](begin.Request, stop).ConfigureAwait(false))
            {
                stop.ThrowIfCancellationRequested();
                if (part is ILargePart { IsLarge: true })
                {
                    // A caller that does not acknowledge within this timeout is about to be removed from the cluster.
                    await ((Task)caller.Ask(new CallEvents.Answered(begin.Call, part), ClusterLimits.Silence)).ConfigureAwait(
                        ConfigureAwaitOptions.SuppressThrowing
                    );
                }
                else
                {
                    caller.Tell(new CallEvents.Answered(begin.Call, part), ActorRefs.NoSender);
                }
            }
        }
        catch (RpcException e)
        {
            last = new CallEvents.Failed(begin.Call, (int)e.Status, e.Message);
        }
        catch (OperationCanceledException) when (stop.IsCancellationRequested)
        {
            last = CallEvents.Failed.Lost(begin.Call);
        }
        catch (Exception e)
        {
            Log.Error(e, "Unexpected exception while serving a {0} call from another process", begin.Request.GetType().Name);
            last = new CallEvents.Failed(begin.Call, (int)RpcStatus.Internal, "The call failed because of an internal error in the peer.");
        }

        // Send the final event before removing the call, so that a concurrent check cannot report it as lost first.
        caller.Tell(last, ActorRefs.NoSender);
        _running.TryRemove((caller, begin.Call), out _);
        counted.Dispose();
    }
}
