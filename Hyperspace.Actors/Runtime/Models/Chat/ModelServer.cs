using System.Net.Http.Headers;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Contracts;

namespace Hyperspace.Actors.Runtime.Models.Chat;

/// <summary>Exchanges JSON with a model's server, and classifies its errors.</summary>
/// <param name="http">The client, which adds the key to each request.</param>
/// <param name="url">The base URL, which ends with a slash.</param>
/// <param name="key">The key to remove from errors, or null.</param>
/// <param name="time">The clock.</param>
public sealed class ModelServer(HttpMessageInvoker http, Uri url, string? key, TimeProvider time)
{
    /// <summary>Sends a GET request, or a POST request if there is a body. Returns any JSON of the response, and its fault or null.</summary>
    internal async Task<(JsonElement Json, ProviderFault? Fault)> SendAsync(string path, JsonObject? body, CancellationToken cancellationToken)
    {
        using var request = new HttpRequestMessage(body is null ? HttpMethod.Get : HttpMethod.Post, new Uri(url, path));
        request.Content = body is null ? null : new StringContent(body.ToJsonString(), new MediaTypeHeaderValue("application/json"));
        try
        {
            using var response = await http.SendAsync(request, cancellationToken).ConfigureAwait(false);
            await response.Content.LoadIntoBufferAsync(ModelTransport.MaxResponseBytes, cancellationToken).ConfigureAwait(false);
            var bytes = await response.Content.ReadAsByteArrayAsync(cancellationToken).ConfigureAwait(false);
            var json = response.IsSuccessStatusCode ? Parse(bytes) : default;
            var isAnswer = response.IsSuccessStatusCode && ProviderFault.FindError(json) is null;
            var wait = ProviderFault.ReadRetryAfter(response.Headers, time);
            return (json, isAnswer ? null : ProviderFault.Read((int)response.StatusCode, bytes, key) with { RetryAfter = wait });
        }
        catch (HttpRequestException e) when (e.HttpRequestError == HttpRequestError.ConfigurationLimitExceeded)
        {
            return (default, new(FaultKind.Size, 0, $"The response exceeds {ModelTransport.MaxResponseBytes} bytes."));
        }
        catch (Exception e) when (e is HttpRequestException or IOException || (e is OperationCanceledException && !cancellationToken.IsCancellationRequested))
        {
            return (default, new(FaultKind.Outage, 0, $"The server at {url.Authority} is unreachable, or its response was interrupted."));
        }
    }

    // A web page with status 200 has no answer, which the caller reports.
    private static JsonElement Parse(byte[] bytes)
    {
        try
        {
            using var document = StrictJson.Parse(bytes);
            return document.RootElement.Clone();
        }
        catch (JsonException)
        {
            return default;
        }
    }
}
