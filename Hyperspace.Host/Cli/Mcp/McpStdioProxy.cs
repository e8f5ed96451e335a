using System.Collections.Concurrent;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Contracts;
using Hyperspace.Host.Common;
using Hyperspace.Host.Endpoints.Mcp;
using Hyperspace.Libp2p;

namespace Hyperspace.Host.Cli.Mcp;

/// <summary>
/// The stdio transport of <c>hyperspace mcp</c>. It reads one JSON-RPC message per line and forwards the messages to a running peer's <c>/mcp</c> endpoint.
/// Requests that clients send at startup do not wait for the peer. The proxy writes nothing but JSON-RPC messages to the output.
/// </summary>
/// <param name="input">The reader for messages from the client.</param>
/// <param name="output">The stream for messages to the client.</param>
/// <param name="peer">The forwarder that sends requests to the peer.</param>
/// <param name="time">The clock for timeouts and progress notifications.</param>
internal sealed class McpStdioProxy(TextReader input, Stream output, McpForwarder peer, TimeProvider time)
{
    private const int MaxInFlight = 256;
    private const int ParseError = -32700;
    private const int ServerError = -32000;
    private static readonly TimeSpan ProgressInterval = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan CancelAllTimeout = TimeSpan.FromSeconds(5);

    private readonly SemaphoreSlim _writeLock = new(1);
    private readonly SemaphoreSlim _inFlightSlots = new(MaxInFlight);
    private readonly ConcurrentDictionary<string, CancellationTokenSource> _inFlight = new(StringComparer.Ordinal);
    private string? _revision;

    // Completes when the peer has received the cancellations so far. A repeated call must not overtake the cancellation of the first call.
    private Task _cancellations = Task.CompletedTask;

    /// <summary>Serves requests until the input ends and all in-flight requests have completed.</summary>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        await using var lists = new McpListResponder(peer, NotifyAsync, time);
        var calls = new ConcurrentDictionary<Task, bool>();
        while (await input.ReadLineAsync(cancellationToken) is { } line)
        {
            if (string.IsNullOrWhiteSpace(line))
            {
                continue;
            }

            await _inFlightSlots.WaitAsync(cancellationToken);
            var call = ServeAsync(line, lists, cancellationToken);
            calls[call] = true;
            call.OnFailure(e => Terminal.Error.WriteLine($"Failed to serve an MCP request. {e}"));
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

    /// <summary>Cancels the requests that had no response when <see cref="RunAsync"/> was canceled. Otherwise they only lose their connections.</summary>
    public async Task CancelAllAsync()
    {
        using var timeout = new CancellationTokenSource(CancelAllTimeout, time);
        if (!_inFlight.IsEmpty && await peer.IsReadyAsync(CancellationToken.None))
        {
            await Task.WhenAll(
                _inFlight.Keys.Except([""]).Select(id => ForwardCancellationAsync(StrictJson.ParseNode(id)!, Task.CompletedTask, timeout.Token))
            );
        }
    }

    private async Task ServeAsync(string line, McpListResponder lists, CancellationToken stopping)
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

        var method = (message["method"] as JsonValue)?.ToString();
        var id = message["id"];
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
            // The peer sends no log messages, so the level has no effect.
            case "ping" or "logging/setLevel":
                await RespondAsync(id, "result", []);
                return;
            case "subscriptions/listen" when id is not null:
                if (!await lists.SubscribeAsync(id, (message["params"] as JsonObject)?["notifications"] as JsonObject))
                {
                    await RespondAsync(id, "error", new JsonObject { ["code"] = ServerError, ["message"] = "Too many subscriptions. Cancel one first." });
                }

                return;
            case "notifications/cancelled":
                if (message["params"]?["requestId"] is { } cancelled)
                {
                    lists.Unsubscribe(cancelled);
                    await CancelAsync(cancelled, stopping);
                }

                return;
            case null or "notifications/initialized":
                return;
        }

