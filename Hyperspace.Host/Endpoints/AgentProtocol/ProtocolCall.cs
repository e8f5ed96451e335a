using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Host.Common;
using Hyperspace.Libp2p;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Routing;
using Microsoft.Extensions.DependencyInjection;

namespace Hyperspace.Host.Endpoints.AgentProtocol;

/// <summary>A request from an Agent Protocol client.</summary>
/// <param name="Context">The HTTP context.</param>
/// <param name="Body">The JSON body, or an undefined element if the request has no body.</param>
internal sealed record ProtocolCall(HttpContext Context, JsonElement Body)
{
    // Clients close a connection that is idle for five minutes.
    private static readonly TimeSpan KeepAliveInterval = TimeSpan.FromSeconds(15);

    /// <summary>
    /// A sentinel value that a handler returns to respond with the JSON literal <c>null</c>. A handler that returns a C# null reference instead sends a
    /// response without a body.
    /// </summary>
    public static JsonNode Null { get; } = new JsonObject();

    /// <summary>A token that is canceled when the client disconnects.</summary>
    public CancellationToken Aborted => Context.RequestAborted;

    /// <summary>The thread id from the path, or null if the path has none.</summary>
    public string? ThreadId => GetPathParameter("thread");

    /// <summary>The query string parameters as a JSON object, in the same shape as a request body. Empty parameters are omitted.</summary>
    public JsonElement Query
    {
        get
        {
            var parameters = new Dictionary<string, object?>();
            foreach (var (name, values) in Context.Request.Query.Where(parameter => parameter.Value != ""))
            {
                parameters.Add(name, values.Count == 1 ? values[0] : values.ToArray());
            }

            return JsonSerializer.SerializeToElement(parameters);
        }
    }

    /// <summary>
    /// Whether the Accept header explicitly lists JSON. Clients generated from the protocol's OpenAPI document send such a header, and LangGraph clients do
    /// not.
    /// </summary>
    public bool AcceptsOnlyJson => Context.Request.Headers.Accept.ToString().Contains("application/json", StringComparison.OrdinalIgnoreCase);

    /// <summary>Whether a client that joins a run requested that the run be canceled when the client disconnects.</summary>
    public bool CancelsJoinedRun => RequestFields.ParseFlag(Query.FindMember("cancel_on_disconnect")) == true;

    /// <summary>Resolves a service from the request's service provider.</summary>
    public T Get<T>()
        where T : notnull => Context.RequestServices.GetRequiredService<T>();

    /// <summary>Returns a path parameter with slashes decoded. Clients escape slashes, and the server does not unescape them.</summary>
    public string? GetPathParameter(string name) => (Context.GetRouteValue(name) as string)?.Replace("%2F", "/", StringComparison.OrdinalIgnoreCase);

    /// <summary>
    /// Waits for an asynchronous operation to complete or fail, and periodically sends keep-alive text in the meantime. The caller must ensure that the
    /// operation ends when the client disconnects.
    /// </summary>
    public async Task WaitWithKeepAliveAsync(Task work, string keepAliveText, string contentType)
    {
        while (true)
        {
            var first = await Task.WhenAny(work, Task.Delay(KeepAliveInterval, RealTime.Clock, Aborted));
            if (first == work || Aborted.IsCancellationRequested)
            {
                break;
            }

            await WriteAsync(keepAliveText, contentType);
        }

        await work.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    /// <summary>Writes part of the response and flushes it immediately.</summary>
    public async Task WriteAsync(string text, string contentType)
    {
        if (!Context.Response.HasStarted)
        {
            Context.Response.ContentType = contentType;
        }

        await Context.Response.WriteAsync(text, Aborted);
        await Context.Response.Body.FlushAsync(Aborted);
    }
}
