namespace Hyperspace.Contracts.Inference;

/// <summary>The software behind a backend's URL.</summary>
public enum BackendKind
{
    /// <summary>vLLM, or any other server with OpenAI's chat completions API.</summary>
    OpenAiCompatible,

    /// <summary>llama.cpp's <c>llama-server</c>.</summary>
    LlamaCpp,

    /// <summary>Ollama.</summary>
    Ollama,
}

/// <summary>The address of a model server.</summary>
/// <param name="Url">The server's base URL.</param>
/// <param name="Kind">The server's software.</param>
/// <param name="ApiKey">The server's key, or null. It never leaves the seller.</param>
public sealed record BackendAddress(Uri Url, BackendKind Kind, string? ApiKey)
{
    /// <summary>Returns the URL, so that the key never reaches a log.</summary>
    public override string ToString() => Url.ToString();
}
