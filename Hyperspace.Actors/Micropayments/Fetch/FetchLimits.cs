namespace Hyperspace.Actors.Micropayments.Fetch;

/// <summary>The limits on paid fetches, which are HTTP requests that this peer pays for when the server responds with 402.</summary>
internal static class FetchLimits
{
    /// <summary>
    /// The maximum size of a response body that is returned as text, in bytes. A longer one becomes a file. The limit is large enough for a response from
    /// another peer's <c>/pay</c> endpoint, which can contain 4 MiB of files in base64.
    /// </summary>
    public const int MaxResponseBytes = 6 * 1024 * 1024;

    /// <summary>
    /// The maximum number of payment authorizations that are neither paid nor expired. Each such authorization keeps its amount reserved in a session's budget.
    /// </summary>
    public const int MaxOpenAuthorizations = 4096;

    /// <summary>
    /// The maximum number of payment authorizations per call. A new one is signed only if the previous one was rejected or expired without being used.
    /// </summary>
    public const int MaxAuthorizationsPerCall = 16;

    /// <summary>
    /// The maximum number of finished calls that are remembered, so that retrying one of them does not cause a second payment. The oldest calls are evicted
    /// first.
    /// </summary>
    public const int MaxRetainedCalls = 20_000;

    /// <summary>
    /// The maximum number of sessions for which this peer remembers an unpaid HTTP request. For each session, the last request that required payment but was
    /// not paid is kept with its body. That request can then be paid for later. The oldest entries are evicted first.
    /// </summary>
    public const int MaxUnpaidSessions = 128;
}
