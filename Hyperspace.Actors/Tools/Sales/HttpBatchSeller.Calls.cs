using System.Collections.Concurrent;
using Google.Protobuf;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Engine;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Micropayments.X402;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Invocation;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Tools.Sales;

/// <content>Runs and charges calls. Every method requires the channel's lock.</content>
internal sealed partial class HttpBatchSeller
{
    // Both maps hold only admitted channels, so the channel limit bounds them.
    private readonly ConcurrentDictionary<ChannelId, ulong> _unchargedMicro = new();
    private readonly ConcurrentDictionary<ChannelId, bool> _unchargeable = new();

    private async Task<SaleResponse> SellAsync(BatchSale sale, SaleRequest request)
    {
        // Signatures are deterministic, so a retry looks the same as a new call from a client that lost its state. Only a key identifies a retry.
        var payment = sale.Payment;
        var requestId = request.IdempotencyKeys is [var key] ? ToolResultCache.ComputeFingerprint(payment.ChannelId.Value, key) : CreateId();
        var call = new BatchCall(
            new CallKey(payment.PayerId.Value, requestId),
            request.Parameters,
            ToolResultCache.ComputeFingerprint(sale.Tool.Definition.Name, request.Parameters),
            IsRepeatable: request.IdempotencyKeys.Count > 0
        );
        var known = await GetOwnChannelAsync(sale, new PayeeChannelCommands.Get(payment.ChannelId, requestId)).ConfigureAwait(false);
        if (known.Value is { RequestPaid: true } paid)
        {
            return await RepeatAsync(sale, call, paid).ConfigureAwait(false);
        }

        if (await CheckToolAsync(sale).ConfigureAwait(false) is { } unready)
        {
            return SaleResponses.Refused(unready);
        }

        // After a failed charge, the chain must be readable again before the tool does more unpaid work.
        var mustRead =
            known.Value is not { Open: true }
            || payment.Deposit is not null
            || payment.Voucher.CumulativeMicro > known.Value.Deposit.MicroUnits
            || _unchargeable.ContainsKey(payment.ChannelId);
        var current = mustRead ? await AdmitChannelAsync(sale, known).ConfigureAwait(false) : known;
        if (current.Value is not { } channel)
        {
            return RefuseChannel(sale, current.Refusal!);
        }

        _unchargeable.TryRemove(payment.ChannelId, out _);
        if (!channel.Open)
        {
            return sale.Reject(new("channel_busy", "A refund or withdrawal of this channel is pending. Nothing was charged. Try again when it is complete."));
        }

        var cumulative = payment.Voucher.CumulativeMicro;
        if (cumulative != channel.Spent.MicroUnits + payment.PriceMicro || cumulative > channel.Deposit.MicroUnits + (payment.Deposit?.AmountMicro ?? 0))
        {
            return await CorrectAsync(sale, channel).ConfigureAwait(false);
        }

        return payment.Deposit is { } deposit
            ? await DepositAndRunAsync(sale, call, channel, deposit).ConfigureAwait(false)
            : await RunAsync(sale, call, channel, deposit: null).ConfigureAwait(false);
    }

    private async Task<Refusal?> CheckToolAsync(BatchSale sale) =>
        responseBudget.IsFullFor(sale.Payment.PayerId.Value)
            ? new Refusal(ErrorCodes.RateLimited, "Too many large responses are still being sent. Nothing was charged. Finish reading them, then try again.")
        : await calls.PrepareAsync(sale.Tool, sale.Payment.PayerId.Value, CancellationToken.None).ConfigureAwait(false) is { } unready
            ? unready with
            {
                Code = ErrorCodes.PeerUnreachable,
            }
        : runs.IsFull(isStranger: true)
            ? new Refusal(ErrorCodes.PeerUnreachable, "This peer has reached its limit of concurrent paid calls. Nothing was charged. Try again later.")
        : null;

    /// <summary>Responds to a request whose idempotency key was already charged. A deposit in the request is not executed.</summary>
    private async Task<SaleResponse> RepeatAsync(BatchSale sale, BatchCall call, PayeeChannelView channel)
    {
        var (outcome, isConflict) = await results.FindPaidAsync(call.Key, call.Fingerprint).ConfigureAwait(false);
        if (isConflict)
        {
            return SaleResponses.Refused(
                new Refusal(ErrorCodes.Conflict, "This Idempotency-Key was already used for a different request. Nothing was charged. Use a new key.")
            );
        }

        if (outcome is not null)
        {
            // The receipt advances the client's state, which is correct only if the client missed the channel's latest response.
            var isLatest = sale.Payment.Voucher.CumulativeMicro == channel.Spent.MicroUnits && sale.Payment.PriceMicro == channel.RequestCost.MicroUnits;
            return Served(outcome, isLatest ? [sale.CreateReceipt(channel, channel.RequestCost.MicroUnits, transfer: null)] : []);
        }

        // A crash can persist the charge without the result. The call then runs again for the same payment.
        var repeated = await AskChannelAsync<IVoucherReply>(CreateAccept(sale, call)).ConfigureAwait(false);
        return repeated.Value is VoucherAccepted { WasDelivered: false }
            ? await RunAsync(sale, call, channel, deposit: null).ConfigureAwait(false)
            : SaleResponses.Refused(
                repeated.Refusal
                    ?? new Refusal(
                        ErrorCodes.AlreadyServed,
                        "This request was already paid for, but its result is no longer stored. You were not charged again."
                    )
            );
    }

