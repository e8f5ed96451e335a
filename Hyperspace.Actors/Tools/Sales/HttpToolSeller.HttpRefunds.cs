using Google.Protobuf;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Invocation;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Tools.Sales;

/// <content>Refunds failed calls.</content>
internal sealed partial class HttpToolSeller
{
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
        if (await charges.AskAsync(command).ConfigureAwait(false) is { Value: ChargeEnded { IsRefunded: false } })
        {
            return charged;
        }

        failed.Refund = ByteString.CopyFromUtf8(call.RequestId);
        return failed;
    }
}
