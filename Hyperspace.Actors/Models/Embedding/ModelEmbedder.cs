using Hyperspace.Actors.Configuration;
using Microsoft.Extensions.AI;

namespace Hyperspace.Actors.Models.Embedding;

/// <summary>Creates embedding generators for the configured model.</summary>
internal static class ModelEmbedder
{
    /// <summary>The maximum number of texts in one embedding request.</summary>
    public const int MaxTexts = 32;

    /// <summary>The maximum length of an input string, in characters. Many models reject inputs longer than about 500 tokens.</summary>
    public const int MaxText = 2000;

    /// <summary>The maximum number of dimensions of an embedding vector.</summary>
    public const int MaxDimensions = 8192;

    // Each vector component takes 12 to 24 bytes in JSON.
    private const int MaxAnswerBytes = MaxTexts * MaxDimensions * 24;

    /// <summary>Truncates a string to <see cref="MaxText"/> characters without splitting a surrogate pair.</summary>
    public static string Cut(string text) => text.Length <= MaxText ? text : text[..(char.IsHighSurrogate(text[MaxText - 1]) ? MaxText - 1 : MaxText)];

    /// <summary>Returns whether this machine can run a model. If not, <paramref name="missing"/> contains the reason and the remedy.</summary>
    public static bool CanRun(IEmbeddingModel model, out string missing)
    {
        missing = "";
        return model is not OnnxModel || OnnxLibrary.IsThere(out missing);
    }

    /// <summary>Creates an embedding generator for a model that passes <see cref="CanRun"/>. The generator does not retry failed requests.</summary>
    public static IEmbeddingGenerator<string, Embedding<float>> Of(IEmbeddingModel model) =>
        model switch
        {
            OnnxModel onnx => new OnnxEmbedder(onnx),
            ModelEndpoint endpoint => ModelClients.Embedder(endpoint, MaxAnswerBytes),
            _ => throw new ArgumentException($"Unsupported embedding model type: {model.GetType().Name}.", nameof(model)),
        };
}
