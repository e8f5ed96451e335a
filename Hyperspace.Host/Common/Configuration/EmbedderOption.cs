using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Contracts.Inference;

namespace Hyperspace.Host.Common.Configuration;

/// <summary>The <c>start</c> option that selects the embedding model: a mesh model, an HTTP endpoint or an ONNX model in a local folder.</summary>
internal static class EmbedderOption
{
    internal const string OnnxSyntax = "onnx=FOLDER (a folder with " + OnnxModel.ModelFile + " and " + OnnxModel.VocabularyFile + ")";

    /// <summary>Parses the option's value. Returns null and an error message if the value is invalid.</summary>
    internal static IEmbeddingModel? Parse(string text, out string error)
    {
        const string Prefix = "onnx=";
        if (!text.TrimStart().StartsWith(Prefix, StringComparison.OrdinalIgnoreCase))
        {
            var endpoint = (IEmbeddingModel?)ModelEndpointOption.ParseModel(text, out error);
            if (endpoint is MeshModel { Name: ModelOffer.Auto })
            {
                error = "mesh=auto is invalid for embeddings, because the vectors of different models cannot be compared. Use mesh=NAME.";
                return null;
            }

            error += endpoint is null ? $" For a local model, use builtin or {OnnxSyntax}. For no model, use none." : "";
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
