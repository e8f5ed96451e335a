using System.ClientModel;
using System.ClientModel.Primitives;
using Hyperspace.Actors.Configuration;
using Microsoft.Extensions.AI;
using OllamaSharp;
using OpenAI;

namespace Hyperspace.Actors.Models;

/// <summary>Creates the client that matches a model endpoint's API. The clients never retry, because their callers have fallbacks.</summary>
internal static class ModelClients
{
    // The OpenAI package requires a key. The HTTP handler replaces this placeholder with the real key or removes it.
    private const string NoKey = "none";

    /// <summary>Creates a chat client for a model endpoint.</summary>
    public static IChatClient Chat(ModelEndpoint endpoint) =>
        endpoint.Api == ModelWire.Ollama
            ? Ollama(endpoint, ModelHttp.MaxAnswerBytes)
            : OpenAi(endpoint, ModelHttp.MaxAnswerBytes).GetChatClient(endpoint.Model).AsIChatClient();

    /// <summary>Creates an embedding generator that accepts responses of up to <paramref name="maxAnswerBytes"/> bytes.</summary>
    public static IEmbeddingGenerator<string, Embedding<float>> Embedder(ModelEndpoint endpoint, int maxAnswerBytes) =>
        endpoint.Api == ModelWire.Ollama
            ? Ollama(endpoint, maxAnswerBytes)
            : OpenAi(endpoint, maxAnswerBytes).GetEmbeddingClient(endpoint.Model).AsIEmbeddingGenerator();

    private static OllamaApiClient Ollama(ModelEndpoint endpoint, int maxAnswerBytes) => new(ModelHttp.Create(endpoint, maxAnswerBytes), endpoint.Model);

    private static OpenAIClient OpenAi(ModelEndpoint endpoint, int maxAnswerBytes) =>
        new(
            new ApiKeyCredential(NoKey),
            new OpenAIClientOptions
            {
                Endpoint = endpoint.Url,
                Transport = new HttpClientPipelineTransport(ModelHttp.Create(endpoint, maxAnswerBytes)),
                RetryPolicy = new ClientRetryPolicy(maxRetries: 0),
                NetworkTimeout = Timeout.InfiniteTimeSpan,
            }
        );
}
