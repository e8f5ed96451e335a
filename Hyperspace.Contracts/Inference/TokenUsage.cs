namespace Hyperspace.Contracts.Inference;

/// <summary>The token counts of a request, as the chat API counts them.</summary>
/// <param name="Input">The prompt tokens, including the cached tokens.</param>
/// <param name="CachedInput">The prompt tokens that the backend read from its cache.</param>
/// <param name="Output">The generated tokens, including reasoning.</param>
public readonly record struct TokenUsage(long Input, long CachedInput, long Output)
{
    /// <summary>The prompt tokens that the operator's own provider wrote to its cache. Other peers never charge for this.</summary>
    public long CacheWrites { get; init; }

    /// <summary>The part of <see cref="CacheWrites"/> that is cached for an hour.</summary>
    public long LongCacheWrites { get; init; }
}
