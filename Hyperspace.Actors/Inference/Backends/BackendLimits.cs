namespace Hyperspace.Actors.Inference.Backends;

/// <summary>Limits for the responses of model servers.</summary>
internal static class BackendLimits
{
    /// <summary>The maximum size of one line of a stream, in bytes. A line becomes one frame to the buyer.</summary>
    public const int MaxLineBytes = 2 << 20;

    /// <summary>The maximum size of a response that is not a stream, in bytes.</summary>
    public const int MaxResponseBytes = 128 << 20;

    /// <summary>The maximum time that a server may stay silent during a request. Loading a model or reading a long prompt can take minutes.</summary>
    public static readonly TimeSpan IdleTimeout = TimeSpan.FromMinutes(15);

    /// <summary>The maximum time to wait for a server to describe itself or its models.</summary>
    public static readonly TimeSpan QueryTimeout = TimeSpan.FromSeconds(10);
}
