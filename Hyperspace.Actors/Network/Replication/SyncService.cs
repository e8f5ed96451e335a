using System.Runtime.CompilerServices;
using Google.Protobuf;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Rpc;

namespace Hyperspace.Actors.Network.Replication;

/// <summary>Serves sync requests from neighbors, with a limit on concurrent requests.</summary>
/// <param name="parser">The request parser.</param>
/// <param name="isValid">A predicate that validates a request.</param>
/// <param name="handler">The function that produces the reply to a request of a caller.</param>
/// <param name="maxConcurrent">The maximum number of concurrent requests. Additional requests are rejected, and their senders retry later.</param>
internal sealed class SyncService<TRequest, TReply>(
    MessageParser<TRequest> parser,
    Predicate<TRequest> isValid,
    Func<TRequest, PeerId, CancellationToken, Task<TReply>> handler,
    int maxConcurrent
)
    where TRequest : IMessage<TRequest>
    where TReply : IMessage
{
    private int _activeRequests;

    /// <summary>Handles a call to the sync RPC method.</summary>
    public async IAsyncEnumerable<ReadOnlyMemory<byte>> Serve(RpcCall call, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        var request = Parse(call.Payload);
        TReply reply;
        try
        {
            if (Interlocked.Increment(ref _activeRequests) > maxConcurrent)
            {
                throw new RpcException(RpcStatus.ResourceExhausted, "Too many concurrent sync requests. Try again later.");
            }

            reply = await handler(request, call.Caller, cancellationToken).ConfigureAwait(false);
        }
        finally
        {
            Interlocked.Decrement(ref _activeRequests);
        }

        yield return reply.ToByteArray();
    }

    private TRequest Parse(ReadOnlyMemory<byte> payload)
    {
        var request = parser.ParsePayload(payload.Span);
        if (!isValid(request))
        {
            throw new RpcException(
                RpcStatus.InvalidArgument,
                $"Invalid {typeof(TRequest).Name}: the name of the record set is invalid, an id is malformed, or there are too many ids."
            );
        }

        return request;
    }
}
