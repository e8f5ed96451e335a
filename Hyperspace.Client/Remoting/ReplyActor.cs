using Akka.Actor;
using Hyperspace.Client.Api;
using Hyperspace.Client.Serving;

namespace Hyperspace.Client.Remoting;

/// <summary>The sender of one call or task. It receives the offered actor's progress and reply. Its termination signals a cancellation.</summary>
internal sealed class ReplyActor(TaskCompletionSource<HandlerOutput> reply, AssignedWork work) : UntypedActor
{
    protected override void OnReceive(object message)
    {
        switch (message)
        {
            case RecursiveProgress report:
                _ = work.Task?.ReportProgressAsync(report.Progress);
                break;
            case Status.Failure failure:
                reply.TrySetException(failure.Cause ?? new InvalidOperationException("The actor replied with a failure that has no cause."));
                break;
            case Exception error:
                reply.TrySetException(error);
                break;
            default:
                reply.TrySetResult(new(message is Status.Success success ? success.Status : message));
                break;
        }
    }
}
