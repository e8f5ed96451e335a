using System.Net.Http.Json;
using System.Security.Cryptography;
using System.Text;
using System.Text.Json.Nodes;
using Hyperspace.Client;
using Hyperspace.Tests.Network;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;

namespace Hyperspace.Tests.Interop.Sdks;

/// <summary>Forwards an agent's requests to a peer, and injects faults. With the status 504, the peer has handled the request.</summary>
/// <param name="peer">The peer.</param>
/// <param name="token">The agent's token.</param>
/// <param name="getStatus">Returns the status of all responses from a task's request for lessons on.</param>
internal sealed class FaultyBalancer(TestPeer peer, string token, Func<string, Task<int>> getStatus)
{
    public const int Hang = 0;

    private volatile int _status = StatusCodes.Status200OK;

    public void Map(WebApplication app)
    {
        app.MapGet(ListenerProof.Path, Prove);
        app.MapPost("/rpc", ForwardAsync);
    }

    private void Prove(HttpContext context, string nonce) =>
        context.Response.Headers[ListenerProof.Header] = ListenerProof.Compute(
            SHA256.HashData(Encoding.UTF8.GetBytes(token)),
            $"127.0.0.1:{context.Connection.LocalPort}",
            nonce
        );

    private async Task<IResult> ForwardAsync(JsonObject call, CancellationToken aborted)
    {
        if (call["params"]!["run"] is null && call["params"]!["task"] is { } task)
        {
            _status = await getStatus($"{task}");
        }

        var status = _status;
        if (status is not (StatusCodes.Status200OK or StatusCodes.Status504GatewayTimeout))
        {
            return status == Hang ? await new TaskCompletionSource<IResult>().Task.WaitAsync(aborted) : Results.StatusCode(status);
        }

        using var http = peer.CreateHttpClient();
        http.DefaultRequestHeaders.Authorization = new("Bearer", token);
        using var response = await http.PostAsJsonAsync("rpc", call, aborted);

        // A real comparison would begin only after 50 conversations.
        var body = (await response.Content.ReadAsStringAsync(aborted)).Replace("\"share\":0", "\"share\":0.1", StringComparison.Ordinal);
        return Results.Text(body, "application/json", statusCode: Math.Max(status, (int)response.StatusCode));
    }
}
