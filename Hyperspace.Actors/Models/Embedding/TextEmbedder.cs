using System.Numerics.Tensors;
using Hyperspace.Actors.Configuration;
using Microsoft.Extensions.AI;

namespace Hyperspace.Actors.Models.Embedding;

/// <summary>The user's embedding model, loaded once for all parts of a peer that compare texts. Safe from any thread.</summary>
internal sealed class TextEmbedder : IDisposable
{
    private readonly IEmbeddingModel _model;
    private readonly IEmbeddingGenerator<string, Embedding<float>>? _generator;

    /// <param name="model">The model.</param>
    public TextEmbedder(IEmbeddingModel model)
    {
        _model = model;
        _generator = ModelEmbedder.CanRun(model, out var missing) ? ModelEmbedder.Of(model) : null;
        Missing = missing;
    }

    /// <summary>What this machine lacks to run the model, and what to do; empty when it can.</summary>
    public string Missing { get; }

    /// <summary>The name under which its vectors are stored; those of another name are not used.</summary>
    public string NameOfVectors => _model.NameOfVectors();

    /// <summary>Whether texts stay on this machine.</summary>
    public bool IsOnThisMachine => _model is OnnxModel or ModelEndpoint { Url.IsLoopback: true };

    /// <summary>A vector at length 1; null when it is none: of no length, or not finite, or too long.</summary>
    public static float[]? Normalised(ReadOnlySpan<float> vector)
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

    /// <summary>The vectors of texts at length 1, in their order; null where there is none.</summary>
    /// <param name="texts">At most <see cref="ModelEmbedder.MaxTexts"/>, each cut by <see cref="ModelEmbedder.Cut"/>.</param>
    /// <param name="timeout">How long it may take.</param>
    /// <exception cref="Exception">The model gave no answer; <see cref="ModelHttp.ReasonOf"/> says why.</exception>
    public async Task<IReadOnlyList<float[]?>> VectorsAsync(IReadOnlyList<string> texts, TimeSpan timeout)
    {
        var generator = _generator ?? throw new ModelAnswerException(Missing);
        using var ending = new CancellationTokenSource(timeout);
        var made = await generator.GenerateAsync(texts, cancellationToken: ending.Token).ConfigureAwait(false);
        return made.Count == texts.Count ? [.. made.Select(m => Normalised(m.Vector.Span))] : [.. texts.Select(_ => (float[]?)null)];
    }

    /// <inheritdoc/>
    public void Dispose() => _generator?.Dispose();
}
