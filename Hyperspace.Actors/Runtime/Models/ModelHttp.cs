using System.Net;
using System.Net.Http.Headers;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;

namespace Hyperspace.Actors.Runtime.Models;

/// <summary>Creates HTTP clients for model endpoints. Each client sends the endpoint's API key and limits the size of responses.</summary>
internal static class ModelHttp
{
    private static readonly TimeSpan ConnectTimeout = TimeSpan.FromSeconds(5);

    /// <summary>
    /// Creates an HTTP client for a single endpoint. The client does not follow redirects, which could send the key to another host. It throws
    /// <see cref="HttpRequestException"/> if a response exceeds <paramref name="maxResponseBytes"/>. It has no timeout, so each call must set its own.
    /// </summary>
    public static HttpClient Create(Uri url, string? key, int maxResponseBytes, Func<HttpMessageHandler, HttpMessageHandler>? wrap = null)
    {
        var sockets = new SocketsHttpHandler
        {
            AllowAutoRedirect = false,
            UseCookies = false,
            UseProxy = !url.IsLoopback,
            ConnectTimeout = ConnectTimeout,
            MaxResponseHeadersLength = 64,
            AutomaticDecompression = DecompressionMethods.None,
        };
        var handler = new EndpointHandler(sockets, key, maxResponseBytes);
        return new HttpClient(wrap?.Invoke(handler) ?? handler)
        {
            BaseAddress = new Uri(url.AbsoluteUri.TrimEnd('/') + '/'),
            Timeout = Timeout.InfiniteTimeSpan,
        };
    }

    /// <summary>
    /// Describes a failed call for the log. The description never includes the response body, which may contain the API key or text from the request.
    /// </summary>
    public static string DescribeFailure(Exception failure) =>
        failure switch
        {
            System.ClientModel.ClientResultException { Status: > 0 } e => $"the endpoint returned HTTP status {e.Status}",
            HttpRequestException { StatusCode: { } status } => $"the endpoint returned HTTP status {(int)status}",
            HttpRequestException { HttpRequestError: HttpRequestError.ConfigurationLimitExceeded } => "the response is too large",
            HttpRequestException e => $"the endpoint is unreachable ({e.HttpRequestError})",
            OperationCanceledException or TimeoutException => "the request timed out",
            ModelResponseException or ProviderException => failure.Message,
            _ when failure.InnerException is { } inner => DescribeFailure(inner),
            _ => failure.GetType().Name,
        };

    private sealed class EndpointHandler(HttpMessageHandler inner, string? key, int limit)
        : ResponseWrappingHandler(inner, (body, _) => new BoundedStream(body, limit))
    {
        protected override Task<HttpResponseMessage> SendAsync(HttpRequestMessage request, CancellationToken cancellationToken)
        {
            request.Headers.Authorization = key is null ? null : new AuthenticationHeaderValue("Bearer", key);
            return base.SendAsync(request, cancellationToken);
        }
    }

    private sealed class BoundedStream(Stream inner, long remainingBytes) : CountedStream(inner)
    {
        protected override void Count(ReadOnlySpan<byte> read)
        {
            remainingBytes -= read.Length;
            if (remainingBytes < 0)
            {
                throw new HttpRequestException(HttpRequestError.ConfigurationLimitExceeded, "The model's response exceeds the size limit.");
            }
        }
    }
}
