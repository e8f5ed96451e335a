using System.Runtime.CompilerServices;
using Google.Protobuf;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Rpc;

namespace Hyperspace.Actors.Guard.Sharing;

/// <summary>Adds RPC requests and responses to the <see cref="SharedLog"/>.</summary>
internal sealed class RecordingRpc(IRpc inner, SharedLog log) : IRpc
{
    public void Handle(string method, RpcHandler handler) =>
        inner.Handle(
            method,
            method switch
            {
                RpcMethods.ToolInvoke => (call, ct) => RecordResultAsync(handler, call, ToolInvocationFrame.OutcomeFieldNumber, ct),
                RpcMethods.ToolStream => (call, ct) => RecordResultAsync(handler, call, ToolStreamFrame.TokensFieldNumber, ct),
                _ => (call, ct) =>
                {
                    log.Count(GetResponseRoute(call));
                    return handler(call, ct);
                },
            }
        );

    public IAsyncEnumerable<ReadOnlyMemory<byte>> CallAsync(
        PeerId peer,
        string method,
        ReadOnlyMemory<byte> payload,
        TimeSpan deadline,
        CancellationToken cancellationToken = default
    ) => CallAsync(peer, method, payload, deadline, deadline, cancellationToken);

    public IAsyncEnumerable<ReadOnlyMemory<byte>> CallAsync(
        PeerId peer,
        string method,
        ReadOnlyMemory<byte> payload,
        TimeSpan deadline,
        TimeSpan idleTimeout,
        CancellationToken cancellationToken
    )
    {
        var route = new Route(Medium.Request, method, Recipient.ForPeer(peer.ToString()));
        if (MessageSummaries.HasContent(method))
        {
            log.Record(route, payload);
        }
        else
        {
            log.Count(route);
        }

        return inner.CallAsync(peer, method, payload, deadline, idleTimeout, cancellationToken);
    }

    private static Route GetResponseRoute(RpcCall call) => new(Medium.Response, call.Method, Recipient.ForPeer(call.Caller.ToString()));

    // A frame has a single field, so its first byte identifies a result without parsing.
    private async IAsyncEnumerable<ReadOnlyMemory<byte>> RecordResultAsync(
        RpcHandler handler,
        RpcCall call,
        int resultField,
        [EnumeratorCancellation] CancellationToken cancellationToken
    )
    {
        var isRecorded = false;
        await foreach (var frame in handler(call, cancellationToken).WithCancellation(cancellationToken).ConfigureAwait(false))
        {
            if (!isRecorded && !frame.IsEmpty && WireFormat.GetTagFieldNumber(frame.Span[0]) == resultField)
            {
                isRecorded = true;
                log.Record(GetResponseRoute(call), frame, call.Payload);
            }

            yield return frame;
        }
    }
}
