namespace Hyperspace.Actors.Tools.Mcp;

/// <summary>Sends each request body with its length. The MCP client library sends chunks, and some servers, such as Gradio, reject them.</summary>
/// <param name="inner">The handler that sends the requests.</param>
internal sealed class ContentLengthHandler(HttpMessageHandler inner) : DelegatingHandler(inner)
{
    protected override async Task<HttpResponseMessage> SendAsync(HttpRequestMessage request, CancellationToken cancellationToken)
    {
        if (request.Content is { } content)
        {
            await content.LoadIntoBufferAsync(cancellationToken).ConfigureAwait(false);
        }

        return await base.SendAsync(request, cancellationToken).ConfigureAwait(false);
    }
}
