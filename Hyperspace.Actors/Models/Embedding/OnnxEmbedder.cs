using Hyperspace.Actors.Configuration;
using Microsoft.Extensions.AI;

namespace Hyperspace.Actors.Models.Embedding;

/// <summary>
/// Generates embeddings with a local ONNX model. The model is loaded on first use, on a thread pool thread. Texts are embedded in small batches. A search query
/// therefore waits for at most one batch, even while many texts are being indexed. Requires the native library that <see cref="OnnxLibrary"/> loads.
/// </summary>
internal sealed class OnnxEmbedder(OnnxModel model) : IEmbeddingGenerator<string, Embedding<float>>
{
    // The maximum number of texts in one inference run.
    private const int InferenceBatchSize = 8;

    // These two are never disposed. They hold no OS resources, and an inference run may outlive this object.
    private readonly SemaphoreSlim _inferenceLock = new(1);
    private readonly CancellationTokenSource _disposing = new();
    private OnnxTextModel? _loaded;

    /// <summary>Returns the embedding of each text, in input order. The vectors are not normalized.</summary>
    /// <exception cref="ModelResponseException">The model cannot be loaded or does not produce text embeddings.</exception>
    /// <exception cref="OperationCanceledException">The operation timed out or the embedder was disposed.</exception>
    public async Task<GeneratedEmbeddings<Embedding<float>>> GenerateAsync(
        IEnumerable<string> values,
        EmbeddingGenerationOptions? options = null,
        CancellationToken cancellationToken = default
    )
    {
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, _disposing.Token);
        var token = stop.Token;
        var embeddings = new GeneratedEmbeddings<Embedding<float>>();
        foreach (var texts in values.Chunk(InferenceBatchSize))
        {
            await _inferenceLock.WaitAsync(token).ConfigureAwait(false);

            // Loading cannot be interrupted. After a timeout it continues, and the next call uses the loaded model.
            var vectors = await Task.Run(() => EmbedAndReleaseLock(texts, token), CancellationToken.None).WaitAsync(token).ConfigureAwait(false);
            embeddings.AddRange(vectors.Select(v => new Embedding<float>(v)));
        }

        return embeddings;
    }

    /// <inheritdoc/>
    public object? GetService(Type serviceType, object? serviceKey = null) => serviceKey is null && serviceType.IsInstanceOfType(this) ? this : null;

    /// <summary>Cancels any running inference and unloads the model once that inference has stopped.</summary>
    public void Dispose()
    {
        _disposing.Cancel();
        _ = UnloadAsync();
    }

    private IReadOnlyList<float[]> EmbedAndReleaseLock(string[] texts, CancellationToken cancellationToken)
    {
        try
        {
            return (_loaded ??= OnnxTextModel.Load(model)).Embed(texts, cancellationToken);
        }
        finally
        {
            _inferenceLock.Release();
        }
    }

    private async Task UnloadAsync()
    {
        await _inferenceLock.WaitAsync(CancellationToken.None).ConfigureAwait(false);
        _loaded?.Dispose();
        _loaded = null;
        _inferenceLock.Release();
    }
}
