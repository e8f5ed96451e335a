namespace Hyperspace.Actors.Inference.Common;

/// <summary>Limits and estimates for requests to the operator's own model provider.</summary>
public static class ProviderLimits
{
    /// <summary>The default number of concurrent requests to a provider that has an API key. One token can use a quarter of them.</summary>
    public const int DefaultConcurrency = 4096;

    /// <summary>The input tokens that are held for the results of tools that the provider runs. They accrue over about a minute.</summary>
    public const int HostedToolTokens = 100_000;

    /// <summary>The output tokens that are held at first for a request without an output limit. The hold then grows with the request's duration.</summary>
    public const int InitialOutputTokens = 8192;

    /// <summary>The output tokens that one answer is assumed never to exceed.</summary>
    public const int MaxOutputTokens = 128_000;

    /// <summary>The speed at which a provider is assumed to generate, if it reports no usage. Reasoning is not visible in a response.</summary>
    public const int AssumedTokensPerSecond = 150;

    /// <summary>The maximum number of a provider's IDs that are remembered. Beyond it, the largest task type loses its oldest IDs.</summary>
    public const int MaxStoredIds = 2_000_000;

    /// <summary>The time for which a provider's response can be continued, and rated by its ID.</summary>
    public static readonly TimeSpan IdLifetime = TimeSpan.FromDays(30);

    /// <summary>The interval at which the hold of a request without an output limit grows.</summary>
    public static readonly TimeSpan HoldInterval = TimeSpan.FromSeconds(5);

    /// <summary>The time after which a provider that lacks an API is asked again.</summary>
    public static readonly TimeSpan ProbeInterval = TimeSpan.FromMinutes(10);
}
