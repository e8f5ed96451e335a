using System.ClientModel;
using System.ClientModel.Primitives;
using Hyperspace.Actors.Runtime.Configuration;
using Microsoft.Extensions.AI;
using OllamaSharp;
using OpenAI;

namespace Hyperspace.Actors.Runtime.Models;

/// <summary>
/// Creates the embedding client that matches a model endpoint's API. The clients never retry, because their callers have a fallback for failed requests.
/// </summary>
internal static class EmbeddingClients
{
    // The OpenAI package requires a key. The HTTP handler replaces this placeholder with the real key or removes it.
    private const string PlaceholderKey = "none";

    /// <summary>Creates an embedding generator that accepts responses of up to <paramref name="maxResponseBytes"/> bytes.</summary>
    public static IEmbeddingGenerator<string, Embedding<float>> CreateEmbeddingGenerator(ModelEndpoint endpoint, int maxResponseBytes) =>
        endpoint.Api == ModelWire.Ollama
            ? CreateOllamaClient(endpoint, maxResponseBytes)
            : CreateOpenAiClient(endpoint, maxResponseBytes).GetEmbeddingClient(endpoint.Model).AsIEmbeddingGenerator();

    private static OllamaApiClient CreateOllamaClient(ModelEndpoint endpoint, int maxResponseBytes) =>
        new(ModelHttp.Create(endpoint, maxResponseBytes), endpoint.Model);

    private static OpenAIClient CreateOpenAiClient(ModelEndpoint endpoint, int maxResponseBytes) =>
        new(
            new ApiKeyCredential(PlaceholderKey),
            new OpenAIClientOptions
            {
                Endpoint = endpoint.Url,
                Transport = new HttpClientPipelineTransport(ModelHttp.Create(endpoint, maxResponseBytes)),
                RetryPolicy = new ClientRetryPolicy(maxRetries: 0),
                NetworkTimeout = Timeout.InfiniteTimeSpan,
            }
        );
}
