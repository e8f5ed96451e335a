namespace Hyperspace.Actors.Inference.Common;

/// <summary>Limits for selling, routing and paying for model requests.</summary>
internal static class ModelRequestLimits
{
    /// <summary>The number of output tokens that a buyer pays ahead, and that a seller charges at a time. A crash leaves one batch in dispute.</summary>
    public const int BatchTokens = 256;

    /// <summary>The number of concurrent requests to a backend that does not report its slots.</summary>
    public const int DefaultConcurrency = 4;

    /// <summary>The maximum number of concurrent requests to a backend.</summary>
    public const int MaxConcurrency = 4096;

    /// <summary>The maximum number of texts in a request for embeddings.</summary>
    public const int MaxEmbeddingInputs = 2048;

    /// <summary>The maximum size of the output that a buyer accepts for one request, in bytes.</summary>
    public const int MaxOutputBytes = 128 << 20;

    /// <summary>The maximum number of times that a request is sent, across all sellers.</summary>
    public const int MaxAttempts = 4;

    /// <summary>The maximum number of sellers' measurements, and of conversations, that the router remembers.</summary>
    public const int MaxRouterEntries = 4096;
}
