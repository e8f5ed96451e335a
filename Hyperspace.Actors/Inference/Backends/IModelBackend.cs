using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Contracts.Inference;

namespace Hyperspace.Actors.Inference.Backends;

/// <summary>A client of one model server. It hides the differences between servers. Failures are returned, not thrown.</summary>
internal interface IModelBackend : IDisposable
{
    /// <summary>The client for requests that are forwarded unchanged. It adds the API key.</summary>
    HttpMessageInvoker Invoker { get; }

    /// <summary>Returns whether an OpenAI-compatible server serves a model at a path, such as <c>responses</c>. The answer is remembered.</summary>
    Task<bool> SpeaksAsync(string api, string model);

    /// <summary>Lists the server's models.</summary>
    Task<Reply<IReadOnlyList<BackendModel>>> ListAsync(CancellationToken cancellationToken);

    /// <summary>
    /// Streams a chat completion as output events and one final event, without <see cref="ChatEvent.Started"/>. Cancelling or disposing the stream stops
    /// the server. The request is untrusted.
    /// </summary>
    /// <exception cref="OperationCanceledException">The token was canceled.</exception>
    IAsyncEnumerable<ChatEvent> ChatAsync(ChatRequest request, CancellationToken cancellationToken);

    /// <summary>Computes embeddings. An input that is too long is rejected, never truncated.</summary>
    /// <exception cref="OperationCanceledException">The token was canceled.</exception>
    Task<EmbeddingResult> EmbedAsync(EmbeddingRequest request, CancellationToken cancellationToken);
}

/// <summary>A model that a backend serves.</summary>
/// <param name="Name">The backend's name for the model.</param>
/// <param name="Features">The features that the model supports.</param>
/// <param name="ContextTokens">The size of one request's context, or 0 if unknown.</param>
/// <param name="Slots">The number of requests that the backend runs concurrently, or 0 if unknown.</param>
internal sealed record BackendModel(string Name, ModelFeatures Features, int ContextTokens, int Slots);
