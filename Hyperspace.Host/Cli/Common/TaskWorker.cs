using System.Collections.Concurrent;
using System.Net.WebSockets;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Client;
using Hyperspace.Client.Api;
using Hyperspace.Contracts;
using Hyperspace.Host.Api;
using Hyperspace.Host.Common;
using Hyperspace.Libp2p;

namespace Hyperspace.Host.Cli.Common;

/// <summary>
/// Runs a program for each task, and reconnects when the peer restarts. A restart does not interrupt a running program. The program's result is
/// submitted once the peer is available again.
/// </summary>
internal sealed class TaskWorker(
    string data,
    RecursiveServe terms,
    Func<AssignedTask, CancellationToken, Task<(JsonNode? Output, string? Error)>> execute,
    TextWriter log
)
{
    private static readonly TimeSpan RetryDelay = TimeSpan.FromSeconds(2);

    private readonly TaskCompletionSource _registered = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly List<Task> _executions = [];
    private readonly ConcurrentDictionary<string, CancellationTokenSource> _running = new(StringComparer.Ordinal);

    /// <summary>Completes when the peer first accepts the worker.</summary>
    public Task Registered => _registered.Task;

    /// <summary>Serves tasks until it is canceled, then waits for the running tasks to stop.</summary>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        while (!cancellationToken.IsCancellationRequested)
        {
            try
            {
                using var client = ApiClient.ForDataDirectory(data);
                await ServeAsync(client, cancellationToken);
            }
            catch (Exception e) when (IsPeerUnavailable(e) && !cancellationToken.IsCancellationRequested)
            {
                await log.WriteLineAsync($"{Print.EscapeLine(e.Message)} Retrying.");
            }
            catch when (cancellationToken.IsCancellationRequested)
            {
                await Task.WhenAll(_executions);
                throw;
            }

            await Task.Delay(RetryDelay, RealTime.Clock, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        await Task.WhenAll(_executions);
    }

    /// <summary>
    /// Returns whether an exception means that the peer is temporarily unavailable. Returns false if the exception has an error code, because an error code
    /// shows that the peer responded.
    /// </summary>
    private static bool IsPeerUnavailable(Exception e) => e is WebSocketException or HttpRequestException or CommandException { Code: null };

    private async Task ServeAsync(ApiClient peer, CancellationToken cancellationToken)
    {
        using var socket = new ClientWebSocket();
        await peer.ConnectAsync(socket, cancellationToken);
        var call = new JsonObject
        {
            ["jsonrpc"] = "2.0",
            ["id"] = 1,
            ["method"] = "recursive.serve",
            ["params"] = JsonSerializer.SerializeToNode(terms, ApiJson.Options),
        };
        await socket.SendAsync(Encoding.UTF8.GetBytes(call.ToJsonString()), WebSocketMessageType.Text, endOfMessage: true, cancellationToken);
        while (await ReceiveAsync(socket, cancellationToken) is { } message)
        {
            if (message["error"] is { } error)
            {
                throw new CommandException(error["message"]!.GetValue<string>(), error["data"]?["code"]?.GetValue<string>() ?? ErrorCodes.Internal)
                {
                    JsonRpcCode = error["code"]?.GetValue<int>(),
                };
            }

            var parameters = message["params"];
            switch (message["method"]?.GetValue<string>())
            {
                case "recursive.task":
                    _executions.RemoveAll(execution => execution.IsCompleted);
                    _executions.Add(ExecuteTaskAsync(parameters.Deserialize<AssignedTask>(ApiJson.Options)!, cancellationToken));
                    break;
                case "recursive.cancelled" when _running.TryGetValue(parameters!["taskId"]!.GetValue<string>(), out var running):
                    await running.CancelAsync();
                    break;
                case null when message["result"] is { } served:
                    _registered.TrySetResult();
                    await log.WriteLineAsync(
                        $"Serving '{served["taskType"]}' as {served["toolId"]} (audience: {served["audience"]}). {served["access"]} Press Ctrl-C to stop."
                    );
                    break;
            }
        }
    }

    private async Task ExecuteTaskAsync(AssignedTask task, CancellationToken cancellationToken)
    {
        var id = task.TaskId;
        using var cancellation = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        if (!_running.TryAdd(id, cancellation))
        {
            // The task started before the connection was lost and is still running.
            return;
        }

        try
        {
            var (output, error) = await execute(task, cancellation.Token);
            if (!cancellation.IsCancellationRequested)
            {
                await log.WriteLineAsync($"{id}: {(error is null ? "done" : Print.EscapeLine(error))}");
                await SubmitResultAsync(id, output, error, cancellationToken);
            }
        }
        catch (Exception e) when (e is CommandException or OperationCanceledException)
        {
            await log.WriteLineAsync($"{id}: {Print.EscapeLine(e.Message)}");
        }
        finally
        {
            _running.TryRemove(id, out _);
        }
    }

    private async Task SubmitResultAsync(string id, JsonNode? output, string? error, CancellationToken cancellationToken)
    {
        var (method, name, value) = error is null ? ("recursive.complete", "output", output) : ("recursive.fail", "error", (JsonNode?)error);
        while (true)
        {
            try
            {
                using var client = ApiClient.ForDataDirectory(data);
                await client.CallAsync(method, new JsonObject { ["taskId"] = id, [name] = value?.DeepClone() }, cancellationToken);
                return;
            }
            catch (Exception e) when (IsPeerUnavailable(e))
            {
                await Task.Delay(RetryDelay, RealTime.Clock, cancellationToken);
            }
            catch (CommandException e) when (error is null && e.Code == ErrorCodes.InvalidParams)
            {
                // Otherwise the caller would wait for the task's timeout.
                await log.WriteLineAsync($"{id}: {Print.EscapeLine(e.Message)}");
                await SubmitResultAsync(id, null, "The program's output was rejected as invalid.", cancellationToken);
                return;
            }
        }
    }

    private static async Task<JsonNode?> ReceiveAsync(ClientWebSocket socket, CancellationToken cancellationToken)
    {
        using var message = new MemoryStream();
        var buffer = new byte[16 * 1024];
        while (true)
        {
            var part = await socket.ReceiveAsync(buffer.AsMemory(), cancellationToken);
            if (part.MessageType == WebSocketMessageType.Close)
            {
                return null;
            }

            message.Write(buffer, 0, part.Count);
            if (part.EndOfMessage)
            {
                return StrictJson.ParseNode(message.ToArray());
            }
        }
    }
}
