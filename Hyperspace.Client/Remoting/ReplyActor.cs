using Akka.Actor;
using Akka.Event;
using Hyperspace.Client.Api;
using IRequest = Hyperspace.Client.Api.IRequest;

namespace Hyperspace.Client.Remoting;

/// <summary>The sender of one call or task. It passes the offered actor's reply to the peer. Its termination signals a cancellation.</summary>
internal sealed class ReplyActor(IActorRef connection, IActorRef actor, ReplyActor.Job job) : UntypedActor, IWithTimers
{
    private static readonly TimeSpan RetryDelay = TimeSpan.FromSeconds(1);

    private readonly ILoggingAdapter _log = Context.GetLogger();
    private IRequest? _response;
    private bool _hasFailed;

    public ITimerScheduler Timers { get; set; } = null!;

    protected override void PreStart() => FailOnError(() => actor.Tell(job.CreateMessage(), Self));

    protected override void OnReceive(object message)
    {
        switch (message)
        {
            case PeerFailure { Code: "TOO_LARGE" or "INVALID_PARAMS" } rejected when _response is not null && !_hasFailed:
                Fail(new HyperspaceException($"The result could not be delivered. {rejected.Message}"));
                break;
            case PeerFailure { Code: "RATE_LIMITED" } when _response is not null:
                Timers.StartSingleTimer(nameof(Resend), new Resend(), RetryDelay);
                break;
            case Resend:
                Respond(_response!);
                break;
            case PeerFailure or PeerResponse<AnsweredCall> or PeerResponse<NotedTask> when _response is not null:
                // After any other failure, the peer has already ended the work.
                Context.Stop(Self);
                break;
            case not null when _response is not null:
                Unhandled(message);
                break;
            case RecursiveProgress progress:
                connection.Tell(progress, ActorRefs.Nobody);
                break;
            case Status.Failure failure:
                Fail(failure.Cause);
                break;
            case Exception error:
                Fail(error);
                break;
            default:
                FailOnError(() => Complete(message is Status.Success success ? success.Status : message));
                break;
        }
    }

    private void Complete(object? result)
    {
        var response = FunctionJson.ToResponse(job.Id, result);
        Respond(job.IsTask ? new RecursiveComplete(job.Id, response.Output!.Value, response.Blocks) : response);
    }

    private void Respond(IRequest response)
    {
        connection.Tell(new PeerRequest(job.Id, response), Self);
        _response = response;
    }

    private void Fail(Exception? error)
    {
        if (error is not HyperspaceException)
        {
            _log.Error(error, "The offered actor {0} failed in {1}.", actor.Path, job.Id);
        }

        _hasFailed = true;
        var failure = FunctionJson.ToFailure(job.Id, error);

        // A result that could not be delivered is no fault of the request.
        Respond(
            job.IsTask
                ? new RecursiveFail(job.Id, failure.Error!, failure.Rejected && _response is null, failure.Exception)
                : failure with
                {
                    Rejected = failure.Rejected && _response is null,
                }
        );
    }

    // The constructor of a message and the properties of a result are the application's code.
    private void FailOnError(Action convert)
    {
        try
        {
            convert();
        }
        catch (Exception e)
        {
            Fail(e);
        }
    }

    /// <summary>A call or a task, and the function that creates the offered actor's message.</summary>
    public sealed record Job(string Id, bool IsTask, Func<object> CreateMessage);

    private sealed record Resend : INoSerializationVerificationNeeded;
}
