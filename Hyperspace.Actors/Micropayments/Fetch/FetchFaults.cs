using Hyperspace.Actors.Runtime.Common;

namespace Hyperspace.Actors.Micropayments.Fetch;

/// <summary>The fault injection points at which tests crash the buyer's process during a paid HTTP request. Each point is covered by a test.</summary>
internal static class FetchFaults
{
    /// <summary>The fault injection point after the price is reserved in the session's budget and before anything is signed.</summary>
    public const string Reserved = "fetch.reserved";

    /// <summary>The fault injection point after a payment authorization is persisted and before it is sent.</summary>
    public const string Journalled = "fetch.journalled";

    /// <summary>The fault injection point after the server has responded to the payment and before the outcome is persisted.</summary>
    public const string Answered = "fetch.answered";

    /// <summary>The fault injection point after the payment's outcome is persisted and before the session is updated.</summary>
    public const string Recorded = "fetch.recorded";

    /// <summary>All fetch fault points.</summary>
    public static IReadOnlyList<string> All { get; } = [Reserved, Journalled, Answered, Recorded];

    /// <summary>Crashes the process if a test has enabled the specified fault point.</summary>
    public static void Hit(string point) => FaultPoints.Hit(point);
}
