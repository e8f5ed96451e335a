using System.CommandLine;
using Hyperspace.Actors.Configuration;
using Hyperspace.Contracts.Inference;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Options;

/// <summary>The <c>start</c> option that selects the embedding model: a mesh model, an HTTP endpoint or an ONNX model in a local folder.</summary>
internal sealed class EmbedderOption
{
    private const string OnnxSyntax = "onnx=FOLDER (a folder with " + OnnxModel.ModelFile + " and " + OnnxModel.VocabularyFile + ")";

    /// <summary>The <c>--embedder</c> option.</summary>
    public Option<string?> Option { get; } =
        new("--embedder")
        {
            Description =
                $"The embedding model for searching capabilities and notes: mesh=NAME, openai=http://127.0.0.1:8000/v1,model=NAME, "
                + $"ollama=http://127.0.0.1:11434,model=NAME or {OnnxSyntax}. Set {ModelEndpointOption.KeyVariable} if the endpoint needs an API key, and "
                + $"HYPERSPACE_ONNXRUNTIME to the ONNX Runtime library's path if it is not found (default: none, search uses words and character "
                + $"n-grams). [env: HYPERSPACE_EMBEDDER]",
        };

    /// <summary>Reads the embedding model, or returns null if none is configured.</summary>
    public IEmbeddingModel? Read(ParseResult parsed)
    {
        var (text, source) = Settings.Resolve(parsed, Option, "EMBEDDER", "");
        return text.Length == 0 ? null : Parse(text, ModelEndpointOption.GetApiKey(), out var error) ?? throw CommandException.Usage($"{source}: {error}");
    }

    /// <summary>Parses the option's value. Returns null and an error message if the value is invalid.</summary>
    internal static IEmbeddingModel? Parse(string text, string? key, out string error)
    {
        const string Prefix = "onnx=";
        if (!text.TrimStart().StartsWith(Prefix, StringComparison.OrdinalIgnoreCase))
        {
            var endpoint = (IEmbeddingModel?)ModelEndpointOption.ParseModel(text, key, out error);
            if (endpoint is MeshModel { Name: ModelOffer.Auto })
            {
                error = "mesh=auto is invalid for embeddings, because the vectors of different models cannot be compared. Use mesh=NAME.";
                return null;
            }

            error += endpoint is null ? $" For a local model, use {OnnxSyntax}." : "";
            return endpoint;
        }

        var folder = text.TrimStart()[Prefix.Length..].Trim();
        if (folder.Length == 0 || folder.Contains('\0', StringComparison.Ordinal))
        {
            error = $"the model folder is missing or invalid. Use {OnnxSyntax}.";
            return null;
        }

        var model = new OnnxModel(Path.GetFullPath(folder));
        string[] missing = [.. new[] { OnnxModel.ModelFile, OnnxModel.VocabularyFile }.Where(f => !File.Exists(model.GetFilePath(f)))];
        error = missing.Length == 0 ? "" : $"{string.Join(" and ", missing)} not found in {model.Folder}. Use {OnnxSyntax}.";
        return missing.Length == 0 ? model : null;
    }
}
