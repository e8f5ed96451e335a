using Hyperspace.Actors.Configuration;
using Microsoft.Extensions.AI;

namespace Hyperspace.Actors.Models.Embedding;

/// <summary>Makes embedders of models.</summary>
internal static class ModelEmbedder
{
    /// <summary>Most texts of one request.</summary>
    public const int MaxTexts = 32;

    /// <summary>Longest text, in characters; many models refuse more than some 500 tokens.</summary>
    public const int MaxText = 2000;

    /// <summary>Most places of a vector.</summary>
    public const int MaxDimensions = 8192;

    // A place in JSON takes 12 to 24 bytes.
    private const int MaxAnswerBytes = MaxTexts * MaxDimensions * 24;

    /// <summary>The beginning of a text, as far as a model reads.</summary>
    public static string Cut(string text) => text.Length <= MaxText ? text : text[..(char.IsHighSurrogate(text[MaxText - 1]) ? MaxText - 1 : MaxText)];

    /// <summary>Whether this machine can run a model; if not, what to do.</summary>
    public static bool CanRun(IEmbeddingModel model, out string missing)
    {
        missing = "";
        return model is not OnnxModel || OnnxLibrary.IsThere(out missing);
    }

    /// <summary>An embedder, which does not retry by itself, of a model that this machine <see cref="CanRun"/>.</summary>
    public static IEmbeddingGenerator<string, Embedding<float>> Of(IEmbeddingModel model) =>
        model switch
        {
            OnnxModel onnx => new OnnxEmbedder(onnx),
            ModelEndpoint endpoint => ModelClients.Embedder(endpoint, MaxAnswerBytes),
            _ => throw new ArgumentException($"Nothing embeds with a {model.GetType().Name}.", nameof(model)),
        };
}
