using System.Runtime.CompilerServices;
using Akka.Actor;
using Google.Protobuf;
using Hyperspace.Actors.Micropayments.Quotas;
using Hyperspace.Actors.Runtime.Cluster.Sharding;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Actors.Runtime.Persistence.Journal;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Rpc;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <summary>Handles the <c>channel.*</c> RPC methods for payers. A channel is visible only to its own payer.</summary>
/// <param name="payeeChannels">The shard region of this peer's incoming channels.</param>
/// <param name="channels">The channel list, which tracks each payer's credit.</param>
/// <param name="terms">The payment terms that this peer accepts, in order of preference.</param>
/// <param name="escrows">The escrows in which this peer accepts funded channels.</param>
/// <param name="identity">The identity of this peer, the payee.</param>
/// <param name="streams">The running streams.</param>
/// <param name="refunds">Whether failed calls are refunded.</param>
/// <param name="acceptsNewChannels">Returns whether a payer is trusted, or can buy something from this peer.</param>
/// <param name="outcomes">The stored results of paid calls.</param>
/// <param name="isCapped">Returns whether a payer has only a limited relay circuit, which may not carry a result.</param>
/// <param name="time">The time provider.</param>
internal sealed partial class ChannelRpc(
    IActorRef payeeChannels,
    IActorRef channels,
    IReadOnlyList<PaymentTerms> terms,
    IEscrows escrows,
    PeerIdentity identity,
    PaidStreams streams,
    bool refunds,
    Func<PayerId, CancellationToken, Task<bool>> acceptsNewChannels,
    PaidOutcomes outcomes,
    Func<PayerId, bool> isCapped,
    TimeProvider time
)
{
    private const string NothingForSale =
        "This peer sells nothing to strangers, so it accepts no payment channel. Ask its owner for a circle ticket, or to run 'hyperspace trust'.";

    /// <summary>Registers the handlers for all <c>channel.*</c> methods.</summary>
    public void Register(IRpc rpc)
    {
        Serve(rpc, RpcMethods.ChannelTerms, ChannelTermsQuery.Parser, TermsAsync);
        Serve(rpc, RpcMethods.ChannelOpen, OpenChannel.Parser, OpenAsync);
        Serve(rpc, RpcMethods.ChannelStatus, ChannelQuery.Parser, async (query, caller, stop) => await StatusAsync(query, caller, stop).ConfigureAwait(false));
        Serve(rpc, RpcMethods.ChannelVoucher, VoucherPayment.Parser, PayAsync);
        Serve(rpc, RpcMethods.ChannelTopUp, TopUpChannel.Parser, TopUpAsync);
        Serve(rpc, RpcMethods.ChannelClose, CloseChannel.Parser, CloseAsync);
    }

    /// <summary>Converts the payee's view of a channel to the status message that is sent to the payer.</summary>
    public static ChannelStanding ToStanding(PayeeChannelView view) =>
        new()
        {
            ChannelId = ByteString.CopyFrom(ChannelIds.ToBytes(view.ChannelId)),
            Known = true,
            Open = view.Open,
            DepositMicro = view.Deposit.MicroUnits,
            AcceptedMicro = view.Accepted.MicroUnits,
            SpentMicro = view.Spent.MicroUnits,
            RequestPaid = view.RequestPaid,
            RequestMicro = view.RequestCost.MicroUnits,
            OnChain = view.OnChain,
            Closing = view.Phase == ChannelPhase.Closing || (view.Phase == ChannelPhase.Open && view.CloseRequestedAt > 0),
            Closed = view.Phase == ChannelPhase.Closed,
            SettledMicro = view.Settled.MicroUnits,
            RefundedMicro = view.Refunded.MicroUnits,
            CallRefundsMicro = view.CallRefunds.MicroUnits,
            RequestRefund = view.RequestRefund is { } record ? ByteString.CopyFrom(record) : ByteString.Empty,
            RequestRunning = view.RequestRunning,
        };

    /// <summary>
    /// Converts an open request that arrived with a voucher to a command. Returns null if the request is absent, malformed or for another channel.
    /// </summary>
    public static PayeeChannelCommands.Open? ToFirstOpen(OpenChannel? opening, ByteString channelId, PayerId caller) =>
        opening is { Terms: { } channel, Binding: { } binding, Funded: false }
        && ChannelIds.AreWellFormed(channel)
        && channelId.Span.SequenceEqual(ChannelIds.Compute(channel))
            ? new PayeeChannelCommands.Open(ChannelIds.ToId(channelId.Span), caller, channel, binding) { MustBeFirst = true }
            : null;

    /// <summary>Registers the handler of a unary RPC method.</summary>
    public static void Serve<TRequest>(
        IRpc rpc,
        string method,
        MessageParser<TRequest> parser,
        Func<TRequest, PayerId, CancellationToken, Task<IMessage>> handler
    )
        where TRequest : IMessage<TRequest>
    {
        rpc.Handle(method, Handle);

        async IAsyncEnumerable<ReadOnlyMemory<byte>> Handle(RpcCall call, [EnumeratorCancellation] CancellationToken cancellationToken)
        {
            var request = parser.ParsePayload(call.Payload.Span);
            var response = await handler(request, new PayerId(call.Caller.ToString()), cancellationToken).ConfigureAwait(false);
            yield return response.ToByteArray();
        }
    }

    private async Task<IMessage> OpenAsync(OpenChannel request, PayerId caller, CancellationToken cancellationToken)
    {
        if (request.Terms is null || request.Binding is null || !ChannelIds.AreWellFormed(request.Terms))
        {
            throw new RpcException(
                RpcStatus.InvalidArgument,
                "channel.open requires terms (20-byte addresses and a 32-byte salt) and the payer's identity binding."
            );
        }

        var id = ChannelIds.ToId(ChannelIds.Compute(request.Terms));
        var isServed = await ServesPayerAsync(caller, id, cancellationToken).ConfigureAwait(false);
        if (!isServed)
        {
            return new ChannelReply { RefusedCode = ErrorCodes.ChannelRefused, RefusedMessage = NothingForSale };
        }

        var open = new PayeeChannelCommands.Open(id, caller, request.Terms, request.Binding, request.Funded) { IsDepositPending = request.DepositPending };
        return await AskAsync<PayeeChannelView>(open, cancellationToken).ConfigureAwait(false) switch
        {
            { Value: { } view } => new ChannelReply { Standing = ToStanding(view) },
            { Refusal: { Code: ErrorCodes.ChannelRefused } refusal } => new ChannelReply { RefusedCode = refusal.Code, RefusedMessage = refusal.Message },
            var other => throw Unexpected(other),
        };
    }

    private async Task<ChannelStanding> StatusAsync(ChannelQuery query, PayerId caller, CancellationToken cancellationToken)
    {
        var result = await FindStatusAsync(query, caller, cancellationToken).ConfigureAwait(false);
        return result.Value ?? throw Unexpected(result);
    }

    /// <summary>Returns the channel's status as a <see cref="ChannelStanding"/>. If the query fails, returns the channel actor's refusal.</summary>
    private async Task<Reply<ChannelStanding>> FindStatusAsync(ChannelQuery query, PayerId caller, CancellationToken cancellationToken)
    {
        var id = ParseChannelId(query.ChannelId);
        await streams.EndAsync(caller, id, query.RequestId).ConfigureAwait(false);
        object message = query.RequestId.Length > 0 ? new PayeeChannelCommands.Resolve(id, caller, query.RequestId) : new PayeeChannelCommands.Get(id, null);
        var reply = await AskAsync<PayeeChannelView>(message, cancellationToken).ConfigureAwait(false);
        if (reply.Refusal is { Code: not ErrorCodes.ChannelNotFound } refusal)
        {
            return refusal;
        }

        if (reply.Value is not { } view || view.PayerPeerId != caller)
        {
            return new ChannelStanding { ChannelId = query.ChannelId };
        }

        if (refunds && (view.RequestLost || IsAbandoned(view, query)))
        {
            return await RefundLostCallAsync(view, query, cancellationToken).ConfigureAwait(false);
        }

        var proven = await GetProvenChannelAsync(view, cancellationToken).ConfigureAwait(false);
        return proven.Standing;
    }

    private static bool IsAbandoned(PayeeChannelView view, ChannelQuery query) =>
        (view.RequestMaxRefundMicro > 0 ? query.HasReceivedMicro : query.Abandoned)
        && view is { RequestPaid: true, RequestRunning: false, RequestRefund: null }
        && !GetRefund(view, query).IsZero;

    private static Amount GetRefund(PayeeChannelView view, ChannelQuery query) =>
        query.HasReceivedMicro
            ? new(Math.Min(PayeeChannelState.Subtract(view.RequestCost.MicroUnits, query.ReceivedMicro), view.RequestMaxRefundMicro), view.RequestCost.Currency)
            : view.RequestCost;

    /// <summary>
    /// Refunds a paid call that the payer abandoned, or that was interrupted when this peer's process stopped. The payer's status query triggers the
    /// refund. A payer sends that query only if it received no result, so the call is treated as failed. A broken stream is refunded in part.
    /// </summary>
    private async Task<Reply<ChannelStanding>> RefundLostCallAsync(PayeeChannelView view, ChannelQuery query, CancellationToken cancellationToken)
    {
        var now = new HybridTime((ulong)time.GetUtcNow().ToUnixTimeMilliseconds(), 0);
        var amount = GetRefund(view, query);
        var record = RefundRecords.Seal(identity, PeerId.Parse(view.PayerPeerId.Value), query.ChannelId, query.RequestId, amount, receipt: null, now);
        var isUnsent = query is { Abandoned: true, HasReceivedMicro: false } && streams.Unsent.TryWithhold(view.ChannelId, query.RequestId);
        var hasResult = false;
        if (!isUnsent)
        {
            hasResult = await CanSendResultAsync(view, query.RequestId).ConfigureAwait(false);
        }

        var command = new PayeeChannelCommands.Refund(view.ChannelId, view.PayerPeerId, query.RequestId, amount, record.Bytes.ToArray())
        {
            IsAbandoned = !view.RequestLost,
            IsCanceled = isUnsent,
            HasResult = hasResult,
        };
        var refund = await AskAsync<CallRefunded>(command, CancellationToken.None).ConfigureAwait(false);

        // The payer treats a status without the refund as final, but repeats a query that failed.
        if (refund.Refusal is { Code: ErrorCodes.JournalFailed or ErrorCodes.Timeout } unwritten)
        {
            return unwritten;
        }

        if (isUnsent && refund.IsRefused)
        {
            streams.Unsent.Release(view.ChannelId, query.RequestId);
        }
        else if (isUnsent)
        {
            streams.Unsent.OnRefunded(view.ChannelId, query.RequestId, view.PayerPeerId);
        }

        var after = await AskAsync<PayeeChannelView>(new PayeeChannelCommands.Get(view.ChannelId, query.RequestId), cancellationToken).ConfigureAwait(false);
        return after.IsRefused ? after.Refusal : ToStanding(after.Value);
    }

    // A result's files may have been deleted, so such a result is refunded like one that is gone.
    private async ValueTask<bool> CanSendResultAsync(PayeeChannelView view, string requestId)
    {
        if (!view.OnChain || isCapped(view.PayerPeerId))
        {
            return false;
        }

        var result = await outcomes.FindResultAsync(view, requestId).ConfigureAwait(false);
        return result is not null && !FileRef.MayContain(result.ContentIsStructured ? result.Content : result.Structured);
    }

    // Ignores the call's cancellation: the voucher may already be persisted, so its outcome must be reported.
    private async Task<IMessage> PayAsync(VoucherPayment payment, PayerId caller, CancellationToken cancellationToken)
    {
        if (payment.Voucher is null || payment.AmountMicro > Amount.MaxMicroUnits)
        {
            throw new RpcException(RpcStatus.InvalidArgument, "channel.voucher requires a voucher and a valid amount.");
        }

        var id = ParseChannelId(payment.Voucher.ChannelId);
        if (payment.RequestId.Length == 0)
        {
            return Reply(
                payment,
                await AskAsync<IVoucherReply>(new PayeeChannelCommands.AddToBalance(id, caller, payment.Voucher), CancellationToken.None).ConfigureAwait(false)
            );
        }

        if (payment.AmountMicro == 0)
        {
            throw new RpcException(RpcStatus.InvalidArgument, "The payment for a request must be greater than zero.");
        }

        var channel = await AskAsync<PayeeChannelView>(new PayeeChannelCommands.Get(id, null), cancellationToken).ConfigureAwait(false);
        var currency = channel.Value?.Deposit.Currency ?? Currency.Usdc;
        var accept = new PayeeChannelCommands.Accept(
            id,
            caller,
            payment.RequestId,
            payment.Voucher,
            new Amount(payment.AmountMicro, currency),
            payment.Memo.Length > 0 ? payment.Memo : null
        );
        return Reply(payment, await AskAsync<IVoucherReply>(accept, CancellationToken.None).ConfigureAwait(false));
    }

    private async Task<IMessage> TopUpAsync(TopUpChannel request, PayerId caller, CancellationToken cancellationToken)
    {
        var topUp = new PayeeChannelCommands.TopUp(ParseChannelId(request.ChannelId), caller, request.DepositMicro);
        return Reply(await AskAsync<IPayeeChannelReply>(topUp, cancellationToken).ConfigureAwait(false));
    }

    private async Task<IMessage> CloseAsync(CloseChannel request, PayerId caller, CancellationToken cancellationToken)
    {
        var final = request.Voucher ?? throw new RpcException(RpcStatus.InvalidArgument, "channel.close requires a final voucher for the amount spent.");
        var close = new PayeeChannelCommands.Close(ParseChannelId(final.ChannelId), caller, final)
        {
            CallRefundsMicro = request.HasCallRefundsMicro ? request.CallRefundsMicro : null,
        };
        await streams.EndAsync(caller, close.ChannelId, requestId: null).ConfigureAwait(false);

        // The final voucher is the payer's last statement.
        if (close.CallRefundsMicro is { } refundsMicro)
        {
            await RecoverAsync(new(close.ChannelId, caller, final, refundsMicro), cancellationToken).ConfigureAwait(false);
        }

        return Reply(await AskAsync<IPayeeChannelReply>(close, cancellationToken).ConfigureAwait(false));
    }

    private static VoucherPaymentReply Reply(VoucherPayment payment, Reply<IVoucherReply> result) =>
        result.Value switch
        {
            VoucherAccepted accepted => new VoucherPaymentReply
            {
                Accepted = new PaymentAccepted
                {
                    ChannelId = payment.Voucher.ChannelId,
                    RequestId = payment.RequestId,
                    AcceptedMicro = accepted.Accepted.MicroUnits,
                    SpentMicro = accepted.Spent.MicroUnits,
                },
            },
            VoucherRefused refused => new VoucherPaymentReply
            {
                RefusedCode = refused.Code,
                RefusedMessage = refused.Message,
                Standing = refused.Channel is { } standing ? ToStanding(standing) : null,
                RequiredMicro = refused.Required?.MicroUnits ?? 0,
            },
            _ => throw Unexpected(result),
        };

    private static ChannelReply Reply(Reply<IPayeeChannelReply> result) =>
        result.Value switch
        {
            PayeeChannelView view => new ChannelReply { Standing = ToStanding(view) },
            VoucherRefused refused => new ChannelReply
            {
                RefusedCode = refused.Code,
                RefusedMessage = refused.Message,
                Standing = refused.Channel is { } standing ? ToStanding(standing) : null,
            },
            _ when result.Refusal is { Code: ErrorCodes.ChannelRefused or ErrorCodes.ChannelNotFound or ErrorCodes.InvalidAmount } refusal => new ChannelReply
            {
                RefusedCode = refusal.Code,
                RefusedMessage = refusal.Message,
            },
            _ => throw Unexpected(result),
        };

    private Task<Reply<T>> AskAsync<T>(object message, CancellationToken cancellationToken)
        where T : class => AskAsync<T>(payeeChannels, message, cancellationToken);

    private static Task<Reply<T>> AskAsync<T>(IActorRef actor, object message, CancellationToken cancellationToken)
        where T : class => actor.AskEntityAsync<T>(message, ChannelLimits.AskTimeout, cancellationToken: cancellationToken);

    private static ChannelId ParseChannelId(ByteString channelId) =>
        channelId.Length == ChannelIds.Size
            ? ChannelIds.ToId(channelId.Span)
            : throw new RpcException(RpcStatus.InvalidArgument, "Invalid channel ID: expected 32 bytes.");

    private static Exception Unexpected<T>(Reply<T> result)
        where T : class =>
        result is { Refusal: { } refusal, IsUnexpected: false }
            ? new RpcException(
                refusal.Code switch
                {
                    ErrorCodes.RateLimited => RpcStatus.ResourceExhausted,
                    ErrorCodes.InvalidParams => RpcStatus.InvalidArgument,
                    ErrorCodes.PeerUnreachable or ErrorCodes.Timeout => RpcStatus.Unavailable,
                    _ => RpcStatus.Internal,
                },
                refusal.Message
            )
            : new InvalidOperationException($"Unexpected reply from the payee channel: {result.Refusal?.Message ?? result.Value!.GetType().Name}");
}
