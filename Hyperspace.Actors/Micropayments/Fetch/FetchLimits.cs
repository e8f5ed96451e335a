namespace Hyperspace.Actors.Micropayments.Fetch;

/// <summary>The limits on paid fetches.</summary>
internal static class FetchLimits
{
    /// <summary>
    /// The maximum size of a response body, in bytes. The limit allows for another peer's <c>/pay</c> endpoint, which can return 4 MiB of files in base64.
    /// </summary>
    public const int MaxResponseBytes = 6 * 1024 * 1024;

    /// <summary>The maximum number of unresolved authorizations. The amount of each one stays reserved.</summary>
    public const int MaxOpenAuthorizations = 4096;

    /// <summary>The maximum number of authorizations per call. A new one is signed only after the previous one was rejected or expired unused.</summary>
    public const int MaxAuthorizationsPerCall = 16;

    /// <summary>The maximum number of resolved calls that are retained to prevent paying twice for a retry. The oldest calls are evicted first.</summary>
    public const int MaxRetainedCalls = 20_000;

    /// <summary>
    /// The maximum number of sessions whose last unpaid fetch, including its body, is retained for later payment. The oldest entries are evicted first.
    /// </summary>
    public const int MaxUnpaidSessions = 128;
}
