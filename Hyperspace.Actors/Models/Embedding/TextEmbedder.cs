using System.Numerics.Tensors;
using Hyperspace.Actors.Configuration;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Inference;
using Microsoft.Extensions.AI;

namespace Hyperspace.Actors.Models.Embedding;

/// <summary>The configured embedding model. A peer loads it once and shares it among all components that compare texts. This type is thread-safe.</summary>
internal sealed class TextEmbedder : IDisposable
{
    private readonly IEmbeddingModel _model;
    private readonly TimeProvider _time;
    private readonly IEmbeddingGenerator<string, Embedding<float>>? _generator;

    /// <param name="model">The embedding model to use.</param>
    /// <param name="time">The clock for timeouts.</param>
    /// <param name="getInference">A function that resolves the service that runs a mesh model. Other models do not need it.</param>
    public TextEmbedder(IEmbeddingModel model, TimeProvider time, Func<IInference>? getInference = null)
    {
        _model = model;
        _time = time;
        _generator = ModelEmbedder.CanRun(model, out var reason) ? ModelEmbedder.Create(model, getInference) : null;
        UnavailableReason = reason;
    }

    /// <summary>A message that explains why this machine cannot run the model and how to fix that. The message is empty if the model can run.</summary>
    public string UnavailableReason { get; }

    /// <summary>The name under which the model's vectors are stored. Vectors stored under another name are ignored.</summary>
    public string VectorSpaceName => _model.GetVectorSpaceName();

    /// <summary>Whether the model runs on this machine, so that texts never leave the machine.</summary>
    public bool IsLocal => _model is OnnxModel or ModelEndpoint { Url.IsLoopback: true };

    /// <summary>Whether other peers may run the model. If true, each text may be sent only to peers in its audience.</summary>
    public bool IsOnMesh => _model is MeshModel;

    /// <summary>Scales a vector to unit length. Returns null if the vector is empty, zero, not finite, or has too many dimensions.</summary>
    public static float[]? Normalize(ReadOnlySpan<float> vector)
    {
        var norm = vector.Length is 0 or > ModelEmbedder.MaxDimensions ? 0 : TensorPrimitives.Norm(vector);
        if (!float.IsFinite(norm) || norm <= 0)
        {
            return null;
        }

        var unit = new float[vector.Length];
        TensorPrimitives.Divide(vector, norm, unit);
        return unit;
    }

    /// <summary>Returns the unit-length embedding of each text, in input order. An entry is null if the model returned no valid vector for that text.</summary>
    /// <param name="texts">At most <see cref="ModelEmbedder.MaxBatchSize"/> texts, each truncated with <see cref="ModelEmbedder.Truncate"/>.</param>
    /// <param name="timeout">The maximum time to wait for the model.</param>
    /// <param name="audience">The audience of the texts, which limits the sellers of a mesh model, or null if the texts have none.</param>
    /// <param name="scope">The scope of the request that the texts come from, or null if there is none.</param>
    /// <exception cref="Exception">The model request failed. <see cref="ModelHttp.DescribeFailure"/> returns the reason.</exception>
    public async Task<IReadOnlyList<float[]?>> EmbedAsync(IReadOnlyList<string> texts, TimeSpan timeout, Audience? audience = null, ProjectScope? scope = null)
    {
        var generator = _generator ?? throw new ModelResponseException(UnavailableReason);
        using var timeoutSource = new CancellationTokenSource(timeout, _time);
        var options = new AudienceEmbeddingOptions(audience ?? Audience.Public) { Scope = scope ?? ProjectScope.Unrestricted };
        var embeddings = await generator.GenerateAsync(texts, options, timeoutSource.Token).ConfigureAwait(false);
        return embeddings.Count == texts.Count ? [.. embeddings.Select(m => Normalize(m.Vector.Span))] : [.. texts.Select(_ => (float[]?)null)];
    }

    /// <inheritdoc/>
    public void Dispose() => _generator?.Dispose();
}
