using Hyperspace.Actors.Runtime.Common;

namespace Hyperspace.Actors.Micropayments.Charge;

/// <summary>The fault injection points at which tests crash the seller's process during a paid HTTP request. Each point is covered by a test.</summary>
internal static class ChargeFaults
{
    /// <summary>The fault injection point after a payment authorization is accepted and before the paid tool runs.</summary>
    public const string Accepted = "charge.accepted";

    /// <summary>The fault point after the tool has run and before the result is persisted or returned.</summary>
    public const string Ran = "charge.ran";

    /// <summary>The fault point after a request is persisted as served.</summary>
    public const string Served = "charge.served";

    /// <summary>The fault point after the refund for a failed tool call is persisted.</summary>
    public const string Refunded = "charge.given-back";

    /// <summary>The fault point after a payment is persisted as settled on chain.</summary>
    public const string Settled = "charge.settled";

    /// <summary>The fault point after a failed settlement is persisted.</summary>
    public const string Failed = "charge.failed";

    /// <summary>The fault point after a settlement retry is persisted and before its transaction is submitted.</summary>
    public const string Retried = "charge.retried";

    // These points are hit right after an event is persisted, before any reply or notification is sent.
    private static readonly Dictionary<Type, string> PointsAfterEvent = new()
    {
        [typeof(ChargeEvents.Accepted)] = Accepted,
        [typeof(ChargeEvents.Served)] = Served,
        [typeof(ChargeEvents.Refunded)] = Refunded,
        [typeof(ChargeEvents.Settled)] = Settled,
        [typeof(ChargeEvents.Failed)] = Failed,
        [typeof(ChargeEvents.Retried)] = Retried,
    };

    /// <summary>All charge fault points.</summary>
    public static IReadOnlyList<string> All { get; } = [Ran, .. PointsAfterEvent.Values];

    /// <summary>Crashes the process if a test has enabled the specified fault point.</summary>
    public static void Hit(string point) => FaultPoints.Hit(point);

    /// <summary>Crashes the process if a test has enabled the fault point for the specified event. Call this method after the event is persisted.</summary>
    public static void HitAfter(object evt)
    {
        if (FaultPoints.IsArmed && PointsAfterEvent.TryGetValue(evt.GetType(), out var point))
        {
            FaultPoints.Hit(point);
        }
    }
}
