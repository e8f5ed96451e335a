namespace Hyperspace.Contracts.Inference;

/// <summary>The token counts of a request, as the chat API counts them.</summary>
/// <param name="Input">The prompt tokens, including the cached tokens.</param>
/// <param name="CachedInput">The prompt tokens that the backend read from its cache.</param>
/// <param name="Output">The generated tokens, including reasoning.</param>
public readonly record struct TokenUsage(long Input, long CachedInput, long Output);
