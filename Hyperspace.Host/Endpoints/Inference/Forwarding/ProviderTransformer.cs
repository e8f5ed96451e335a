using System.Text.RegularExpressions;
using Microsoft.AspNetCore.Http;
using Yarp.ReverseProxy.Forwarder;

namespace Hyperspace.Host.Endpoints.Inference.Forwarding;

/// <summary>Adjusts the headers of one forwarded request and of its response, and hands the response's body to its owner instead of YARP.</summary>
internal sealed partial class ProviderTransformer(Uri url, string? key, Func<ProviderTransformer, HttpResponseMessage, Task> respond) : HttpTransformer
{
    public override async ValueTask TransformRequestAsync(
        HttpContext httpContext,
        HttpRequestMessage proxyRequest,
        string destinationPrefix,
        CancellationToken cancellationToken
    )
    {
        await base.TransformRequestAsync(httpContext, proxyRequest, destinationPrefix, cancellationToken);
        proxyRequest.RequestUri = url;

        // The provider must read the body as the peer did.
        proxyRequest.Content!.Headers.ContentType = new("application/json");
        proxyRequest.Content.Headers.Remove("Content-Encoding");
        foreach (var name in proxyRequest.Headers.NonValidated.Select(header => header.Key).Where(name => Withheld().IsMatch(name)).ToList())
        {
            proxyRequest.Headers.Remove(name);
        }
    }

    public override async ValueTask<bool> TransformResponseAsync(
        HttpContext httpContext,
        HttpResponseMessage? proxyResponse,
        CancellationToken cancellationToken
    )
    {
        await (proxyResponse is null ? Task.CompletedTask : respond(this, proxyResponse));
        return false;
    }

    /// <summary>Copies the provider's headers, except those that belong to its connection or to the operator's session.</summary>
    public async Task CopyHeadersAsync(HttpContext context, HttpResponseMessage response)
    {
        var headers = context.Response.Headers;
        headers.CacheControl = response.Headers.NonValidated.Contains("Cache-Control") ? default : headers.CacheControl;

        // Kestrel rejects other characters, and the paid answer would be lost.
        foreach (var (name, values) in response.Headers.NonValidated.Where(header => !System.Text.Ascii.IsValid($"{header.Value}")).ToList())
        {
            response.Headers.Remove(name);
            headers[name] = Uri.EscapeDataString($"{values}");
        }

        await base.TransformResponseAsync(context, response, CancellationToken.None);
        context.Features.Get<Microsoft.AspNetCore.Http.Features.IHttpResponseFeature>()!.ReasonPhrase = null;
        headers.SetCookie = default;
        headers.ContentLength = null;
        foreach (var (name, values) in headers.Where(header => key is not null && $"{header.Value}".Contains(key, StringComparison.Ordinal)).ToList())
        {
            headers[name] = ResponseRelay.Conceal(values.ToString(), key);
        }
    }

    // These headers carry the client's credentials, or select an account, a model, an earlier response, or a destination that would receive the key.
    [GeneratedRegex(
        "auth|api.?key|cookie|organization|project|idempotency|workspace|profile|model|host|ur[li]|method|forwarded|real-ip"
            + "|^(hyperspace|x-portkey|helicone-(target|fallbacks|openai)|accept-encoding|expect|origin$)",
        RegexOptions.IgnoreCase
    )]
    private static partial Regex Withheld();
}
