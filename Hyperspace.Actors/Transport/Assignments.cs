using Akka.Actor;
using Akka.Event;
using Hyperspace.Contracts;

namespace Hyperspace.Actors.Transport;

/// <summary>
/// Runs an actor's asynchronous requests with bounded concurrency and a bounded queue. Further requests are rejected immediately, so neither memory nor the
/// actor's mailbox grows with the number of callers. Each request's timeout starts when it is submitted. Failures are returned as replies. Only the owning
/// actor may use this type; the requests themselves run outside the actor.
/// </summary>
/// <param name="self">The owning actor, which must pass every <see cref="Ended"/> message that it receives to <see cref="Finish"/>.</param>
/// <param name="log">The logger for unexpected exceptions.</param>
/// <param name="maxRunning">The maximum number of requests that run concurrently.</param>
/// <param name="maxWaiting">The maximum number of queued requests.</param>
internal sealed class Assignments(IActorRef self, ILoggingAdapter log, int maxRunning, int maxWaiting)
{
    private readonly Queue<Assignment> _waiting = [];
    private readonly HashSet<Assignment> _running = [];

    /// <summary>Starts, queues or rejects a request. The result is sent to <paramref name="replyTo"/>.</summary>
    public void Take(IActorRef replyTo, TimeSpan deadline, Func<CancellationToken, Task<object>> work)
    {
        var assignment = new Assignment(replyTo, work, new CancellationTokenSource(deadline));
        if (_running.Count < maxRunning)
        {
            Start(assignment);
        }
        else if (_waiting.Count < maxWaiting)
        {
            _waiting.Enqueue(assignment);
        }
        else
        {
            assignment.Stop.Dispose();
            replyTo.Tell(new Refusal(ErrorCodes.RateLimited, $"Too many requests: {maxRunning} are running and {maxWaiting} are queued. Retry when some have completed."));
        }
    }

    /// <summary>Sends the reply for a completed request and starts the next queued request.</summary>
    public void Finish(Ended ended)
    {
        if (ended.Defect is { } defect)
        {
            log.Error(defect, "Request failed with an unexpected exception");
        }

        _running.Remove(ended.Assignment);
        ended.Assignment.Stop.Dispose();
        ended.Assignment.ReplyTo.Tell(ended.Reply);
        if (_waiting.TryDequeue(out var next))
        {
            Start(next);
        }
    }

    /// <summary>Cancels all running and queued requests and sends each caller a refusal. Call this method when the actor stops.</summary>
    public void Abandon()
    {
        foreach (var assignment in _running.Concat(_waiting))
        {
            assignment.Stop.Cancel();
            assignment.ReplyTo.Tell(new Refusal(ErrorCodes.Internal, "This component of the peer stopped before the request completed. Retry the request."));
        }
    }

    private void Start(Assignment assignment)
    {
        _running.Add(assignment);
        RunAsync(assignment).PipeTo(self);
    }

    private static async Task<Ended> RunAsync(Assignment assignment)
    {
        try
        {
            return new Ended(assignment, await assignment.Work(assignment.Stop.Token).ConfigureAwait(false), null);
        }
        catch (Exception e)
        {
            return new Ended(
                assignment,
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
    /// <param name="Assignment">The completed request.</param>
    /// <param name="Reply">The reply to send to the caller.</param>
    /// <param name="Defect">The unexpected exception, or null if none occurred.</param>
    public sealed record Ended(Assignment Assignment, object Reply, Exception? Defect);

    /// <summary>A request and the actor that is waiting for its result.</summary>
    public sealed class Assignment(IActorRef replyTo, Func<CancellationToken, Task<object>> work, CancellationTokenSource stop)
    {
        public IActorRef ReplyTo { get; } = replyTo;

        public Func<CancellationToken, Task<object>> Work { get; } = work;

        public CancellationTokenSource Stop { get; } = stop;
    }
}
