namespace Hyperspace.Host.Endpoints.Pay;

/// <summary>What strangers may ask of the listener that sells tools over HTTP. How many requests one address may make a second is an option.</summary>
internal static class PayLimits
{
    /// <summary>Largest body of a request: it is read whole before anything is paid.</summary>
    public const int RequestBytes = 1024 * 1024;

    /// <summary>Most of all headers of a request: payments travel in them.</summary>
    public const int HeaderBytes = 32 * 1024;

    /// <summary>Connections at once.</summary>
    public const int Connections = 4096;

    /// <summary>Requests that are served at once; further ones are refused, and told to come again.</summary>
    public const int ConcurrentRequests = 2048;

    /// <summary>How long a request may take, with its payment and its tool.</summary>
    public static readonly TimeSpan ServeTime = TimeSpan.FromMinutes(2);

    /// <summary>How long a stream may take.</summary>
    public static readonly TimeSpan StreamTime = TimeSpan.FromMinutes(10);
}
