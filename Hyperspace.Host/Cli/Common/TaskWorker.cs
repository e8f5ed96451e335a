using System.Collections.Concurrent;
using System.Net.WebSockets;
using System.Text.Json.Nodes;
using System.Threading.Channels;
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
    string dataDirectory,
    RecursiveServe terms,
    Func<AssignedTask, CancellationToken, Task<(JsonNode? Output, string? Error)>> execute,
    TextWriter log
)
{
    private static readonly TimeSpan RetryDelay = TimeSpan.FromMilliseconds(250);
    private static readonly TimeSpan RedeliveryTimeout = TimeSpan.FromMinutes(10);

    private readonly TaskCompletionSource _registered = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly List<Task> _executions = [];
    private readonly ConcurrentDictionary<string, RunningTask> _running = new(StringComparer.Ordinal);
    private volatile string? _connectionId;

    /// <summary>Completes when the peer first accepts the worker.</summary>
    public Task Registered => _registered.Task;

    /// <summary>Serves tasks until it is canceled, then lets the running tasks finish within the default time of <see cref="ToolDrain"/>.</summary>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        using var stop = new CancellationTokenSource();
        var serving = ReconnectAsync(stop.Token);
        await serving.WaitAsync(cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        try
        {
            if (!serving.IsCompleted && _connectionId is { } id)
            {
                await log.WriteLineAsync("Stopping when the running tasks have finished.");
                using var client = ApiClient.ForDataDirectory(dataDirectory);
                await client.CallAsync(new ToolDrain(id), CancellationToken.None);
            }
        }
        finally
        {
            await stop.CancelAsync();
            await serving;
        }
    }

    private async Task ReconnectAsync(CancellationToken cancellationToken)
    {
        string? lastError = null;
        while (!cancellationToken.IsCancellationRequested)
        {
            try
            {
                using var client = ApiClient.ForDataDirectory(dataDirectory);
                await ServeAsync(client, cancellationToken);
            }
            catch (Exception e) when (IsPeerUnavailable(e) && !cancellationToken.IsCancellationRequested)
            {
                if (_connectionId is not null || e.Message != lastError)
                {
                    await log.WriteLineAsync($"{Print.EscapeLine(e.Message)} Retrying.");
                }

                lastError = e.Message;
            }
            catch when (cancellationToken.IsCancellationRequested)
            {
                await Task.WhenAll(_executions);
                throw;
            }

            _connectionId = null;
            _running.Values.ToList().ForEach(running => running.ExpectsDelivery = true);
            await Task.Delay(RetryDelay, RealTime.Clock, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        await Task.WhenAll(_executions);
    }

    /// <summary>Returns whether an exception means that the peer did not respond, or has reported that it is temporarily unavailable.</summary>
    public static bool IsPeerUnavailable(Exception e) =>
        e is WebSocketException or HttpRequestException or CommandException { Code: null, JsonRpcCode: null } or CommandException { IsUnavailable: true };

    private async Task ServeAsync(ApiClient peer, CancellationToken cancellationToken)
    {
        await foreach (var message in peer.SubscribeAsync(terms, [typeof(AssignedTask), typeof(CancelledTask)], cancellationToken))
        {
            switch (message)
            {
                case AssignedTask task:
                    _executions.RemoveAll(execution => execution.IsCompleted);
                    _executions.Add(ExecuteTaskAsync(task, cancellationToken));
                    break;
                case CancelledTask canceled when _running.TryGetValue(canceled.TaskId, out var running):
                    await running.Cancellation.CancelAsync();
                    break;
                case ServedTaskType served:
                    _connectionId = served.ConnectionId;
                    _registered.TrySetResult();
                    await log.WriteLineAsync(
                        $"Serving '{served.TaskType}' as {served.ToolId} (audience: {served.Audience}). {served.Access} Press Ctrl-C to stop."
                    );
                    break;
            }
        }
    }

    private async Task ExecuteTaskAsync(AssignedTask task, CancellationToken cancellationToken)
    {
        var id = task.TaskId;
        using var cancellation = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        var running = new RunningTask(cancellation);
        if (_running.GetOrAdd(id, running) is var known && known != running)
        {
            // The task started before the connection was lost.
            known.Deliveries.Writer.TryWrite(true);
            known.ExpectsDelivery = false;
            return;
        }

        try
        {
            var result = await RunProgramAsync(task, cancellation.Token);
            if (!cancellation.IsCancellationRequested)
            {
                await log.WriteLineAsync($"{id}: {(result is RecursiveFail failure ? Print.EscapeLine(failure.Error) : "done")}");
                await DeliverAsync(id, running, result, cancellationToken);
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

    private async Task<IRequest<NotedTask>> RunProgramAsync(AssignedTask task, CancellationToken cancellationToken)
    {
        try
        {
            var (output, error) = await execute(task, cancellationToken);
            return error is null ? new RecursiveComplete(task.TaskId, Values.ToElement(output)) : new RecursiveFail(task.TaskId, error);
        }
        catch (ProgramFailedException e)
        {
            return new RecursiveFail(task.TaskId, e.Reason, e.IsRejected, e.Fault);
        }
        catch (Exception e) when (e is not OperationCanceledException || !cancellationToken.IsCancellationRequested)
        {
            await log.WriteLineAsync($"{task.TaskId}: {Print.EscapeLine(e.Message)}");
            return new RecursiveFail(task.TaskId, "The worker failed with an unexpected error.", Exception: HandlerFault.From(e));
        }
    }

    // A restarted peer expects a result only after it has delivered the task again. That delivery can also arrive just after the result was acknowledged.
    private async Task DeliverAsync(string id, RunningTask running, IRequest<NotedTask> result, CancellationToken cancellationToken)
    {
        while (true)
        {
            try
            {
                await SubmitResultAsync(id, result, cancellationToken);
                if (!running.ExpectsDelivery)
                {
                    return;
                }
            }
            catch (CommandException e) when (e.Code == ErrorCodes.NotFound && (running.ExpectsDelivery || running.Deliveries.Reader.Count > 0)) { }

            using var expiry = new TimedCancellation(RedeliveryTimeout, RealTime.Clock, running.Cancellation.Token);
            Task delivery = running.Deliveries.Reader.ReadAsync(expiry.Token).AsTask();
            await delivery.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (delivery.IsCanceled)
            {
                return;
            }
        }
    }

    private async Task SubmitResultAsync(string id, IRequest<NotedTask> result, CancellationToken cancellationToken)
    {
        while (true)
        {
            try
            {
                using var client = ApiClient.ForDataDirectory(dataDirectory);
                await client.CallAsync(result, cancellationToken);
                return;
            }
            catch (Exception e) when (IsPeerUnavailable(e))
            {
                await Task.Delay(RetryDelay, RealTime.Clock, cancellationToken);
            }
            catch (CommandException e) when (result is RecursiveComplete && e.Code == ErrorCodes.InvalidParams)
            {
                // Otherwise the caller would wait for the task's timeout.
                await log.WriteLineAsync($"{id}: {Print.EscapeLine(e.Message)}");
                await SubmitResultAsync(id, new RecursiveFail(id, "The program's output was rejected as invalid."), cancellationToken);
                return;
            }
        }
    }

    private sealed record RunningTask(CancellationTokenSource Cancellation)
    {
        public Channel<bool> Deliveries { get; } = System.Threading.Channels.Channel.CreateBounded<bool>(1);

        /// <summary>Whether the connection that delivered the task was lost.</summary>
        public bool ExpectsDelivery { get; set; }
    }
}
