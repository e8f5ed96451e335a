using Akka.Actor;
using Akka.Hosting;
using Google.Protobuf;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Engine;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Invocation;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Tools.Sales;

/// <content>Refunds failed calls and persists the outcome of each run.</content>
internal sealed partial class HttpToolSeller
{
    private const int MaxPersistAttempts = 60;
    private static readonly TimeSpan PersistRetryDelay = TimeSpan.FromSeconds(5);

    /// <summary>
    /// Marks a failed call as refunded, unless the payer has reached the refund limit. At the limit, the payer is charged for the call, and an explanation is
    /// appended to the call's error message.
    /// </summary>
    private async Task<ToolOutcome> RefundAsync(CallKey call, string fingerprint, ToolOutcome failed, ulong usedMicro)
    {
        var charged = failed.Clone();
        charged.Error +=
            $" The payment was not refunded: you have reached the limit of {ChannelLimits.RefundsPerWindow} refunds per day, and your payments for "
            + $"successful calls do not cover more.";
        var command = new ChargeCommands.Failed(
            new PayerKey(call.Caller),
            call.RequestId,
            failed.Error,
            200,
            SaleResponses.ComputeHash(SaleResponses.SerializeBody(charged))
        )
        {
            Outcome = ToolResultCache.ToPaidOutcome(call, fingerprint, charged),
            UsedMicro = usedMicro,
        };
        if (await AskChargesAsync(command).ConfigureAwait(false) is { Value: ChargeEnded { IsRefunded: false } })
        {
            return charged;
        }

        failed.Refund = ByteString.CopyFromUtf8(call.RequestId);
        return failed;
    }

    /// <summary>
    /// Persists the outcome of a paid call, and keeps retrying if the journal is temporarily unavailable. If the outcome were never persisted, the call would
    /// count as not served and its payment would be refunded.
    /// </summary>
    private async Task PersistOutcomeAsync(IChargeMessage command)
    {
        for (
            var attempts = 0;
            attempts < MaxPersistAttempts && await AskChargesAsync(command).ConfigureAwait(false) is { IsRefused: true, IsUnexpected: false };
            attempts++
        )
        {
            await Task.Delay(PersistRetryDelay, time).ConfigureAwait(false);
        }
    }

    private async Task<Reply<IChargeReply>> AskChargesAsync(IChargeMessage command)
    {
        try
        {
            return Reply<IChargeReply>.FromMessageOrRefuse(await registry.Get<ActorKeys.Charges>().Ask<object>(command, AcceptTimeout).ConfigureAwait(false));
        }
        catch (AskTimeoutException)
        {
            return new Refusal(ErrorCodes.Timeout, "The request to record the charge timed out.");
        }
    }
}
