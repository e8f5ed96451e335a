using System.ClientModel;
using System.ClientModel.Primitives;
using System.Net;
using Hyperspace.Actors.Runtime.Configuration;
using Microsoft.Extensions.AI;
using OllamaSharp;
using OpenAI;

namespace Hyperspace.Actors.Runtime.Models;

/// <summary>
/// Creates the embedding client that matches a model endpoint's API. The clients never retry. They throw <see cref="ProviderException"/> for status 429.
/// </summary>
internal static class EmbeddingClients
{
    // The OpenAI package requires a key. The HTTP handler replaces this placeholder with the real key or removes it.
    private const string PlaceholderKey = "none";

    /// <summary>Creates an embedding generator that accepts responses of up to <paramref name="maxResponseBytes"/> bytes.</summary>
    public static IEmbeddingGenerator<string, Embedding<float>> CreateEmbeddingGenerator(ModelEndpoint endpoint, int maxResponseBytes, TimeProvider time)
    {
        var http = ModelHttp.Create(endpoint.Url, endpoint.ApiKey, maxResponseBytes, inner => new BusyHandler(inner, endpoint.ApiKey, time));
        return endpoint.Api == ModelWire.Ollama
            ? new OllamaApiClient(http, endpoint.Model)
            : CreateOpenAiClient(endpoint, http).GetEmbeddingClient(endpoint.Model).AsIEmbeddingGenerator();
    }

    private static OpenAIClient CreateOpenAiClient(ModelEndpoint endpoint, HttpClient http) =>
        new(
            new ApiKeyCredential(PlaceholderKey),
            new OpenAIClientOptions
            {
                Endpoint = endpoint.Url,
                Transport = new HttpClientPipelineTransport(http),
                RetryPolicy = new ClientRetryPolicy(maxRetries: 0),
                NetworkTimeout = Timeout.InfiniteTimeSpan,
            }
        );

    private sealed class BusyHandler(HttpMessageHandler inner, string? key, TimeProvider time) : DelegatingHandler(inner)
    {
        protected override async Task<HttpResponseMessage> SendAsync(HttpRequestMessage request, CancellationToken cancellationToken)
        {
            var response = await base.SendAsync(request, cancellationToken).ConfigureAwait(false);
            if (response.StatusCode != HttpStatusCode.TooManyRequests)
            {
                return response;
            }

            using (response)
            {
                var body = await response.Content.ReadAsByteArrayAsync(cancellationToken).ConfigureAwait(false);
                var fault = ProviderFault.Read((int)response.StatusCode, body, key);
                throw new ProviderException(fault with { RetryAfter = ProviderFault.ReadRetryAfter(response.Headers, time) });
            }
        }
    }
}
