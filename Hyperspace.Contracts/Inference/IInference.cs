using Hyperspace.Contracts.Circles;

namespace Hyperspace.Contracts.Inference;

/// <summary>Runs model requests on this peer's own backends or on other peers', and pays for them. Failures are returned, not thrown.</summary>
public interface IInference
{
    /// <summary>Lists the models that a scope may use, with one entry per seller. The list is ordered by model and then by preference.</summary>
    Task<IReadOnlyList<ModelListing>> ListAsync(ProjectScope scope, CancellationToken cancellationToken);

    /// <summary>
    /// Streams a chat completion. The first event is <see cref="ChatEvent.Started"/>, or <see cref="ChatEvent.Failed"/> if no seller served the request.
    /// Cancelling or disposing the stream stops the backend and the charge.
    /// </summary>
    /// <exception cref="OperationCanceledException">The token was canceled.</exception>
    IAsyncEnumerable<ChatEvent> ChatAsync(ChatRequest request, InferenceOptions options, CancellationToken cancellationToken);

    /// <summary>Computes embeddings.</summary>
    /// <exception cref="OperationCanceledException">The token was canceled.</exception>
    Task<EmbeddingResult> EmbedAsync(EmbeddingRequest request, InferenceOptions options, CancellationToken cancellationToken);
}

/// <summary>The limits and preferences of one model request.</summary>
public sealed record InferenceOptions : ScopedCommand
{
    /// <summary>The session whose budget and guards apply, or null for none.</summary>
    public string? SessionId { get; init; }

    /// <summary>The scoped token whose spending limit applies, or null if the request carries the API token.</summary>
    public string? TokenId { get; init; }

    /// <summary>The peer ID of the only seller that may serve the request, or null to route it.</summary>
    public string? Seller { get; init; }

    /// <summary>The audience of the request's text. Only its members may serve the request. The default, public, excludes no seller.</summary>
    public Audience Audience { get; init; } = Audience.Public;

    /// <summary>Whether the caller limits its own retries, so that the session must not report them as a loop in place of their cause.</summary>
    public bool LimitsRetries { get; init; }
}

/// <summary>One seller's offer of a model.</summary>
/// <param name="Model">The backend's name for the model.</param>
/// <param name="Seller">The seller's peer ID.</param>
/// <param name="Relation">The seller's relation to this peer.</param>
/// <param name="Price">The price.</param>
/// <param name="Features">The features that the model supports.</param>
/// <param name="ContextTokens">The size of the context, or 0 if unknown.</param>
public sealed record ModelListing(string Model, string Seller, SellerRelation Relation, ModelPrice Price, ModelFeatures Features, int ContextTokens);

/// <summary>A seller's relation to the buyer, from the most to the least preferred.</summary>
public enum SellerRelation
{
    /// <summary>The buyer's own backend, which is never paid.</summary>
    Own,

    /// <summary>A member of one of the buyer's circles, or a trusted peer.</summary>
    Circle,

    /// <summary>Any other peer.</summary>
    Stranger,
}
