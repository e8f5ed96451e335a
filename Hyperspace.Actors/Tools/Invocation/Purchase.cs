using System.Runtime.CompilerServices;
using Google.Protobuf;
using Hyperspace.Actors.Micropayments.Quotas;
using Hyperspace.Actors.Network.Reputation;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Reputation;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Rpc;

namespace Hyperspace.Actors.Tools.Invocation;

/// <summary>
/// Buys one call, stream or model response from another peer: signs the vouchers, reads the response, determines the cost and rates the seller. A free purchase
/// signs nothing. The caller opens the reservation first, and settles every purchase that it has paid. This type is not thread-safe.
/// </summary>
internal sealed class Purchase(InvocationServices services, PeerId seller, Currency currency, Reservation reservation, bool isStream)
{
    private const int MaxVouchersInFlight = 32;
    private const int MaxRefusalLength = 500;
    private static readonly TimeSpan ClaimRetryInterval = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan VoucherTimeout = TimeSpan.FromSeconds(20);
    private readonly Queue<(ulong TotalMicro, Task<Reply<ByteString>> Receipt)> _vouchers = new();
    private Refusal? _voucherFailure;
    private ByteString? _voucherReceipt;
    private bool _isConfirmed;
    private bool _isVoucherNew;
    private bool _isPostponed;
    private bool _mayRefer = true;

    public ChannelKey Channel { get; } = new(seller.ToString(), currency);

    /// <summary>A callback that returns a refusal, or null if a stream's vouchers may be raised to a total.</summary>
    public Func<Amount, Task<Refusal?>>? Approve { get; init; }

    /// <summary>Whether a call may go to another process of the seller's cluster. A granted slot is held by the leader.</summary>
    public bool FollowsReferrals { get; init; }

    /// <inheritdoc cref="ReputationCommands.CallCompleted.IsTask"/>
    public bool IsTask { get; init; }

    /// <summary>The longest time before this call at which it may have been paid. It is zero unless the call repeats an earlier one.</summary>
    public TimeSpan MaxAge { get; init; }

    /// <summary>The voucher and the channel opening to send with the request, or null if the purchase is free.</summary>
    public VoucherSigned? First { get; private set; }

    /// <summary>The total of all vouchers, including those in flight.</summary>
    public Amount Authorized { get; private set; } = Amount.Zero(currency);

    /// <summary>The seller's signed receipt from the response. The reputation actor verifies it.</summary>
    public ByteString? Receipt { get; set; }

    /// <summary>The error to report if the last response had no final frame.</summary>
    public Refusal Failure { get; private set; } = new(ErrorCodes.PeerUnreachable, "The seller ended the response without a valid result.");

    /// <summary>Whether the connection failed during the last request.</summary>
    public bool IsInterrupted { get; private set; }

    /// <summary>Whether the transport has found the seller unresponsive, so that another request would only wait again.</summary>
    public bool IsSellerLost => IsInterrupted && services.Peer.Switch.IsUnresponsive(seller);

    /// <summary>Whether the seller is still connected, but could not decide the last request, as while its database is unavailable.</summary>
    public bool IsPostponed => _isPostponed && (services.Peer.Switch.ConnectedPeers.Contains(seller) || services.Peer.Switch.LimitedPeers.Contains(seller));

    /// <summary>Whether a limit such as the relay cap stopped any request so far, so that a repeat would be stopped too.</summary>
    public bool IsCapped { get; private set; }

    /// <summary>Signs the first voucher. Returns a refusal if there is no voucher to send, in which case nothing must be settled.</summary>
    public async Task<Refusal?> PayAsync(Amount amount, PaymentTerms terms, IdentityBinding binding, string memo)
    {
        // A second payment follows a rejected opening, so the channel must be opened separately.
        var pay = new PayerChannelCommands.Pay(Channel, reservation.Id, amount, terms, binding, reservation.SessionId, memo, isStream)
        {
            TokenId = reservation.TokenId,
        };
        var signed = await services.AskChannelAsync<VoucherSigned>(pay with { CanCarryOpening = First is null }).ConfigureAwait(false);
        if (signed.Refusal?.Code == ErrorCodes.PaymentPending)
        {
            // A voucher may have been signed, but it was never sent.
            await AskAsync(new PayerChannelCommands.ReportOutcome(Channel, reservation.Id, PaymentOutcome.Refused)).ConfigureAwait(false);
        }

        First = signed.Value;
        _isVoucherNew = !signed.IsRefused;
        Authorized = amount;
        return signed.IsRefused ? signed.Refusal with { IsUnsent = true } : null;
    }

