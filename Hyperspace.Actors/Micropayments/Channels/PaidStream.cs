using System.Runtime.CompilerServices;
using Google.Protobuf;
using Hyperspace.Actors.Micropayments.Metering;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Inference;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <summary>The payment of one stream from a channel's balance, by a peer or in an MPP session. This type is thread-safe.</summary>
/// <param name="streams">The running streams.</param>
/// <param name="payer">The payer.</param>
/// <param name="requestId">The stream's request ID.</param>
/// <param name="channelId">The channel. A free stream never uses it.</param>
/// <param name="product">The name under which the ledger lists the earnings.</param>
/// <param name="limit">The initial <see cref="Limit"/>.</param>
internal sealed class PaidStream(PaidStreams streams, PayerId payer, string requestId, ChannelId channelId, string product, Amount limit)
    : Payment(payer, requestId, limit),
        IDisposable
{
    // Signing a receipt for every voucher would reduce throughput by a third.
    private static readonly TimeSpan ReceiptInterval = TimeSpan.FromSeconds(1);
    private static readonly Refusal Ended = new(ErrorCodes.Conflict, "The payment for this stream has ended. Start a new stream.");

    private Task<Refusal?> _lastCharge = Task.FromResult<Refusal?>(null);
    private TaskCompletionSource? _changed;
    private ulong _owedMicro;
    private ulong _chargingMicro;
    private ulong _backedMicro;
    private long? _lastReceiptAt;
    private bool _hasEnded;

    public ChannelId ChannelId => channelId;

    /// <summary>Whether the stream is charged after delivery, so that the balance must be reserved for it.</summary>
    public bool IsInArrears { get; init; }

    /// <inheritdoc cref="MeteringCommands.Meter.MaxRefundMicro"/>
    public ulong MaxRefundMicro { get; set; }

    /// <summary>Signs a peer's receipt for an amount. Null in an MPP session.</summary>
    public Func<Amount, ByteString>? SignReceipt { get; init; }

    public bool IsSession => SignReceipt is null;

    /// <summary>The part of the channel's balance that the stream may spend. A peer raises it with each voucher.</summary>
    public Amount Limit { get; private set; } = limit;

    /// <summary>The channel's totals, as last reported.</summary>
    public (ulong AcceptedMicro, ulong SpentMicro) Channel { get; private set; }

    /// <summary>The deposit of a session's channel, as last reported.</summary>
    public Amount Deposit { get; private set; }

    /// <summary>Whether a charge failed but may have been persisted. Only the channel then knows the cost.</summary>
    public bool IsCostUnknown { get; private set; }

    public override Amount Authorized
    {
        get
        {
            lock (streams.Gate)
            {
                return ToAmount(Math.Min(Limit.MicroUnits, Charged.MicroUnits + Channel.AcceptedMicro - Channel.SpentMicro));
            }
        }
    }

    /// <summary>Signs a receipt for the amount charged. The result is empty if nothing was charged.</summary>
    public ByteString CreateReceipt() => Charged.IsZero ? ByteString.Empty : SignReceipt!(Charged);

    /// <summary>Accepts a peer's first voucher, and checks that the request ID can be charged. Returns a refusal, or null if the stream can start.</summary>
    public async Task<Refusal?> AdmitAsync(OpenChannel? opening, Voucher voucher, Amount firstCharge)
    {
        await streams.OpenChannelAsync(opening, voucher, Payer).ConfigureAwait(false);
        var added = await AddVoucherAsync(voucher, Limit.MicroUnits, firstCharge.MicroUnits).ConfigureAwait(false);
        if (PaidStreams.ToRefusal(added) is { } refusal)
        {
            return refusal;
        }

        var status = await streams.AskChannelAsync<PayeeChannelView>(new PayeeChannelCommands.Get(channelId, RequestId)).ConfigureAwait(false);
        if (status.Value is { RequestPaid: true })
        {
            return new Refusal(ErrorCodes.AlreadyServed, "A stream with this request id was already served. Use a new request id.");
        }

        if (status.IsRefused)
        {
            return status.Refusal;
        }

        // A status query voids an unknown ID. Without this empty charge, such a stream would fail only after its first batch.
        if (IsInArrears)
        {
            return await MeterAsync(Charged).ConfigureAwait(false);
        }

        return null;
    }

    /// <summary>Accepts a peer's further voucher, and raises the limit.</summary>
    public async Task<VoucherPaymentReply> PayAsync(ToolStreamPayment payment)
    {
        var reply = await AddVoucherAsync(payment.Voucher, Math.Min(payment.LimitMicro, Amount.MaxMicroUnits), firstChargeMicro: 0).ConfigureAwait(false);
        if (reply.Value is not VoucherAccepted accepted)
        {
            var refusal = PaidStreams.ToRefusal(reply)!;
            return new VoucherPaymentReply { RefusedCode = refusal.Code, RefusedMessage = refusal.Message };
        }

        // Receipts are also issued mid-stream, so that a provider cannot withhold them after the stream goes wrong.
        var isDue = !Charged.IsZero && (_lastReceiptAt is not { } last || streams.Time.GetElapsedTime(last) >= ReceiptInterval);
        if (isDue)
        {
            _lastReceiptAt = streams.Time.GetTimestamp();
        }

        return new VoucherPaymentReply { Accepted = PaidStreams.ToWire(accepted, payment.Voucher, RequestId, isDue ? CreateReceipt() : ByteString.Empty) };
    }

    /// <summary>Records the channel's totals, and resumes the stream if it is paused.</summary>
    public void Update(PayeeChannelView channel)
    {
        Deposit = channel.Deposit;
        Update(channel.Accepted, channel.Spent);
    }

    private void Update(Amount accepted, Amount spent)
    {
        lock (streams.Gate)
        {
            // Replies can be reordered. Only a peer's refunds lower the amount spent.
            Channel = (Math.Max(Channel.AcceptedMicro, accepted.MicroUnits), Math.Max(IsSession ? Channel.SpentMicro : 0, spent.MicroUnits));
            _changed?.TrySetResult();
        }
    }

    public override async IAsyncEnumerable<ChatEvent> RaiseAsync(Amount needed, Amount wanted, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        using var timeout = needed > Authorized ? new TimedCancellation(ChannelLimits.VoucherTimeout, streams.Time, cancellationToken) : null;
        PaymentDue? sent = null;
        while (timeout is not null && WaitForChange(needed) is { } changed)
        {
            cancellationToken.ThrowIfCancellationRequested();
            if (_hasEnded || timeout.TimedOut)
            {
                var late = $"No voucher for the stream's total of {needed} was received within {ChannelLimits.VoucherTimeout.TotalSeconds} s.";
                yield return Meter.Fail(_hasEnded ? Ended : new Refusal(ErrorCodes.PaymentInsufficient, late));
                yield break;
            }

            // Another stream of a session can spend the voucher that was requested.
            var due = new PaymentDue(needed, ToAmount(Channel.SpentMicro) + wanted - Charged);
            if (sent is null || (IsSession && due != sent))
            {
                sent = due;
                yield return due;
            }

            await changed.WaitAsync(timeout.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    public override Refusal? Owe(Amount total)
    {
        lock (streams.Gate)
        {
            _owedMicro = total.MicroUnits;
            return _hasEnded ? Ended : null;
        }
    }

    public override ValueTask<Refusal?> ChargeAsync(Amount total)
    {
        lock (streams.Gate)
        {
            _chargingMicro = Math.Max(_chargingMicro, total.MicroUnits);
            if (_hasEnded)
            {
                return new(Ended);
            }

            _lastCharge = ChargeAfterAsync(_lastCharge, total);
            return new(_lastCharge);
        }
    }

    public override async ValueTask<Refusal?> SettleAsync(Amount total, PaidOutcome? result = null)
    {
        try
        {
            return await EndAsync(total).ConfigureAwait(false);
        }
        finally
        {
            // The channel is released before the last event, which the payer may answer with its next request.
            Dispose();
        }
    }

    /// <summary>Charges a total, by default the amount owed, and stops further charges. Returns the refusal of that charge, or null.</summary>
    public Task<Refusal?> EndAsync(Amount? total = null)
    {
        lock (streams.Gate)
        {
            if (!_hasEnded)
            {
                _lastCharge = ChargeAfterAsync(_lastCharge, total ?? ToAmount(_owedMicro));
            }

            _hasEnded = true;
            _changed?.TrySetResult();
            return _lastCharge;
        }
    }

    public void Dispose() => streams.Remove(this);

    /// <summary>Converts micro-units to the stream's currency.</summary>
    public Amount ToAmount(ulong micro) => new(micro, Limit.Currency);

    private Task? WaitForChange(Amount needed)
    {
        lock (streams.Gate)
        {
            if (needed <= Authorized)
            {
                return null;
            }

            _changed = new(TaskCreationOptions.RunContinuationsAsynchronously);
            return _changed.Task;
        }
    }

    private async Task<Refusal?> ChargeAfterAsync(Task previous, Amount total)
    {
        await previous.ConfigureAwait(false);
        if (total > Charged)
        {
            return await MeterAsync(total).ConfigureAwait(false);
        }

        return null;
    }

    private async Task<Refusal?> MeterAsync(Amount total)
    {
        var reply = await streams
            .AskChannelAsync<IVoucherReply>(
                new MeteringCommands.Meter(channelId, Payer, RequestId, Charged, total) { Tool = product, MaxRefundMicro = MaxRefundMicro }
            )
            .ConfigureAwait(false);
        var refusal = PaidStreams.ToRefusal(reply);
        lock (streams.Gate)
        {
            IsCostUnknown |= refusal?.Code is ErrorCodes.Timeout or ErrorCodes.JournalFailed;
            if (reply.Value is VoucherAccepted accepted)
            {
                Charged = total;
                Update(accepted.Accepted, accepted.Spent);
            }
            else if (reply.Value is VoucherRefused { Channel: { } channel })
            {
                Update(channel);
            }
        }

        return refusal;
    }

    private async Task<Reply<IVoucherReply>> AddVoucherAsync(Voucher voucher, ulong limitMicro, ulong firstChargeMicro)
    {
        var add = new PayeeChannelCommands.AddToBalance(channelId, Payer, voucher) { FirstChargeMicro = firstChargeMicro };
        var reply = await streams.AskChannelAsync<IVoucherReply>(add).ConfigureAwait(false);
        if (reply.Value is not VoucherAccepted accepted)
        {
            return reply;
        }

        lock (streams.Gate)
        {
            Update(accepted.Accepted, accepted.Spent);
            limitMicro = Math.Max(limitMicro, Limit.MicroUnits);
            if (IsInArrears && !IsBacked(limitMicro))
            {
                return new Refusal(
                    ErrorCodes.PaymentInsufficient,
                    "The voucher does not cover the limits of all running streams. Sign a voucher for a higher amount."
                );
            }

            Limit = ToAmount(limitMicro);
            _backedMicro = IsInArrears ? limitMicro : 0;
            return reply;
        }
    }

    // Without this check, one voucher could back any number of streams that are charged in arrears. Every stale value errs in the payer's favor.
    private bool IsBacked(ulong limitMicro)
    {
        var running = streams.GetStreams(Payer, channelId);
        var uncharged = running.Where(s => !s._hasEnded).Sum(s => Math.Max(0, (long)(s == this ? limitMicro : s._backedMicro) - (long)s._chargingMicro));
        return Channel.SpentMicro + (ulong)uncharged <= running.Append(this).Max(s => s.Channel.AcceptedMicro);
    }
}
