using System.Collections.Concurrent;
using System.Runtime.CompilerServices;
using Akka.Actor;
using Akka.Event;
using Hyperspace.Actors.Runtime.Cluster.Transport;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Rpc;

namespace Hyperspace.Actors.Runtime.Cluster.Sharding;

/// <summary>Runs the calls that the peer's other processes make through <see cref="OutboundCalls"/>. This type is thread-safe.</summary>
internal sealed class InboundCalls(TimeProvider time)
{
    private static readonly TimeSpan DrainTimeout = TimeSpan.FromSeconds(1);
    private readonly ConcurrentDictionary<Type, Func<IInternalMessage, CancellationToken, IAsyncEnumerable<object>>> _handlers = new();
    private readonly ConcurrentDictionary<(IActorRef Caller, long Call), CancellationTokenSource> _running = new();
    private readonly InFlightCalls _inFlight = new();

    /// <summary>The logger for unexpected handler exceptions. Handlers should throw only <see cref="RpcException"/>.</summary>
    public ILoggingAdapter Log { get; set; } = NoLogger.Instance;

    /// <summary>Registers the handler for a request type. <paramref name="handler"/> yields the parts of the response.</summary>
    public void Handle<TRequest>(Func<TRequest, CancellationToken, IAsyncEnumerable<object>> handler)
        where TRequest : IInternalMessage => _handlers[typeof(TRequest)] = (request, stop) => handler((TRequest)request, stop);

    /// <summary>Registers the handler for a request type whose response is a single message. The handler can return null to send an empty response.</summary>
    public void HandleUnary<TRequest, TResponse>(Func<TRequest, CancellationToken, Task<TResponse?>> handler)
        where TRequest : IInternalMessage
        where TResponse : class
    {
        Handle<TRequest>(RespondAsync);

        async IAsyncEnumerable<object> RespondAsync(TRequest request, [EnumeratorCancellation] CancellationToken stop)
        {
            if (await handler(request, stop).ConfigureAwait(false) is { } response)
            {
                yield return response;
            }
        }
    }

    /// <summary>Handles a command that starts or cancels a call. A process that is stopping declines new calls with an empty response.</summary>
    public void Receive(ICallCommand command, IActorRef caller)
    {
        switch (command)
        {
            case CallCommands.Begin begin when _inFlight.TryBegin() is { } inFlight:
                var stop = _running[(caller, begin.CallId)] = new CancellationTokenSource();
                Task.Run(() => ServeAsync(begin, caller, inFlight, stop.Token)).LogFailure(Log, "serve a call");
                break;
            case CallCommands.Begin begin:
                caller.Tell(new CallEvents.Completed(begin.CallId), ActorRefs.NoSender);
                break;
            case CallCommands.Cancel cancel when _running.TryGetValue((caller, cancel.CallId), out var cancellation):
                cancellation.CancelAsync().LogFailure(Log, "cancel a call");
                break;
            case CallCommands.Cancel unknown:
                caller.Tell(CallEvents.Failed.Lost(unknown.CallId), ActorRefs.NoSender);
                break;
        }
    }

    /// <summary>Counts a buyer's direct call, so that <see cref="StopAsync"/> drains it too. Returns null if this process is stopping.</summary>
    public IDisposable? TryBegin() => _inFlight.TryBegin();

    /// <summary>Cancels all calls from a process that has left the cluster.</summary>
    public void CancelCallsFrom(Address process)
    {
        foreach (var (_, stop) in _running.Where(call => call.Key.Caller.Path.Address == process))
        {
            stop.CancelAsync().LogFailure(Log, "cancel a call");
        }
    }

    /// <summary>
    /// Declines new calls and cancels the running calls. If <paramref name="shouldDrain"/> is true, running calls first get a short time to complete.
    /// </summary>
    public async Task StopAsync(bool shouldDrain)
    {
        await _inFlight.StopAsync(shouldDrain ? DrainTimeout : TimeSpan.Zero, time).ConfigureAwait(false);
        await Task.WhenAll(_running.Values.Select(stop => stop.CancelAsync())).ConfigureAwait(false);
    }

    private async Task ServeAsync(CallCommands.Begin begin, IActorRef caller, IDisposable inFlight, CancellationToken stop)
    {
        using var activity = TraceContext.Continue(begin.Traceparent, "cluster call");
        ICallEvent last = new CallEvents.Completed(begin.CallId);
        try
        {
            await foreach (var part in _handlers[begin.Request.GetType()](begin.Request, stop).ConfigureAwait(false))
            {
                stop.ThrowIfCancellationRequested();
                if (part is IResponsePart { IsLarge: true })
                {
                    // A caller that does not acknowledge within this timeout is about to be removed from the cluster.
                    await ((Task)caller.AskAsync<object>(new CallEvents.PartSent(begin.CallId, part), ClusterLimits.HeartbeatTimeout)).ConfigureAwait(
                        ConfigureAwaitOptions.SuppressThrowing
                    );
                }
                else if (part is IResponsePart { IsLast: true })
                {
                    last = new CallEvents.Completed(begin.CallId, part);
                }
                else
                {
                    caller.Tell(new CallEvents.PartSent(begin.CallId, part), ActorRefs.NoSender);
                }
            }
        }
        catch (RpcException e)
        {
            last = new CallEvents.Failed(begin.CallId, (int)e.Status, e.Message);
        }
        catch (OperationCanceledException) when (stop.IsCancellationRequested)
        {
            last = CallEvents.Failed.Lost(begin.CallId);
        }
        catch (Exception e)
        {
            Log.Error(e, "Unexpected exception while serving a {0} call from another process", begin.Request.GetType().Name);
            last = new CallEvents.Failed(begin.CallId, (int)RpcStatus.Internal, "The call failed because of an internal error in the peer.");
        }

        // Send the final event before removing the call, so that a concurrent cancellation cannot report it as lost first.
        caller.Tell(last, ActorRefs.NoSender);
        _running.TryRemove((caller, begin.CallId), out _);
        inFlight.Dispose();
    }
}