    /// <summary>Takes over the voucher of an earlier call with the reservation's ID. Returns null, or the reason why the channel does not provide it.</summary>
    /// <param name="fetchesResult">False if the voucher only serves to cancel the call.</param>
    public async Task<Refusal?> RecallAsync(bool fetchesResult)
    {
        var get = new PayerChannelCommands.GetVoucher(Channel, reservation.Id, fetchesResult);
        var signed = await services.AskChannelAsync<VoucherSigned>(get).ConfigureAwait(false);
        First = signed.Value;
        Authorized = First?.Price ?? Authorized;
        return signed.Refusal;
    }

    /// <summary>Sends a request and yields the response's frames. An error or a cancellation ends the sequence and sets <see cref="Failure"/>.</summary>
    public async IAsyncEnumerable<T> CallAsync<T>(
        string method,
        IMessage request,
        TimeSpan deadline,
        TimeSpan? idle,
        [EnumeratorCancellation] CancellationToken ct
    )
        where T : IMessage, new()
    {
        var isCanceled = ct.IsCancellationRequested;
        var hasFrames = false;
        var frames = SendAsync(method, request, deadline, idle ?? deadline, ct).GetAsyncEnumerator(ct);
        await using var disposal = frames.ConfigureAwait(false);
        IsInterrupted = false;
        _isPostponed = false;
        while (true)
        {
            var frame = new T();
            try
            {
                if (!await frames.MoveNextAsync().ConfigureAwait(false))
                {
                    yield break;
                }

                frame.MergeFrom(frames.Current.Span);
            }
            catch (Exception e) when (e is RpcException or InvalidProtocolBufferException or OperationCanceledException)
            {
                Failure = ToRefusal(e) with { IsUnsent = isCanceled || (IsUnread(e) && !hasFrames) };
                IsInterrupted = e is RpcException { Status: RpcStatus.Unavailable } or RpcException { IsBusy: true };
                _isPostponed = e is RpcException { Status: RpcStatus.Unavailable, IsFromPeer: true };
                IsCapped |= Failure.Code == ErrorCodes.RateLimited && e is not RpcException { IsBusy: true };
                yield break;
            }

            hasFrames = true;
            _isPostponed = frame is ToolInvocationFrame { Refused.Code: ErrorCodes.JournalFailed };
            FollowReferral(request, frame);
            yield return frame;
        }
    }

    /// <summary>Records that the files of the last response did not arrive, so that its result counts as lost.</summary>
    public void LoseFiles(Refusal failure, bool isTransient)
    {
        Failure = failure;
        IsInterrupted = isTransient && failure.Code != ErrorCodes.Timeout;
        IsCapped |= !isTransient;
    }

    /// <summary>Raises a running stream's vouchers to a total, in the background. A failure is reported only by <see cref="WaitForVouchersAsync"/>.</summary>
    public async ValueTask RaiseAsync(Amount total)
    {
        if (First?.Opening is not null && !_isConfirmed)
        {
            // The stream runs, so the seller has accepted the opening. The channel's other payments must not wait for the end of the stream.
            _isConfirmed = true;
            services.TellChannel(new PayerChannelCommands.ConfirmOpening(Channel, reservation.Id));
        }

        while (_vouchers.TryPeek(out var oldest) && (oldest.Receipt.IsCompleted || _vouchers.Count == MaxVouchersInFlight))
        {
            await WaitForVouchersAsync(oldest.TotalMicro).ConfigureAwait(false);
        }

        if (total > Authorized && _voucherFailure is null)
        {
            _vouchers.Enqueue((total.MicroUnits, SendVoucherAsync(total - Authorized, total)));
            Authorized = total;
        }
    }