    private async Task<SaleResponse> RunAsync(BatchSale sale, BatchCall call, PayeeChannelView channel, BatchTransfer? deposit)
    {
        // Each run has its own key, so that the retry of a failed call does not get the cached failure.
        var (run, payer, price) = (new CallKey(call.Key.Caller, CreateId()), sale.Payment.PayerId, sale.Offer.Price);
        var outcome = (
            await runs.JoinAsync(run, call.Fingerprint, limit => calls.RunAsync(sale.Tool, call.Parameters, run, null, limit), _ => { }, CancellationToken.None)
                .ConfigureAwait(false)
        )!;
        // A buyer with an idempotency key can fetch the result from another process.
        if (IsDisconnected && !call.IsRepeatable)
        {
            calls.ReportServed(sale.Tool, call.Parameters, payer, Amount.Zero(price.Currency), outcome);
            return SaleResponses.Refused(InboundToolCalls.ShuttingDown);
        }

        if (!outcome.Ok && calls.RefundsFailedCalls)
        {
            if (await WaiveAsync(sale, channel).ConfigureAwait(false) is not { } overLimit)
            {
                return NotCharged(sale, calls.ReportServed(sale.Tool, call.Parameters, payer, Amount.Zero(price.Currency), outcome), channel, deposit);
            }

            outcome = new ToolOutcome(outcome) { Error = $"{outcome.Error} The call was charged. {overLimit.Message}" };
        }

        var reply = await AskChannelAsync<IVoucherReply>(CreateAccept(sale, call)).ConfigureAwait(false);

        // Also sent after a timeout, because the voucher may have been accepted. The channel ignores the outcome of an unpaid request.
        var delivered = new PayeeChannelCommands.Delivered(channel.ChannelId, call.Key.RequestId)
        {
            Outcome = call.IsRepeatable ? ToolResultCache.ToPaidOutcome(call.Key, call.Fingerprint, outcome) : null,
        };

        // The channel must have the outcome before the lock is released, because a retry can reach another process.
        await AskChannelAsync<PayeeChannelView>(delivered).ConfigureAwait(false);
        if (reply.Value is not VoucherAccepted accepted)
        {
            _unchargeable[channel.ChannelId] = true;
            calls.ReportServed(sale.Tool, call.Parameters, payer, Amount.Zero(price.Currency), outcome);
            return SaleResponses.Refused(
                reply.Refusal
                    ?? new Refusal(
                        ErrorCodes.PeerUnreachable,
                        $"The result was withheld because the voucher was not accepted. {((VoucherRefused)reply.Value!).Message}"
                    )
            );
        }

        if (call.IsRepeatable)
        {
            results.Add(call.Key, call.Fingerprint, outcome, isPaid: true);
        }

        calls.ReportServed(sale.Tool, call.Parameters, payer, price, outcome);
        RecordSale(payer.Value, price.MicroUnits);
        return Served(outcome, [sale.CreateReceipt(channel with { Spent = accepted.Spent }, price.MicroUnits, deposit)]);
    }

    /// <summary>Applies the refund limit to a failed call. Returns null if the call is free, or the reason why it must be charged.</summary>
    private async Task<Refusal?> WaiveAsync(BatchSale sale, PayeeChannelView channel)
    {
        var total = _unchargedMicro.GetValueOrDefault(channel.ChannelId) + sale.Payment.PriceMicro;
        if (
            total > channel.Spent.MicroUnits
            && await AskAsync<ChannelListed>(registry.Get<ActorKeys.Channels>(), new ChannelListCommands.AdmitRefund(sale.Payment.PayerId.Value))
                .ConfigureAwait(false)
                is { Refusal: { Code: ErrorCodes.RateLimited } overLimit }
        )
        {
            return overLimit;
        }

        _unchargedMicro[channel.ChannelId] = total;
        return null;
    }

    private static SaleResponse Served(ToolOutcome outcome, IEnumerable<(string, string)> headers) =>
        new(200, [("Cache-Control", "private"), .. headers], "application/json", SaleResponses.SerializeBody(outcome));

    // A client records its deposit only if the settlement reports success. Otherwise it would deposit again.
    private static SaleResponse NotCharged(BatchSale sale, ToolOutcome failed, PayeeChannelView channel, BatchTransfer? deposit) =>
        new(
            ErrorText.HasCode(failed.Error, ErrorCodes.Timeout) ? 504 : 502,
            [
                ("Cache-Control", "no-store"),
                deposit is null ? sale.CreateFailure(X402Settled.ToolFailed, "The tool failed. Nothing was charged.") : sale.CreateReceipt(channel, 0, deposit),
            ],
            "application/json",
            SaleResponses.SerializeBody(new ToolOutcome(failed) { Refund = ByteString.CopyFromUtf8(X402Settled.ToolFailed) })
        );

    private static PayeeChannelCommands.Accept CreateAccept(BatchSale sale, BatchCall call) =>
        new(sale.Payment.ChannelId, sale.Payment.PayerId, call.Key.RequestId, sale.Payment.Voucher, sale.Offer.Price) { Tool = sale.Tool.Definition.Name };

    private static string CreateId() => Guid.NewGuid().ToString("N");

    /// <summary>A call's payer and request ID, its parameters, the hash of its tool and parameters, and whether it has an idempotency key.</summary>
    private sealed record BatchCall(CallKey Key, string Parameters, string Fingerprint, bool IsRepeatable);
}
