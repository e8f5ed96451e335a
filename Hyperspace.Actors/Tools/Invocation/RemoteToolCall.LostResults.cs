using Hyperspace.Actors.Common;
using Hyperspace.Actors.Tools.Runners;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Tools;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Tools.Invocation;

/// <content>Obtains the result or the refund of a call whose response did not arrive.</content>
internal sealed partial class RemoteToolCall
{
    private static readonly TimeSpan CancelTimeout = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan InitialRefundPollInterval = TimeSpan.FromMilliseconds(5);

    protected override async Task<Reply<InvocationResult>> FetchEarlierResultAsync(IdempotencyLookupResult earlierCall, CancellationToken deadline)
    {
        ChannelKey? paymentChannel = earlierCall.ChannelKey is { } channel ? ChannelKey.Parse(channel) : null;
        Voucher? voucher = null;
        if (earlierCall is { ChannelKey: null, Result: not null })
        {
            // The call finished and was free, so no payment would stop the provider from running it again.
            return AlreadyServed(earlierCall);
        }

        if (paymentChannel is { } key)
        {
            if (
                await Services.AskChannelAsync<VoucherSigned>(new PayerChannelCommands.GetVoucher(key, RequestId)).ConfigureAwait(false)
                is not { Value: { } signed }
            )
            {
                return AlreadyServed(earlierCall);
            }

            voucher = signed.Voucher;
        }

        var attempt = await AttemptAsync(voucher, earlierCall.Amount, deadline, retry: true).ConfigureAwait(false);
        if (attempt.Outcome is { } outcome)
        {
            var refunded = paymentChannel is { } paid ? await ApplyRefundAsync(paid, outcome).ConfigureAwait(false) : null;
            if (refunded is { Refunded.IsZero: false })
            {
                await WaitForSessionRefundAsync(refunded.Cost, deadline).ConfigureAwait(false);
            }

            var result = CreateResult(ToolRunResult.FromOutcome(outcome), refunded?.Cost ?? earlierCall.Cost, attempt.Receipt);
            return await RestoreAsync(result with { Refunded = refunded?.Refunded ?? default }).ConfigureAwait(false);
        }

        if (attempt.Refused is { Code: ErrorCodes.RateLimited or ErrorCodes.PeerUnreachable })
        {
            return new Refusal(
                ErrorCodes.Timeout,
                $"{DescribeEarlierCall(earlierCall)}, but the provider is busy or shutting down and cannot return the result now. Retry with the same key. "
                    + $"You will not be charged again."
            );
        }

        return attempt.Failure is { } failure
            ? failure with
            {
                Message =
                    $"{DescribeEarlierCall(earlierCall)}, but its result could not be retrieved. Retry with the same key. "
                    + $"You will not be charged again. {failure.Message}",
            }
            : AlreadyServed(earlierCall);
    }

    /// <summary>
    /// Cancels a paid call whose outcome never arrived, unless the call has an idempotency key and can be retried. If the tool has finished, the provider
    /// returns the result. Otherwise, the provider stops the tool and refunds the price. If the cancellation also returns no outcome, the payment channel
    /// claims the refund when the provider is reachable again.
    /// </summary>
    private async Task<RemoteCallAttempt> CancelIfLostAsync(
        RemoteCallAttempt attempt,
        ChannelKey key,
        Voucher voucher,
        Amount price,
        CancellationToken stopping
    )
    {
        if (attempt.Outcome is not null || Command.IdempotencyKey is not null || stopping.IsCancellationRequested)
        {
            return attempt;
        }

        if (attempt is { Refused: null, Failure: not { Code: ErrorCodes.TooLarge } })
        {
            IsCanceling = true;
            var request = CreateRequest(voucher, price, opening: null, cancel: true);
            var last = await RemoteCallAttempt
                .SendAsync(Services.Peer.Rpc, provider, request, price.Currency, CancelTimeout, static () => { }, stopping)
                .ConfigureAwait(false);
            if (last.Outcome is not null)
            {
                return last with { Receipt = attempt.Receipt ?? last.Receipt, SignedReceipt = attempt.SignedReceipt ?? last.SignedReceipt };
            }
        }

        await Services.AskChannelAsync<PayerChannelView>(new PayerChannelCommands.Abandon(key, RequestId, Command.SessionId)).ConfigureAwait(false);
        return attempt;
    }

    /// <summary>Waits until the session has recorded a refund, because the caller's next call may need that part of the budget.</summary>
    private async Task WaitForSessionRefundAsync(Amount cost, CancellationToken deadline)
    {
        Services.TellSession(new SessionCommands.CheckRefund(Command.SessionId, RequestId));
        var recall = new SessionCommands.LookUpIdempotencyKey(Command.SessionId, Command.IdempotencyKey!, Command.ToolId.Value, Fingerprint);
        for (var wait = InitialRefundPollInterval; wait < CancelTimeout && !deadline.IsCancellationRequested; wait *= 2)
        {
            if (await Services.RecallAsync(recall, RemainingTime).ConfigureAwait(false) is not { Value: { } recorded } || recorded.Cost <= cost)
            {
                return;
            }

            await Task.Delay(wait, Services.Peer.Time, deadline).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }
}