    /// <summary>Waits for the vouchers that cover a total, or for all if it is 0. Returns the first failure of any voucher, or null.</summary>
    public async ValueTask<Refusal?> WaitForVouchersAsync(ulong totalMicro = 0)
    {
        while (_vouchers.TryDequeue(out var voucher))
        {
            var reply = await voucher.Receipt.ConfigureAwait(false);
            _voucherFailure ??= reply.Refusal;
            if (reply.Value is { IsEmpty: false } receipt)
            {
                _voucherReceipt = receipt;
            }

            if (totalMicro > 0 && voucher.TotalMicro >= totalMicro)
            {
                break;
            }
        }

        return _voucherFailure;
    }

    /// <summary>Records whether the seller accepted the payment. If that is unknown, queries the seller. Returns null if the outcome stays unknown.</summary>
    public Task<PaymentStatus?> SettleAsync(PaymentOutcome outcome)
    {
        if (First is null)
        {
            return Task.FromResult<PaymentStatus?>(new(reservation.Id, PaymentOutcome.Refused, Amount.Zero(currency)));
        }

        if (outcome == PaymentOutcome.Unknown && IsSellerLost && reservation.SessionId is not null)
        {
            return Task.FromResult<PaymentStatus?>(null);
        }

        return AskAsync(new PayerChannelCommands.ReportOutcome(Channel, reservation.Id, outcome));
    }

    /// <summary>Records the cost of a stream, or queries the seller if the cost is null. Returns null if the cost stays unknown.</summary>
    /// <param name="costMicro">The cost from the seller's final frame, or null.</param>
    /// <param name="received">The cost of the output that arrived. Null if the client canceled, which must not use up the refund allowance.</param>
    public async Task<PaymentStatus?> SettleStreamAsync(ulong? costMicro, Amount? received)
    {
        if (First is not null && costMicro is null && !Failure.IsUnsent && received is { } due)
        {
            await services.AskChannelAsync<PayerChannelView>(new MeteringCommands.AbandonStream(Channel, reservation.Id, due)).ConfigureAwait(false);
        }

        await WaitForVouchersAsync().ConfigureAwait(false);
        if (First is not null && costMicro is { } micro)
        {
            return await AskAsync(new MeteringCommands.EndStream(Channel, reservation.Id, new(Math.Min(micro, Authorized.MicroUnits), currency)))
                .ConfigureAwait(false);
        }

        return await SettleAsync(Failure.IsUnsent ? PaymentOutcome.Refused : PaymentOutcome.Unknown).ConfigureAwait(false);
    }

    /// <summary>Applies the refund that came with a failed call. Returns the payment after the refund, or null if there is none.</summary>
    public async ValueTask<PaymentStatus?> ApplyRefundAsync(ToolOutcome? outcome)
    {
        if (First is null || outcome is not { Ok: false, Refund: { IsEmpty: false } refund })
        {
            return null;
        }

        return await AskAsync(new PayerChannelCommands.ApplyRefund(Channel, reservation.Id, refund.ToByteArray(), reservation.SessionId)).ConfigureAwait(false);
    }

    /// <summary>Gives up a call's result. The channel persists the claim, and requests the refund when the seller is reachable.</summary>
    public async Task ClaimRefundAsync()
    {
        var claim = new PayerChannelCommands.Abandon(Channel, reservation.Id, reservation.SessionId!.Value);
        if (!await TryStoreAsync().ConfigureAwait(false))
        {
            RetryAsync().LogFailure(services.Peer.Log, "store a refund claim");
        }

        async Task<bool> TryStoreAsync() =>
            (await services.AskChannelAsync<PayerChannelView>(claim).ConfigureAwait(false)).Refusal?.Code != ErrorCodes.JournalFailed;

        // After a shutdown, the request times out, which ends the loop.
        async Task RetryAsync()
        {
            do
            {
                await Task.Delay(ClaimRetryInterval, services.Peer.Time).ConfigureAwait(false);
            } while (!await TryStoreAsync().ConfigureAwait(false));
        }
    }

