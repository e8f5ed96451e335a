using Akka.Actor;
using Akka.Hosting;
using Hyperspace.Actors.Cluster.Sharding;
using Hyperspace.Contracts;
using Hyperspace.Host.Api.JsonRpc.Contract;

namespace Hyperspace.Host.Api.JsonRpc;

/// <summary>
/// Sends requests to the peer's actors on behalf of the local API. If an actor replies with a <see cref="Refusal"/>, the API call fails with the matching
/// JSON-RPC error.
/// </summary>
internal sealed class PeerActors(IReadOnlyActorRegistry registry)
{
    private static readonly TimeSpan DefaultTimeout = TimeSpan.FromSeconds(20);

    /// <summary>Sends a message to the actor that is registered under a key, and returns its typed reply.</summary>
    public async Task<TReply> AskAsync<TKey, TReply>(object message, TimeSpan? timeout = null, CancellationToken cancellationToken = default)
    {
        var actor = await registry.GetAsync<TKey>(cancellationToken);
        object reply;
        try
        {
            reply = (await actor.AskEntityAsync<object>(message, timeout ?? DefaultTimeout, cancellationToken: cancellationToken)).ToMessage();
        }
        catch (AskTimeoutException)
        {
            throw JsonRpcException.FromRefusal(
                new Refusal(ErrorCodes.Timeout, "A component of the peer did not respond to the request in time. Try again, or check the peer's log.")
            );
        }

        return reply switch
        {
            TReply expected => expected,
            Refusal refusal => throw JsonRpcException.FromRefusal(refusal),
            _ => throw new InvalidOperationException(
                $"{typeof(TKey).Name} replied to {message.GetType().Name} with {reply.GetType().Name} instead of {typeof(TReply).Name}."
            ),
        };
    }

    /// <summary>Returns the actor that is registered under a key.</summary>
    public Task<IActorRef> GetAsync<TKey>(CancellationToken cancellationToken) => registry.GetAsync<TKey>(cancellationToken);
}
