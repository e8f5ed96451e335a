using System.Runtime.CompilerServices;
using Google.Protobuf;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Files;
using Hyperspace.Actors.Runtime.Persistence.Journal;
using Hyperspace.Actors.Tools.Files;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p.Rpc;

namespace Hyperspace.Actors.Tools.Sales;

/// <summary>Serves the buyers that cannot repeat a call, because they have lost its parameters or a relay carries no more data.</summary>
internal sealed class LostCallRpc(Seller seller, PaidOutcomes outcomes)
{
    /// <summary>Stops a call that runs in another process. Null outside a cluster.</summary>
    public Func<RpcCall, ToolInvocation, CancellationToken, Task>? ForwardStop { get; init; }

    /// <summary>Registers the handlers of <c>tool.stop</c> and <c>tool.result</c>.</summary>
    public void Register(IRpc rpc)
    {
        rpc.Handle(RpcMethods.ToolStop, StopAsync);
        rpc.Handle(RpcMethods.ToolResult, (call, _) => SendResultAsync(call));
    }

    private async IAsyncEnumerable<ReadOnlyMemory<byte>> StopAsync(RpcCall call, [EnumeratorCancellation] CancellationToken stop)
    {
        var request = ToolInvocation.Parser.ParsePayload(call.Payload.Span);
        if (seller.Running.TryGetValue(new(call.Caller.ToString(), request.RequestId), out var sale))
        {
            sale.Cancel(request.KeepIfCharged);
        }
        else if (ForwardStop is not null)
        {
            await ForwardStop(call, request, stop).ConfigureAwait(false);
        }

        yield return new ToolInvocationFrame().ToByteArray();
    }

    private async IAsyncEnumerable<ReadOnlyMemory<byte>> SendResultAsync(RpcCall call)
    {
        var query = ToolRpc.Parse(call.Payload, ChannelQuery.Parser, request => request.RequestId);
        var caller = call.Caller.ToString();
        var channel = ChannelIds.ToId(query.ChannelId.Span);
        var standing = await FindResultAsync(caller, channel, query.RequestId).ConfigureAwait(false);
        if (seller.CheckResponses(caller) is { } busy)
        {
            throw new RpcException(RpcStatus.ResourceExhausted, busy.Message);
        }

        var frame = standing.ToByteArray();
        call.ReserveFrame(frame.Length);
        if (!standing.RequestOutcome.IsEmpty && !seller.Channels.Unsent.TrySend(channel, query.RequestId))
        {
            throw new RpcException(RpcStatus.Unavailable, "The call is being refunded. Call channel.status.");
        }

        using var unsent = seller.Responses.Track(caller, frame.Length);
        yield return frame;
    }

    // The buyer may need several tries to fetch the files. A result whose files are gone is gone too.
    private bool TryKeepFiles(ToolOutcome outcome, string caller)
    {
        var files = FileCalls.FindAll(outcome).ToList();
        files.ForEach(file => seller.Files?.Keep(file, OutcomeLimits.Retention));
        return files.TrueForAll(file => seller.Files?.Holds(FileHolder.Peer(caller), file) == true);
    }

    private async Task<ChannelStanding> FindResultAsync(string caller, ChannelId channel, string requestId)
    {
        var reply = await seller.Channels.AskChannelAsync<PayeeChannelView>(new PayeeChannelCommands.Get(channel, requestId)).ConfigureAwait(false);
        if (reply.Refusal is { Code: not ErrorCodes.ChannelNotFound } failure)
        {
            throw new RpcException(RpcStatus.Unavailable, failure.Message);
        }

        if (reply.Value is not { RequestPaid: true } view || view.PayerPeerId.Value != caller)
        {
            return new();
        }

        ToolOutcome? outcome = null;
        if (view.RequestRefund is null)
        {
            outcome = await outcomes.FindResultAsync(view, requestId).ConfigureAwait(false);
        }

        var standing = ChannelRpc.ToStanding(view);
        standing.RequestOutcome = outcome is not null && TryKeepFiles(outcome, caller) ? outcome.ToByteString() : ByteString.Empty;
        standing.RequestClaimable = view.RequestClaimable && seller.Peer.Options.RefundsFailedCalls;
        return standing;
    }
}
