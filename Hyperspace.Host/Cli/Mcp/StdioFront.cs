using System.Collections.Concurrent;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Contracts;
using Hyperspace.Host.Common;
using Hyperspace.Host.Endpoints.Mcp;

namespace Hyperspace.Host.Cli.Mcp;

/// <summary>
/// <c>hyperspace mcp</c>: MCP over standard input and output, a JSON-RPC message a line, in front of a running peer's <c>/mcp</c>. It greets by
/// itself; everything else is the peer's to answer. Nothing but messages is ever written to the output.
/// </summary>
/// <param name="input">Messages of the client.</param>
/// <param name="output">Messages for the client.</param>
/// <param name="peer">Answers them.</param>
internal sealed class StdioFront(TextReader input, Stream output, McpForwarder peer)
{
    private const int MaxUnderway = 256;
    private const int ParseError = -32700;

    private readonly SemaphoreSlim _writing = new(1);
    private readonly SemaphoreSlim _places = new(MaxUnderway);
    private readonly ConcurrentDictionary<string, CancellationTokenSource> _underway = new(StringComparer.Ordinal);
    private string? _revision;

    /// <summary>Serves until the input ends and everything was answered.</summary>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        var calls = new ConcurrentDictionary<Task, bool>();
        while (await input.ReadLineAsync(cancellationToken) is { } line)
        {
            if (string.IsNullOrWhiteSpace(line))
            {
                continue;
            }

            await _places.WaitAsync(cancellationToken);
            var call = ServeAsync(line, cancellationToken);
            calls[call] = true;
            _ = call.ContinueWith(
                ended =>
                {
                    _places.Release();
                    calls.TryRemove(ended, out _);
                },
                CancellationToken.None,
                TaskContinuationOptions.ExecuteSynchronously,
                TaskScheduler.Default
            );
        }

        await Task.WhenAll(calls.Keys);
    }

    private async Task ServeAsync(string line, CancellationToken stopping)
    {
        JsonObject message;
        try
        {
            message = StrictJson.ParseNode(line) as JsonObject ?? throw new JsonException("A message is an object.");
        }
        catch (JsonException e)
        {
            await AnswerAsync(null, "error", new JsonObject { ["code"] = ParseError, ["message"] = $"A line is one JSON-RPC message: {e.Message}" });
            return;
        }

        var (method, id) = ((message["method"] as JsonValue)?.ToString(), message["id"]);
        switch (method)
        {
            case "initialize":
                var greeting = McpGreeting.Initialized((message["params"]?["protocolVersion"] as JsonValue)?.ToString());
                _revision = greeting["protocolVersion"]!.ToString();
                await AnswerAsync(id, "result", greeting);
                return;
            case "server/discover":
                await AnswerAsync(id, "result", McpGreeting.Discovered());
                return;
            case "ping":
                await AnswerAsync(id, "result", []);
                return;
            case "notifications/cancelled":
                if (message["params"]?["requestId"] is { } cancelled && _underway.TryGetValue(cancelled.ToJsonString(), out var call))
                {
                    await call.CancelAsync();
                }

                return;
            case null or "notifications/initialized":
                return;
        }

        using var cancel = CancellationTokenSource.CreateLinkedTokenSource(stopping);
        var key = id?.ToJsonString() ?? "";
        _underway[key] = cancel;
        try
        {
            await foreach (var answer in peer.SendAsync(message, method, _revision, cancel.Token))
            {
                await WriteAsync(answer);
            }
        }
        catch (OperationCanceledException) when (cancel.IsCancellationRequested)
        {
            // Whoever cancels a request wants no answer to it.
        }
        catch (PeerUnreachableException e) when (id is not null)
        {
            await AnswerAsync(id, "error", new JsonObject { ["code"] = -32000, ["message"] = e.Message });
        }
        finally
        {
            _underway.TryRemove(new KeyValuePair<string, CancellationTokenSource>(key, cancel));
        }
    }

    private Task AnswerAsync(JsonNode? id, string member, JsonObject value) =>
        WriteAsync(
            new JsonObject
            {
                ["jsonrpc"] = "2.0",
                ["id"] = id?.DeepClone(),
                [member] = value,
            }.ToJsonString(JsonText.Plain)
        );

    private async Task WriteAsync(string message)
    {
        var bytes = Encoding.UTF8.GetBytes(message + "\n");
        await _writing.WaitAsync();
        try
        {
            await output.WriteAsync(bytes);
            await output.FlushAsync();
        }
        finally
        {
            _writing.Release();
        }
    }
}
