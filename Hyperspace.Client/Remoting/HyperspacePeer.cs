using System.Runtime.CompilerServices;
using Akka.Actor;
using IRequest = Hyperspace.Client.Api.IRequest;

namespace Hyperspace.Client.Remoting;

/// <summary>
/// The actor that represents a peer in an application, and its key in the actor registry. It accepts a <see cref="PeerRequest"/>, or a bare request record.
/// The reply to a bare record is its result, or a <see cref="Status.Failure"/> with a <see cref="HyperspaceException"/>. Requests run concurrently.
/// </summary>
/// <param name="client">The client that sends the requests.</param>
public sealed class HyperspacePeer(HyperspaceClient client) : UntypedActor
{
    private const string InvalidParams = "INVALID_PARAMS";

    // A mailbox would lose the caller's trace and cancellation token, so the extension methods use the client directly.
    private static readonly ConditionalWeakTable<IActorRef, Binding> Bindings = [];

    internal static void Bind(IActorRef peer, Binding binding) => Bindings.Add(peer, binding);

    internal static Binding? FindBinding(IActorRef peer) => Bindings.TryGetValue(peer, out var binding) ? binding : null;

    /// <inheritdoc/>
    protected override void OnReceive(object message)
    {
        var correlated = message as PeerRequest;
        var id = correlated?.CorrelationId;
        if ((correlated?.Request ?? message) is IRequest request)
        {
            client
                .SendAsync<object>(request, null, CancellationToken.None)
                .PipeTo(Sender, success: result => CreateReply(id, request, result), failure: error => CreateFailure(id, error));
        }
        else
        {
            var text = $"{message.GetType().Name} is not a request. Send a record of Hyperspace.Client.Api, or a {nameof(PeerRequest)}.";
            Sender.Tell(CreateFailure(id, new HyperspaceException(text, InvalidParams)), ActorRefs.NoSender);
        }
    }

    private static object CreateReply(object? id, IRequest request, object result) =>
        id is null ? result : Activator.CreateInstance(typeof(PeerResponse<>).MakeGenericType(request.ResultType), id, result)!;

    private static object CreateFailure(object? id, Exception error)
    {
        var failure = error switch
        {
            HyperspaceException known => known,
            OperationCanceledException or ObjectDisposedException => new("The client has stopped.", HyperspaceException.ConnectionLost, error),
            _ => new($"The request cannot be written as JSON: {error.Message}", InvalidParams, error),
        };
        return id is null ? new Status.Failure(failure) : new PeerFailure(id, failure.Code ?? InvalidParams, failure.Message);
    }

    internal sealed record Binding(ActorSystem System, HyperspaceClient Client);
}
