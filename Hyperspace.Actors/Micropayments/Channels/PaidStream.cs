using Google.Protobuf;
using Hyperspace.Actors.Common;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <summary>
/// The payee's side of one running stream: its vouchers, its allowance and its charges. A tool's stream is charged before delivery. A model's stream is charged
/// in arrears, because its usage is known only afterward. This type is thread-safe.
/// </summary>
internal sealed class PaidStream(
    PaidStreams streams,
    PayerId payer,
    string requestId,
    ChannelId channelId,
    Amount limit,
    Func<Amount, ByteString> createReceipt
) : IDisposable
{
    /// <summary>The minimum time between two receipts in voucher replies. Signing a receipt for every token would reduce throughput by a third.</summary>
    public static readonly TimeSpan ReceiptInterval = TimeSpan.FromSeconds(1);

    private readonly Lock _gate = new();
    private readonly Currency _currency = limit.Currency;
    private ulong _spentMicro;
    private ulong _acceptedMicro;
    private long? _lastReceiptAt;

    // The arrears: the amount to charge if the stream ends now, the amount whose charge has begun, and the allowance that the balance is known to cover.
    private ulong _owedMicro;
    private ulong _chargingMicro;
    private ulong _backedMicro;
    private Task<Refusal?> _charged = Task.FromResult<Refusal?>(null);
    private bool _hasEnded;

    public string RequestId => requestId;

    public ChannelId ChannelId => channelId;

    public StreamAllowance Allowance { get; } = new(limit);

    /// <summary>The ledger's tool name for a stream that is charged in arrears, or null if the stream is charged before delivery.</summary>
    public string? ArrearsName { get; set; }

    /// <summary>The total of the persisted charges.</summary>
    public Amount Spent
    {
        get => new(Interlocked.Read(ref _spentMicro), _currency);
        set => Interlocked.Exchange(ref _spentMicro, value.MicroUnits);
    }

    /// <summary>Signs a receipt for <see cref="Spent"/>. The result is empty if nothing was paid.</summary>
    public ByteString CreateReceipt() => createReceipt(Spent);

    /// <summary>Accepts the first voucher and checks that the request ID is unused. Returns a refusal, or null if the stream can start.</summary>
    public async Task<Refusal?> AdmitAsync(OpenChannel? opening, Voucher voucher, Amount firstCharge)
    {
        if (ChannelRpc.ToFirstOpen(opening, voucher.ChannelId, payer) is { } open)
        {
            // If the opening is rejected, the voucher fails with CHANNEL_NOT_FOUND, and the payer learns the reason from channel.terms.
            await streams.AskChannelAsync<PayeeChannelView>(open).ConfigureAwait(false);
        }

        var reply = await AcceptAsync(voucher, Allowance.Limit.MicroUnits, firstCharge.MicroUnits).ConfigureAwait(false);
        return ToRefusal(reply)
            ?? await streams.AskChannelAsync<PayeeChannelView>(new PayeeChannelCommands.Get(channelId, requestId)).ConfigureAwait(false) switch
            {
                { Value.RequestPaid: true } => new Refusal(ErrorCodes.AlreadyServed, "A stream with this request id was already served. Use a new request id."),
                var other => other.Refusal,
            };
    }

    /// <summary>Accepts a further voucher, and raises the allowance.</summary>
    public async Task<VoucherPaymentReply> PayAsync(ToolStreamPayment payment)
    {
        var limitMicro = Math.Min(payment.LimitMicro, Amount.MaxMicroUnits);
        var reply = await AcceptAsync(payment.Voucher, limitMicro, firstChargeMicro: 0).ConfigureAwait(false);
        if (reply.Value is not VoucherAccepted accepted)
        {
            var (refusal, required) = (ToRefusal(reply)!, (reply.Value as VoucherRefused)?.Required?.MicroUnits ?? 0);
            return new VoucherPaymentReply
            {
                RefusedCode = refusal.Code,
                RefusedMessage = refusal.Message,
                RequiredMicro = required,
            };
        }

        Allowance.Raise(new Amount(limitMicro, _currency));
        return new VoucherPaymentReply
        {
            Accepted = new PaymentAccepted
            {
                ChannelId = payment.Voucher.ChannelId,
                RequestId = requestId,
                AcceptedMicro = accepted.Accepted.MicroUnits,
                SpentMicro = accepted.Spent.MicroUnits,

                // Receipts are also issued mid-stream, so that a provider cannot withhold them after the stream goes wrong.
                ServiceReceipt = IsReceiptDue() ? CreateReceipt() : ByteString.Empty,
            },
        };
    }

    /// <summary>Sets the amount that <see cref="EndAsync"/> charges. Returns false if the stream has ended or a charge has failed.</summary>
    public bool TryOwe(Amount total)
    {
        lock (_gate)
        {
            _owedMicro = total.MicroUnits;
            return !_hasEnded && _charged is not { IsCompleted: true, Result: not null };
        }
    }

    /// <summary>Raises the total charge to <paramref name="total"/> in the background, after any earlier charges complete.</summary>
    public void Charge(Amount total)
    {
        lock (_gate)
        {
            if (!_hasEnded && total.MicroUnits > _chargingMicro)
            {
                (_chargingMicro, _charged) = (total.MicroUnits, ChargeAsync(_charged, total));
            }
        }
    }

    /// <summary>Charges the amount owed, up to the allowance, and stops further charges. Returns null on success, or the refusal of a failed charge.</summary>
    public Task<Refusal?> EndAsync()
    {
        lock (_gate)
        {
            Charge(new Amount(Math.Min(_owedMicro, Allowance.Limit.MicroUnits), _currency));
            _hasEnded = true;
            return _charged;
        }
    }

    public void Dispose() => streams.Remove(payer, requestId);

    private static Refusal? ToRefusal(Reply<IVoucherReply> reply) => reply.Value is VoucherRefused refused ? new(refused.Code, refused.Message) : reply.Refusal;

    private async Task<Refusal?> ChargeAsync(Task<Refusal?> previous, Amount total)
    {
        if (await previous.ConfigureAwait(false) is { } failed)
        {
            return failed;
        }

        var meter = new MeteringCommands.Meter(channelId, payer, requestId, Spent, total) { Tool = ArrearsName };
        var refusal = ToRefusal(await streams.AskChannelAsync<IVoucherReply>(meter).ConfigureAwait(false));
        Spent = refusal is null ? total : Spent;
        return refusal;
    }

    private async Task<Reply<IVoucherReply>> AcceptAsync(Voucher voucher, ulong limitMicro, ulong firstChargeMicro)
    {
        var add = new PayeeChannelCommands.AddToBalance(channelId, payer, voucher) { FirstChargeMicro = firstChargeMicro };
        var reply = await streams.AskChannelAsync<IVoucherReply>(add).ConfigureAwait(false);
        return ArrearsName is null || reply.Value is not VoucherAccepted accepted || TryBack(accepted, limitMicro)
            ? reply
            : new Refusal(ErrorCodes.PaymentInsufficient, "The voucher does not cover the limits of all running streams. Sign a voucher for a higher amount.");
    }

    // Without this check, one voucher could back any number of streams that are charged in arrears. Every stale value errs in the payer's favor.
    private bool TryBack(VoucherAccepted channel, ulong limitMicro)
    {
        lock (streams.BackingGate)
        {
            var (before, running) = (_backedMicro, streams.GetStreams(payer, channelId).ToList());
            (_acceptedMicro, _backedMicro) = (Math.Max(_acceptedMicro, channel.Accepted.MicroUnits), Math.Max(before, limitMicro));
            var acceptedMicro = running.Aggregate(_acceptedMicro, (max, stream) => Math.Max(max, stream._acceptedMicro));
            var isBacked = running.Aggregate(channel.Spent.MicroUnits, (sum, stream) => sum + stream.GetUnchargedMicro()) <= acceptedMicro;
            _backedMicro = isBacked ? _backedMicro : before;
            return isBacked;
        }
    }

    private ulong GetUnchargedMicro()
    {
        lock (_gate)
        {
            return _hasEnded ? 0 : _backedMicro - Math.Min(_backedMicro, _chargingMicro);
        }
    }

    // The first receipt is due as soon as the stream has a cost.
    private bool IsReceiptDue()
    {
        lock (_gate)
        {
            var isDue = !Spent.IsZero && (_lastReceiptAt is not { } last || streams.Time.GetElapsedTime(last) >= ReceiptInterval);
            _lastReceiptAt = isDue ? streams.Time.GetTimestamp() : _lastReceiptAt;
            return isDue;
        }
    }
}
