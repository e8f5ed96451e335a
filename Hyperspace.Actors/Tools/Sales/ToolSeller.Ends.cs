using Akka.Actor;
using Akka.Hosting;
using Google.Protobuf;
using Hyperspace.Actors.Engine;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Invocation;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Tools.Sales;

/// <content>Refunds failed calls and persists the outcome of each run.</content>
internal sealed partial class ToolSeller
{
    private const int MaxTries = 60;
    private static readonly TimeSpan PauseBetweenTries = TimeSpan.FromSeconds(5);

    /// <summary>Marks a failed call as refunded. If the payer has reached the refund limit, appends the reason for the charge to the error instead.</summary>
    private async Task<ToolOutcome> GiveBackAsync(CallKey call, string fingerprint, ToolOutcome failed)
    {
        var charged = failed.Clone();
        charged.Error +=
            $" The payment was not refunded: you have reached the limit of {ChannelLimits.RefundsPerWindow} refunds per day, and your payments for "
                + $"successful calls do not cover more.";
        var ended = new ChargeCommands.Failed(new PayerKey(call.Caller), call.RequestId, failed.Error, 200, SaleResponses.HashOf(SaleResponses.BodyOf(charged)))
        {
            Outcome = OutcomeCache.ToKeep(call, fingerprint, charged),
        };
        if (await AskAsync(ended).ConfigureAwait(false) is ChargeEnded { IsRefunded: false })
        {
            return charged;
        }

        failed.Refund = ByteString.CopyFromUtf8(call.RequestId);
        return failed;
    }

    /// <summary>Persists the outcome of a run, retrying long enough to outlast a journal outage. A charge that is not recorded as served is refunded.</summary>
    private async Task EndAsync(IChargeMessage ended)
    {
        for (var tries = 0; tries < MaxTries && await AskAsync(ended).ConfigureAwait(false) is null or Refusal; tries++)
        {
            await Task.Delay(PauseBetweenTries, time).ConfigureAwait(false);
        }
    }

    private async Task<object?> AskAsync(IChargeMessage ended)
    {
        try
        {
            return await registry.Get<ActorKeys.Charges>().Ask<object>(ended, AcceptTimeout).ConfigureAwait(false);
        }
        catch (AskTimeoutException)
        {
            return null;
        }
    }
}
