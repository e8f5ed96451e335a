using Hyperspace.Actors.Runtime.Common;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <summary>The fault injection points at which tests crash a process during payment channel operations. Each point is covered by a test.</summary>
internal static class ChannelFaults
{
    /// <summary>The fault injection point after the payee has accepted a channel and before the payer persists the acceptance.</summary>
    public const string PayerOpenAnswered = "payer.open-answered";

    /// <summary>The fault point after the payer has funded the escrow, if the channel uses one, and before the payer contacts the payee.</summary>
    public const string PayerFunded = "payer.funded";

    /// <summary>The fault point after the payer learns whether a voucher was accepted and before it persists that outcome.</summary>
    public const string PayerReporting = "payer.reporting";

    /// <summary>The fault point after the payee has responded to a top-up and before the payer persists the response.</summary>
    public const string PayerTopUpAnswered = "payer.top-up-answered";

    /// <summary>The fault point after the payee has responded to a close request and before the payer persists the response.</summary>
    public const string PayerCloseAnswered = "payer.close-answered";

    /// <summary>The fault point after the payer's withdrawal request is final on chain.</summary>
    public const string PayerWithdrawalStarted = "payer.withdrawal-started";

    /// <summary>The fault point after the payer's withdrawal is final on chain and before the payer persists the close.</summary>
    public const string PayerWithdrawalFinished = "payer.withdrawal-finished";

    /// <summary>The fault point after the payee has verified a voucher and before the payee persists the voucher.</summary>
    public const string PayeeAccepting = "payee.accepting";

    /// <summary>The fault injection point after a paid tool has run and before its result is reported.</summary>
    public const string PayeeServed = "payee.served";

    /// <summary>The fault point after a batch of claims is persisted and before it is submitted to the escrow.</summary>
    public const string PayeeClaimBegun = "payee.claim-begun";

    /// <summary>The fault point after a batch of claims is final on chain and before the payee persists the result.</summary>
    public const string PayeeClaimSubmitted = "payee.claim-submitted";

    /// <summary>The fault point after the closing transaction is final on chain and before the payee persists the result.</summary>
    public const string PayeeCloseSubmitted = "payee.close-submitted";

    /// <summary>The fault point after earnings have reached the payout address and before the payee persists the result.</summary>
    public const string PayeePayoutSubmitted = "payee.payout-submitted";

    // These points are hit right after an event is persisted, before any reply or notification is sent.
    private static readonly Dictionary<Type, string> PointsAfterEvent = new()
    {
        [typeof(PayerChannelEvents.Proposed)] = "payer.proposed",
        [typeof(PayerChannelEvents.Confirmed)] = "payer.confirmed",
        [typeof(PayerChannelEvents.VoucherIssued)] = "payer.voucher-issued",
        [typeof(PayerChannelEvents.Resolved)] = "payer.resolved",
        [typeof(PayerChannelEvents.Refunded)] = "payer.refunded",
        [typeof(PayerChannelEvents.TopUpBegun)] = "payer.top-up-begun",
        [typeof(PayerChannelEvents.TopUpEnded)] = "payer.top-up-ended",
        [typeof(PayerChannelEvents.ClosingBegun)] = "payer.closing-begun",
        [typeof(PayerChannelEvents.Closed)] = "payer.closed",
        [typeof(PayeeChannelEvents.Opened)] = "payee.opened",
        [typeof(PayeeChannelEvents.VoucherTaken)] = "payee.voucher-taken",
        [typeof(PayeeChannelEvents.Refunded)] = "payee.refunded",
        [typeof(PayeeChannelEvents.Delivered)] = "payee.delivered",
        [typeof(PayeeChannelEvents.ToppedUp)] = "payee.topped-up",
        [typeof(PayeeChannelEvents.ClosingBegun)] = "payee.closing-begun",
        [typeof(PayeeChannelEvents.Closed)] = "payee.closed",
    };

    /// <summary>The fault points that a channel reaches without an escrow. Excludes on-chain withdrawals, claims, closes and payouts.</summary>
    public static IReadOnlyList<string> OffChain { get; } =
    [PayerFunded, PayerOpenAnswered, PayerReporting, PayerTopUpAnswered, PayerCloseAnswered, PayeeAccepting, PayeeServed, .. PointsAfterEvent.Values];

    /// <summary>Crashes the process if a test has enabled the specified fault point.</summary>
    public static void Hit(string point) => FaultPoints.Hit(point);

    /// <summary>Crashes the process if a test has requested a crash after the specified event. Call this method after the event is persisted.</summary>
    public static void HitAfter(object evt)
    {
        if (FaultPoints.IsArmed && PointsAfterEvent.TryGetValue(evt.GetType(), out var point))
        {
            FaultPoints.Hit(point);
        }
    }
}
