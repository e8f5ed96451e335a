using System.Collections.Concurrent;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Contracts;
using Hyperspace.Host.Common;
using Hyperspace.Host.Endpoints.Mcp;

namespace Hyperspace.Host.Cli.Mcp;

/// <summary>
/// The stdio transport of <c>hyperspace mcp</c>. It reads one JSON-RPC message per line and forwards the messages to a running peer's <c>/mcp</c> endpoint.
/// Only the handshake is answered by the proxy itself. The proxy writes nothing but JSON-RPC messages to the output.
/// </summary>
/// <param name="input">The reader for messages from the client.</param>
/// <param name="output">The stream for messages to the client.</param>
/// <param name="peer">The forwarder that sends requests to the peer.</param>
internal sealed class McpStdioProxy(TextReader input, Stream output, McpForwarder peer)
{
    private const int MaxInFlight = 256;
    private const int ParseError = -32700;

    private readonly SemaphoreSlim _writeLock = new(1);
    private readonly SemaphoreSlim _inFlightSlots = new(MaxInFlight);
    private readonly ConcurrentDictionary<string, CancellationTokenSource> _inFlight = new(StringComparer.Ordinal);
    private string? _revision;

    /// <summary>Serves requests until the input ends and all in-flight requests have completed.</summary>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        var calls = new ConcurrentDictionary<Task, bool>();
        while (await input.ReadLineAsync(cancellationToken) is { } line)
        {
            if (string.IsNullOrWhiteSpace(line))
            {
                continue;
            }

            await _inFlightSlots.WaitAsync(cancellationToken);
            var call = ServeAsync(line, cancellationToken);
            calls[call] = true;
            _ = call.ContinueWith(
                ended =>
                {
                    _inFlightSlots.Release();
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
            message = StrictJson.ParseNode(line) as JsonObject ?? throw new JsonException("Expected a JSON object.");
        }
        catch (JsonException e)
        {
            await RespondAsync(
                null,
                "error",
                new JsonObject { ["code"] = ParseError, ["message"] = $"Parse error: each line must be one JSON-RPC message. {e.Message}" }
            );
            return;
        }

        var (method, id) = ((message["method"] as JsonValue)?.ToString(), message["id"]);
        switch (method)
        {
            case "initialize":
                var handshake = McpHandshake.CreateInitializeResult((message["params"]?["protocolVersion"] as JsonValue)?.ToString());
                _revision = handshake["protocolVersion"]!.ToString();
                await RespondAsync(id, "result", handshake);
                return;
            case "server/discover":
                await RespondAsync(id, "result", McpHandshake.CreateDiscoverResult());
                return;
            case "ping":
                await RespondAsync(id, "result", []);
                return;
            case "notifications/cancelled":
                if (message["params"]?["requestId"] is { } cancelled && _inFlight.TryGetValue(cancelled.ToJsonString(), out var call))
                {
                    await call.CancelAsync();
                }

                return;
            case null or "notifications/initialized":
                return;
        }

        using var cancel = CancellationTokenSource.CreateLinkedTokenSource(stopping);
        var key = id?.ToJsonString() ?? "";
        _inFlight[key] = cancel;
        try
        {
            await foreach (var response in peer.SendAsync(message, method, _revision, cancel.Token))
            {
                await WriteAsync(response);
            }
        }
        catch (OperationCanceledException) when (cancel.IsCancellationRequested)
        {
            // A canceled request gets no response.
        }
        catch (PeerUnreachableException e) when (id is not null)
        {
            await RespondAsync(id, "error", new JsonObject { ["code"] = -32000, ["message"] = e.Message });
        }
        finally
        {
            _inFlight.TryRemove(new KeyValuePair<string, CancellationTokenSource>(key, cancel));
        }
    }

    private Task RespondAsync(JsonNode? id, string member, JsonObject value) =>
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
        await _writeLock.WaitAsync();
        try
        {
            await output.WriteAsync(bytes);
            await output.FlushAsync();
        }
        finally
        {
            _writeLock.Release();
        }
    }
}