    /// <summary>Leaves an unknown cost to the session, and returns the error for the caller.</summary>
    public async Task<Refusal> HandOverAsync(string cause)
    {
        await reservation.HandOverAsync().ConfigureAwait(false);
        return new Refusal(ErrorCodes.PaymentPending, $"{cause} The cost is at most {Authorized}, and stays reserved until the seller can be reached.");
    }

    /// <summary>Raises the seller's reputation. The payment is null while its outcome is unknown.</summary>
    public void ReportSuccess(PaymentStatus? payment) => Report(ok: true, payment);

    /// <summary>Lowers the seller's reputation. The payment is null while its outcome is unknown.</summary>
    public void ReportFailure(PaymentStatus? payment) => Report(ok: false, payment);

    /// <summary>Reports that the seller rejected the arguments. The payment is null while its outcome is unknown.</summary>
    public void ReportRejection(PaymentStatus? payment) => Report(ok: false, payment, isRejected: true);

    private void Report(bool ok, PaymentStatus? payment, bool isRejected = false)
    {
        var received = Receipt is { IsEmpty: false } ? Receipt : _voucherReceipt;
        var receipt = received is { Length: <= Ratings.MaxBytes } ? received.ToByteArray() : null;

        // While the cost is unknown, a receipt proves a payment of at most the vouchers.
        var cost = payment?.Cost ?? (receipt is null ? default : Authorized);

        // A stream's receipt can include output that was lost and refunded.
        if (isStream && payment is { Refunded.IsZero: false })
        {
            cost += payment.Refunded;
        }

        var paid = !cost.IsZero ? new PaidCall(cost, reservation.StartedAt - MaxAge, receipt, isStream) : null;
        services.ReportToReputation(
            new ReputationCommands.CallCompleted(Channel.PayeePeerId, ok, paid, reservation.SessionId) { IsRejected = isRejected, IsTask = IsTask }
        );
    }

    /// <summary>Returns whether an error counts against the seller's reputation.</summary>
    public static bool IsSellersFault(Refusal? error) => error?.Code is ErrorCodes.Timeout or ErrorCodes.PeerUnreachable or ErrorCodes.ToolFailed;

    private static bool IsUnread(Exception e) =>
        e is RpcException { IsUnsent: true } or RpcException { IsBusy: true } or RpcException { Status: RpcStatus.PermissionDenied or RpcStatus.Unimplemented };

    private void FollowReferral(IMessage request, IMessage frame)
    {
        if (_mayRefer && frame is ToolInvocationFrame { Referral: { } referral } && request is ToolInvocation { Voucher: not null } call)
        {
            _mayRefer = false;
            services.Referrals.FollowAsync(seller, call.Tool, referral).LogFailure(services.Peer.Log, "follow a seller's referral");
        }
    }

    // Only a voucher's first request goes to a follower of the seller's cluster. The leader finds the process that runs a repeated call.
    private IAsyncEnumerable<ReadOnlyMemory<byte>> SendAsync(string method, IMessage request, TimeSpan deadline, TimeSpan idle, CancellationToken ct)
    {
        var isFirst = _isVoucherNew;
        _isVoucherNew = false;
        var mayUseFollower = isFirst && FollowsReferrals;
        if (mayUseFollower && request is ToolInvocation call && services.Referrals.Find(seller, call.Tool) is { } follower)
        {
            return SendToFollowerAsync(follower, call, deadline, idle, ct);
        }

        return services.Peer.Rpc.CallAsync(seller, method, request.ToByteArray(), deadline, idle, ct);
    }

