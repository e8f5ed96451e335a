namespace Hyperspace.Actors.Runtime.Models;

/// <summary>Adds a model server's API key to each request, in the headers that OpenAI, Anthropic and Azure read.</summary>
internal sealed class BackendKeyHandler(string? key, HttpMessageHandler inner) : DelegatingHandler(inner)
{
    protected override Task<HttpResponseMessage> SendAsync(HttpRequestMessage request, CancellationToken cancellationToken)
    {
        var path = request.RequestUri!.AbsolutePath;
        var mayBeAnthropic = path.Contains("/messages", StringComparison.Ordinal) || path.EndsWith("/models", StringComparison.Ordinal);
        if (mayBeAnthropic && !request.Headers.Contains("anthropic-version"))
        {
            request.Headers.Add("anthropic-version", "2023-06-01");
        }

        if (key is not null)
        {
            request.Headers.Authorization = new("Bearer", key);
            if (mayBeAnthropic)
            {
                request.Headers.Add("x-api-key", key);
            }

            if (path.StartsWith("/openai/", StringComparison.Ordinal))
            {
                request.Headers.Add("api-key", key);
            }
        }

        return base.SendAsync(request, cancellationToken);
    }
}
