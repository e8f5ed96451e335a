using System.Text.Json;
using System.Text.Json.Nodes;
using Akka.Actor;
using Hyperspace.Client.Api;

namespace Hyperspace.Client.Remoting;

/// <summary>A request that awaits its response. Only the <see cref="ConnectionActor"/> changes it.</summary>
internal abstract class PendingCall(IRequest request)
{
    public PreparedCall Request { get; } = new(request);

    /// <summary>Whether an earlier attempt was interrupted.</summary>
    public bool MayHaveRun { get; set; }

    /// <summary>The time spent waiting to be sent, since the call was made or last interrupted.</summary>
    public TimeSpan Waited { get; set; }

    /// <exception cref="JsonException">The result does not match the request's result type.</exception>
    public abstract void Complete(JsonNode? result);

    public abstract void Fail(string code, string message);
}

/// <summary>A call whose outcome is sent to an actor. Without a correlation ID, the reply has the form that <c>Ask</c> expects.</summary>
internal sealed class ActorCall(IRequest request, IActorRef replyTo, object? correlationId) : PendingCall(request)
{
    private readonly Type _resultType = request.ResultType;

    public static object CreateFailure(object? correlationId, string code, string message) =>
        correlationId is null ? new Status.Failure(new HyperspaceException(message, code)) : new PeerFailure(correlationId, code, message);

    public override void Complete(JsonNode? result)
    {
        var value = result.Deserialize(_resultType, ApiJson.Options) ?? throw new JsonException("The result is null.");
        var reply = correlationId is null ? value : Activator.CreateInstance(typeof(PeerResponse<>).MakeGenericType(_resultType), correlationId, value);
        replyTo.Tell(reply, ActorRefs.NoSender);
    }

    public override void Fail(string code, string message) => replyTo.Tell(CreateFailure(correlationId, code, message), ActorRefs.NoSender);
}
