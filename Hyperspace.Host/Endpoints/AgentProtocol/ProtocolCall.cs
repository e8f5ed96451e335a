using System.Text.Json;
using System.Text.Json.Nodes;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Routing;
using Microsoft.Extensions.DependencyInjection;

namespace Hyperspace.Host.Endpoints.AgentProtocol;

/// <summary>A request of an Agent Protocol client.</summary>
/// <param name="Context">Of HTTP.</param>
/// <param name="Body">Its JSON; undefined when it has none.</param>
internal sealed record ProtocolCall(HttpContext Context, JsonElement Body)
{
    // Clients give up a connection that is silent for five minutes.
    private static readonly TimeSpan Silence = TimeSpan.FromSeconds(15);

    /// <summary>Answers null, where no answer at all is one without a body.</summary>
    public static JsonNode Null { get; } = new JsonObject();

    /// <summary>When the client is gone.</summary>
    public CancellationToken Aborted => Context.RequestAborted;

    /// <summary>The thread that the path names.</summary>
    public string? Thread => Named("thread");

    /// <summary>What stands in the query, as a body would have it.</summary>
    public JsonElement Query =>
        JsonSerializer.SerializeToElement(Context.Request.Query.ToDictionary(q => q.Key, q => q.Value.Count == 1 ? (object?)q.Value[0] : q.Value.ToArray()));

    /// <summary>Whether it is a client made of the protocol's OpenAPI document.</summary>
    public bool TakesOnlyJson => Context.Request.Headers.Accept.ToString().Contains("application/json", StringComparison.OrdinalIgnoreCase);

    /// <summary>A service of the peer.</summary>
    public T Get<T>()
        where T : notnull => Context.RequestServices.GetRequiredService<T>();

    /// <summary>A part of the path; a slash in it is escaped by the client, and left so by the server.</summary>
    public string? Named(string name) => (Context.GetRouteValue(name) as string)?.Replace("%2F", "/", StringComparison.OrdinalIgnoreCase);

    /// <summary>
    /// Waits until work has ended, however it does, and meanwhile sends something that means nothing now and then. The work ends when the client is gone.
    /// </summary>
    public async Task UntilAsync(Task work, string nothing, string contentType)
    {
        while (await Task.WhenAny(work, Task.Delay(Silence, Aborted)) != work && !Aborted.IsCancellationRequested)
        {
            await WriteAsync(nothing, contentType);
        }

        await work.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    /// <summary>Sends a part of the answer, at once.</summary>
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
