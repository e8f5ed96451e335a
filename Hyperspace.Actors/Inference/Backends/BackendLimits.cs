namespace Hyperspace.Actors.Inference.Backends;

/// <summary>Limits for the responses of model servers.</summary>
internal static class BackendLimits
{
    /// <summary>The maximum size of one line of a stream, in bytes. A line becomes one frame to the buyer.</summary>
    public const int MaxLineBytes = 2 << 20;

    /// <summary>The maximum size of a response that is not a stream, in bytes.</summary>
    public const int MaxResponseBytes = 128 << 20;

    /// <summary>The maximum size of the state that a provider needs back with one answer, such as thought signatures, in bytes.</summary>
    public const int MaxStateBytes = 2 << 20;

    /// <summary>The maximum size of the fragments in which a stream sends that state, in bytes.</summary>
    public const int MaxStateFragmentBytes = 32 << 20;

    /// <summary>The maximum number of pages of a server's list of models.</summary>
    public const int MaxListPages = 100;

    /// <summary>The maximum time that a server may stay silent during a request. Loading a model or reading a long prompt can take minutes.</summary>
    public static readonly TimeSpan IdleTimeout = TimeSpan.FromMinutes(15);

    /// <summary>The maximum time to wait for a server to describe itself or its models.</summary>
    public static readonly TimeSpan QueryTimeout = TimeSpan.FromSeconds(10);

    /// <summary>The maximum time that one query waits for a busy server.</summary>
    public static readonly TimeSpan MaxBusyWait = TimeSpan.FromSeconds(60);

    /// <summary>The minimum time before a query of a busy server is repeated.</summary>
    public static readonly TimeSpan MinBusyWait = TimeSpan.FromSeconds(1);

    /// <summary>The maximum time for all queries of one <c>models sell</c>.</summary>
    public static readonly TimeSpan ListTimeout = TimeSpan.FromSeconds(110);
}
