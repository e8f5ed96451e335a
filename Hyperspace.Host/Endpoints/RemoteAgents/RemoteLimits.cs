namespace Hyperspace.Host.Endpoints.RemoteAgents;

/// <summary>The limits of the listener for remote agents. Each token has its own, so neither a stranger nor another tenant can use them up.</summary>
internal static class RemoteLimits
{
    /// <summary>The number of requests per second that one token can always send. Further requests use the spare capacity.</summary>
    public const int RequestsPerSecond = 200;

    /// <summary>The number of requests that one token can send in a burst.</summary>
    public const int MaxBurst = 1000;

    /// <summary>The maximum number of requests in flight beyond their tokens' rates, for all tokens together. As many again can wait for a second.</summary>
    public const int MaxSpareRequests = 64;

    /// <summary>The maximum number of requests in flight for one token, apart from those that the next limit counts.</summary>
    public const int MaxConcurrentRequests = 128;

    /// <summary>The maximum number of calls, tasks and offers in flight for one agent or provider token. Beyond the token's rate, they wait.</summary>
    public const int MaxLongRequests = 2048;

    /// <summary>The parsed size, in bytes, for which such a request counts once more.</summary>
    public const int LongRequestUnitBytes = 256 * 1024;

    /// <summary>The maximum number of model requests in flight for one token. Their memory has its own limit. Beyond the token's rate, they wait.</summary>
    public const int MaxModelRequests = 2048;

    /// <summary>The number of requests without a valid token per minute, from all addresses, after which such requests receive HTTP 429.</summary>
    public const int FailedAttemptsPerMinute = 60;

    /// <summary>The maximum number of connections for one token, and again for all callers without one. The least recently used one is closed first.</summary>
    public const int MaxConnections = 2560;

    /// <summary>The maximum total size of a request's headers, in bytes.</summary>
    public const int MaxHeaderBytes = 16 * 1024;

    /// <summary>The maximum duration of the TLS handshake, and of receiving a request's headers.</summary>
    public static readonly TimeSpan HandshakeTimeout = TimeSpan.FromSeconds(10);
}
