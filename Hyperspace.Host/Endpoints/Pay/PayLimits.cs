namespace Hyperspace.Host.Endpoints.Pay;

/// <summary>The limits that apply to untrusted clients when the peer sells tools over HTTP. The request rate per IP address is configured separately.</summary>
internal static class PayLimits
{
    /// <summary>The maximum size of a request body, in bytes. The body is fully read before any payment is made.</summary>
    public const int MaxRequestBytes = 1024 * 1024;

    /// <summary>The maximum total size of a request's headers, in bytes. Payments are sent in headers.</summary>
    public const int MaxHeaderBytes = 32 * 1024;

    /// <summary>The maximum number of concurrent connections.</summary>
    public const int MaxConnections = 4096;

    /// <summary>The maximum number of concurrent requests. Further requests are rejected with a Retry-After header.</summary>
    public const int MaxConcurrentRequests = 2048;

    /// <summary>The maximum duration of a request, including the payment and the tool call.</summary>
    public static readonly TimeSpan RequestTimeout = TimeSpan.FromMinutes(2);

    /// <summary>The maximum duration of a streamed response.</summary>
    public static readonly TimeSpan StreamTimeout = TimeSpan.FromMinutes(10);
}
