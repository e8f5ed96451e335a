using Google.Protobuf;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Tools.Runners;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Tools;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Tools.Invocation;

/// <summary>Converts call results to and from the form in which a session stores them. A retry with the same idempotency key gets the stored result.</summary>
internal static class CachedResultConverter
{
    public static KeptAnswer FromResult(InvocationResult result) =>
        new()
        {
            Outcome = new ToolOutcome
            {
                Ok = result.Ok,
                Content = result.Content,
                Structured = result.Structured ?? "",
                Error = result.Error ?? "",
                DurationUs = (ulong)result.Duration.TotalMicroseconds,
                Blocks = { result.Blocks },
                LeftOut = result.TruncationNote ?? "",
            },
            Receipt = result.Receipt is not { } receipt
                ? null
                : new PaymentAccepted
                {
                    ChannelId = ByteString.CopyFrom(ChannelIds.ToBytes(receipt.ChannelId)),
                    RequestId = receipt.RequestId,
                    AcceptedMicro = receipt.Accepted.MicroUnits,
                    SpentMicro = receipt.Spent.MicroUnits,
                },
        };

    public static InvocationResult ToResult(KeptAnswer stored, Amount cost)
    {
        var run = ToolRunResult.FromOutcome(stored.Outcome);
        var receipt = stored.Receipt is { } accepted ? RemoteCallAttempt.ToReceipt(accepted, cost.Currency) : null;
        return new InvocationResult(run.Ok, run.Content, run.Structured, run.Error, TimeSpan.FromMicroseconds(stored.Outcome.DurationUs), cost, receipt)
        {
            Blocks = run.Blocks,
            TruncationNote = run.TruncationNote,
        };
    }
}