    /// <summary>Sends a call to a follower, and then to the leader if the follower certainly did not examine the voucher.</summary>
    private async IAsyncEnumerable<ReadOnlyMemory<byte>> SendToFollowerAsync(
        PeerId follower,
        ToolInvocation call,
        TimeSpan deadline,
        TimeSpan idle,
        [EnumeratorCancellation] CancellationToken ct
    )
    {
        var payload = new ToolInvocation(call) { Seller = seller.ToString() }.ToByteArray();
        var frames = services.Peer.Rpc.CallAsync(follower, RpcMethods.ToolPurchase, payload, deadline, idle, ct).GetAsyncEnumerator(ct);
        await using var disposal = frames.ConfigureAwait(false);
        var hasFrame = false;
        try
        {
            hasFrame = await frames.MoveNextAsync().ConfigureAwait(false);
        }
        catch (RpcException e) when (IsUnread(e))
        {
            // Equivalent to a declined call.
        }
        finally
        {
            if (!hasFrame)
            {
                services.Referrals.Remove(seller, call.Tool);
            }
        }

        if (!hasFrame)
        {
            await foreach (var frame in SendAsync(RpcMethods.ToolInvoke, call, deadline, idle, ct).ConfigureAwait(false))
            {
                yield return frame;
            }
        }

        while (hasFrame)
        {
            // A follower must not extend its own referral.
            _mayRefer = false;
            yield return frames.Current;
            hasFrame = await frames.MoveNextAsync().ConfigureAwait(false);
        }
    }

    private static Refusal ToRefusal(Exception e) =>
        (e is OperationCanceledException ? RpcStatus.Cancelled : (e as RpcException)?.Status) switch
        {
            RpcStatus.DeadlineExceeded or RpcStatus.Cancelled => new(ErrorCodes.Timeout, "The seller did not respond in time."),
            RpcStatus.PermissionDenied => new(ErrorCodes.OperationDenied, $"The seller denied the request: {e.Message}") { IsFromProvider = true },
            RpcStatus.ResourceExhausted => new(ErrorCodes.RateLimited, e.Message),
            RpcStatus.Unimplemented => new(ErrorCodes.ToolNotFound, e.Message),
            RpcStatus.InvalidArgument => new(ErrorCodes.InvalidParams, e.Message),
            RpcStatus.Internal => new(ErrorCodes.ToolFailed, e.Message),
            null => new(ErrorCodes.PeerUnreachable, $"The seller sent a malformed response: {e.Message}"),
            _ => new(ErrorCodes.PeerUnreachable, $"The connection to the seller failed: {e.Message}"),
        };

    private async Task<PaymentStatus?> AskAsync(IPayerChannelMessage message)
    {
        var reply = await services.AskChannelAsync<PaymentStatus>(message).ConfigureAwait(false);
        return reply.Value is { Outcome: not PaymentOutcome.Unknown } known ? known : null;
    }

    private async Task<Reply<ByteString>> SendVoucherAsync(Amount increment, Amount total)
    {
        var raise = new MeteringCommands.Raise(Channel, reservation.Id, increment) { IsFromToken = reservation.TokenId is not null };
        if (Approve is not null)
        {
            var denied = await Approve(total).ConfigureAwait(false);
            if (denied is not null)
            {
                return denied;
            }
        }

        var signed = await services.AskChannelAsync<VoucherSigned>(raise).ConfigureAwait(false);
        if (signed.IsRefused)
        {
            return signed.Refusal;
        }

        try
        {
            var payment = new ToolStreamPayment
            {
                RequestId = reservation.Id,
                Voucher = signed.Value.Voucher,
                LimitMicro = signed.Value.Price.MicroUnits,
            };
            var response = await services
                .Peer.Rpc.CallUnaryAsync(seller, RpcMethods.ToolStreamPay, payment.ToByteArray(), VoucherTimeout)
                .ConfigureAwait(false);
            var reply = VoucherPaymentReply.Parser.ParseFrom(response.Span);

            // CONFLICT means that the stream ended while the voucher was in flight.
            if (reply is { Accepted: null, RefusedCode: not ErrorCodes.Conflict })
            {
                var reason = Truncation.ToLength(reply.RefusedMessage, MaxRefusalLength);
                return new Refusal(ErrorCodes.ChannelRefused, $"The seller rejected a voucher for this stream: {reason}");
            }

            return reply.Accepted?.ServiceReceipt ?? ByteString.Empty;
        }
        catch (Exception e) when (e is RpcException or InvalidProtocolBufferException)
        {
            return ToRefusal(e);
        }
    }
}
