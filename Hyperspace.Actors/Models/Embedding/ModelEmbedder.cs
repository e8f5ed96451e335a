using Hyperspace.Actors.Configuration;
using Hyperspace.Contracts.Inference;
using Microsoft.Extensions.AI;

namespace Hyperspace.Actors.Models.Embedding;

/// <summary>Creates embedding generators for the configured model.</summary>
internal static class ModelEmbedder
{
    /// <summary>The maximum number of texts in one embedding request.</summary>
    public const int MaxBatchSize = 32;

    /// <summary>The maximum length of an input string, in characters. Many models reject inputs longer than about 500 tokens.</summary>
    public const int MaxTextLength = 2000;

    /// <summary>The maximum number of dimensions of an embedding vector.</summary>
    public const int MaxDimensions = 8192;

    // Each vector component takes 12 to 24 bytes in JSON.
    private const int MaxResponseBytes = MaxBatchSize * MaxDimensions * 24;

    /// <summary>Truncates a string to <see cref="MaxTextLength"/> characters without splitting a surrogate pair.</summary>
    public static string Truncate(string text) =>
        text.Length <= MaxTextLength ? text : text[..(char.IsHighSurrogate(text[MaxTextLength - 1]) ? MaxTextLength - 1 : MaxTextLength)];

    /// <summary>Returns whether this machine can run a model. If not, <paramref name="reason"/> explains why and how to fix the problem.</summary>
    public static bool CanRun(IEmbeddingModel model, out string reason)
    {
        reason = "";
        return model is not OnnxModel || OnnxLibrary.IsAvailable(out reason);
    }

    /// <summary>
    /// Creates an embedding generator for a model. Check the model with <see cref="CanRun"/> first. The generator does not retry failed requests.
    /// </summary>
    public static IEmbeddingGenerator<string, Embedding<float>> Create(IEmbeddingModel model, Func<IInference>? getInference) =>
        model switch
        {
            OnnxModel onnx => new OnnxEmbedder(onnx),
            ModelEndpoint endpoint => ModelClients.CreateEmbeddingGenerator(endpoint, MaxResponseBytes),
            MeshModel mesh when getInference is not null => new MeshModelClient(mesh.Name, getInference),
            _ => throw new ArgumentException($"Unsupported embedding model type: {model.GetType().Name}.", nameof(model)),
        };
}