        await ForwardAsync(message, method, id, lists, stopping);
    }

    private async Task CancelAsync(JsonNode requestId, CancellationToken stopping)
    {
        var forwarded = ForwardCancellationAsync(requestId, _cancellations, stopping);
        _cancellations = forwarded;
        if (_inFlight.TryGetValue(requestId.ToJsonString(), out var call))
        {
            await call.CancelAsync();
        }

        await forwarded;
    }

    private async Task ForwardAsync(JsonObject message, string method, JsonNode? id, McpListResponder lists, CancellationToken stopping)
    {
        using var cancel = CancellationTokenSource.CreateLinkedTokenSource(stopping);
        var key = id?.ToJsonString() ?? "";
        _inFlight[key] = cancel;
        try
        {
            if (id is not null && McpListResponder.Handles(method))
            {
                await lists.RespondAsync(message, method, _revision, answer => WriteAsync(answer.ToJsonString(JsonText.Plain)), cancel.Token);
                return;
            }

            if (!peer.HasFoundPeer && McpForwarder.GetMeta(message)?["progressToken"] is { } progressToken)
            {
                await WaitForPeerAsync(progressToken, cancel.Token);
            }

            await _cancellations.WaitAsync(cancel.Token);
            await peer.SendAsync(message, method, _revision, WriteAsync, cancel.Token);
        }
        catch (OperationCanceledException) when (cancel.IsCancellationRequested)
        {
            // A canceled request gets no response.
        }
        catch (PeerUnreachableException e) when (id is not null)
        {
            await RespondAsync(id, "error", new JsonObject { ["code"] = ServerError, ["message"] = e.Message });
        }
        finally
        {
            if (!stopping.IsCancellationRequested)
            {
                _inFlight.TryRemove(new KeyValuePair<string, CancellationTokenSource>(key, cancel));
            }
        }
    }

    /// <summary>
    /// Forwards a cancellation to the peer. Even a peer that has already responded needs the cancellation, so that it retains the result for a retry.
    /// </summary>
    private async Task ForwardCancellationAsync(JsonNode requestId, Task earlier, CancellationToken stopping)
    {
        const string method = "notifications/cancelled";
        var message = new JsonObject
        {
            ["jsonrpc"] = "2.0",
            ["method"] = method,
            ["params"] = new JsonObject { ["requestId"] = requestId.DeepClone() },
        };
        await earlier;
        try
        {
            if (peer.HasFoundPeer)
            {
                await peer.SendAsync(message, method, revision: null, _ => Task.CompletedTask, stopping);
            }
        }
        catch (Exception e) when (e is PeerUnreachableException or OperationCanceledException)
        {
            // A notification has no response. The next request reports that the peer is unreachable.
        }
    }

    /// <summary>Reports progress until the peer has started. Clients such as opencode extend a call's timeout with each notification.</summary>
    private async Task WaitForPeerAsync(JsonNode progressToken, CancellationToken cancellationToken)
    {
        var started = peer.StartAsync(cancellationToken);
        for (var count = 1; await Task.WhenAny(started, Task.Delay(ProgressInterval, time, CancellationToken.None)) != started; count++)
        {
            // Progress must increase, so these values stay below the first one that the peer reports.
            var progress = new JsonObject
            {
                ["progressToken"] = progressToken.DeepClone(),
                ["progress"] = Endpoints.Mcp.CallProgress.MinProgress * (count / (count + 1.0)),
                ["message"] = "The Hyperspace peer is starting.",
            };
            await NotifyAsync("notifications/progress", progress);
        }

        await started;
    }

    private Task NotifyAsync(string method, JsonObject parameters) =>
        WriteAsync(
            new JsonObject
            {
                ["jsonrpc"] = "2.0",
                ["method"] = method,
                ["params"] = parameters,
            }.ToJsonString(JsonText.Plain)
        );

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
