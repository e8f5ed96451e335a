namespace Hyperspace.Contracts.Inference;

/// <summary>A request for embeddings.</summary>
/// <param name="Model">The model's name, or <c>auto</c>.</param>
/// <param name="Inputs">The texts. There is at least one, and none is empty.</param>
/// <param name="Dimensions">The length of each vector, or null for the model's own.</param>
public sealed record EmbeddingRequest(string Model, IReadOnlyList<string> Inputs, int? Dimensions = null);

/// <summary>The result of an <see cref="EmbeddingRequest"/>.</summary>
public abstract record EmbeddingResult
{
    /// <summary>One vector per input, in order.</summary>
    /// <param name="Model">The backend's name for the model.</param>
    /// <param name="Vectors">The vectors, which all have the same length.</param>
    /// <param name="InputTokens">The number of tokens that the backend reported.</param>
    public sealed record Completed(string Model, IReadOnlyList<float[]> Vectors, long InputTokens) : EmbeddingResult
    {
        /// <summary>The amount that the buyer paid, in micro-USDC.</summary>
        public ulong CostMicro { get; init; }
    }

    /// <summary>The request was rejected or interrupted.</summary>
    public sealed record Failed(ModelError Error) : EmbeddingResult;
}
