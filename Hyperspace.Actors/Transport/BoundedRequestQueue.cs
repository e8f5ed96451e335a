using Akka.Actor;
using Akka.Event;
using Hyperspace.Actors.Common;
using Hyperspace.Contracts;

namespace Hyperspace.Actors.Transport;

/// <summary>
/// Runs an actor's asynchronous requests with bounded concurrency and a bounded queue. When the queue is full, new requests are rejected immediately. Memory
/// use and the actor's mailbox therefore stay bounded, however many callers there are. Each request's timeout starts when it is submitted. Failures are
/// returned as replies. Only the owning actor may use this type, although the requests themselves run outside the actor.
/// </summary>
/// <param name="self">The owning actor, which must pass every <see cref="RequestCompleted"/> message that it receives to <see cref="Complete"/>.</param>
/// <param name="log">The logger for unexpected exceptions.</param>
/// <param name="time">The clock for timeouts.</param>
/// <param name="maxRunning">The maximum number of requests that run concurrently.</param>
/// <param name="maxWaiting">The maximum number of queued requests.</param>
internal sealed class BoundedRequestQueue(IActorRef self, ILoggingAdapter log, TimeProvider time, int maxRunning, int maxWaiting)
{
    private readonly Queue<QueuedRequest> _waiting = [];
    private readonly HashSet<QueuedRequest> _running = [];

    /// <summary>Starts, queues or rejects a request. The result is sent to <paramref name="replyTo"/>.</summary>
    public void Submit<T>(IActorRef replyTo, TimeSpan timeout, Func<CancellationToken, Task<Reply<T>>> work)
        where T : class
    {
        var request = new QueuedRequest(replyTo, queued => RunAsync(queued, work), new CancellationTokenSource(timeout, time));
        if (_running.Count < maxRunning)
        {
            Start(request);
        }
        else if (_waiting.Count < maxWaiting)
        {
            _waiting.Enqueue(request);
        }
        else
        {
            request.Cancellation.Dispose();
            replyTo.Tell(
                new Refusal(ErrorCodes.RateLimited, $"Too many requests: {maxRunning} are running and {maxWaiting} are queued. Retry when some have completed.")
            );
        }
    }

    /// <summary>Sends the reply for a completed request and starts the next queued request.</summary>
    public void Complete(RequestCompleted completed)
    {
        if (completed.UnexpectedException is { } exception)
        {
            log.Error(exception, "Request failed with an unexpected exception");
        }

        _running.Remove(completed.QueuedRequest);
        completed.QueuedRequest.Cancellation.Dispose();
        completed.QueuedRequest.ReplyTo.Tell(completed.Reply);
        if (_waiting.TryDequeue(out var next))
        {
            Start(next);
        }
    }

    /// <summary>Cancels all running and queued requests and sends each caller a refusal. Call this method when the actor stops.</summary>
    public void CancelAll()
    {
        foreach (var request in _running.Concat(_waiting))
        {
            request.Cancellation.Cancel();
            request.ReplyTo.Tell(
                new Refusal(ErrorCodes.Internal, "The peer component that was handling the request stopped before the request completed. Retry the request.")
            );
        }
    }

    private void Start(QueuedRequest request)
    {
        _running.Add(request);
        request.RunAsync().PipeTo(self);
    }

    private static async Task<RequestCompleted> RunAsync<T>(QueuedRequest request, Func<CancellationToken, Task<Reply<T>>> work)
        where T : class
    {
        try
        {
            return new RequestCompleted(request, (await work(request.Cancellation.Token).ConfigureAwait(false)).ToMessage(), null);
        }
        catch (Exception e)
        {
            return new RequestCompleted(
                request,
                e switch
                {
                    OperationCanceledException => new Refusal(ErrorCodes.Timeout, "The request to other peers timed out. Retry the request."),
                    IOException => new Refusal(ErrorCodes.PeerUnreachable, e.Message),
                    ArgumentException => new Refusal(ErrorCodes.InvalidParams, e.Message),
                    _ => new Refusal(ErrorCodes.Internal, e.Message),
                },
                e is OperationCanceledException or IOException or ArgumentException ? null : e
            );
        }
    }

    /// <summary>Signals that a request has completed.</summary>
    /// <param name="QueuedRequest">The completed request.</param>
    /// <param name="Reply">The reply to send to the caller.</param>
    /// <param name="UnexpectedException">The unexpected exception, or null if none occurred.</param>
    public sealed record RequestCompleted(QueuedRequest QueuedRequest, object Reply, Exception? UnexpectedException);

    /// <summary>A request and the actor that is waiting for its result.</summary>
    public sealed class QueuedRequest(IActorRef replyTo, Func<QueuedRequest, Task<RequestCompleted>> run, CancellationTokenSource cancellation)
    {
        public IActorRef ReplyTo { get; } = replyTo;

        public CancellationTokenSource Cancellation { get; } = cancellation;

        public Task<RequestCompleted> RunAsync() => run(this);
    }
}
