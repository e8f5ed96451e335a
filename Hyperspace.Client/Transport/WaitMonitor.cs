using System.Text.Json.Nodes;
using Hyperspace.Client.Api;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Client.Transport;

/// <summary>
/// Logs why the tasks for which the client waits are blocked. For each kind of work, it polls one task: the newest, which waits the longest. This type is
/// thread-safe.
/// </summary>
/// <param name="send">Sends a request once, without waiting for the peer.</param>
/// <param name="log">Receives the warnings.</param>
internal sealed class WaitMonitor(Func<IRequest, Task<JsonNode?>> send, ILogger log)
{
    private const int MaxRememberedReasons = 256;
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(3);

    private readonly Lock _gate = new();
    private readonly Dictionary<string, LinkedList<Wait>> _waits = new(StringComparer.Ordinal);
    private readonly HashSet<string> _logged = new(StringComparer.Ordinal);

    /// <summary>Watches the task of a request while that request runs. A <see cref="RecursiveRun"/> must have its idempotency key.</summary>
    public async Task<T> WatchAsync<T>(IRequest request, Func<Task<T>> wait)
    {
        var kind = request is RecursiveRun run ? GetKind(run) : "";
        var entry = new LinkedListNode<Wait>(new(request) { TaskId = (request as RecursiveGet)?.TaskId });
        lock (_gate)
        {
            var isFirst = _waits.TryAdd(kind, []);
            _waits[kind].AddLast(entry);
            if (isFirst)
            {
                _ = PollAsync(kind);
            }
        }

        try
        {
            return await wait().ConfigureAwait(false);
        }
        finally
        {
            lock (_gate)
            {
                entry.List!.Remove(entry);
            }
        }
    }

    private static string GetKind(RecursiveRun run) =>
        string.Join(' ', (run.Plan?.Steps ?? []).Select(step => step.TaskType ?? step.Tool).Distinct().Prepend(run.Worker).Prepend(run.TaskType));

    private async Task PollAsync(string kind)
    {
        await Task.Delay(Interval, ClientConnection.Clock).ConfigureAwait(false);
        while (FindNewest(kind) is { } wait)
        {
            await CheckAsync(wait).ConfigureAwait(false);
            await Task.Delay(Interval, ClientConnection.Clock).ConfigureAwait(false);
        }
    }

    private Wait? FindNewest(string kind)
    {
        lock (_gate)
        {
            var newest = _waits[kind].Last?.Value;
            if (newest is null)
            {
                _waits.Remove(kind);
            }

            return newest;
        }
    }

    private async Task CheckAsync(Wait wait)
    {
        try
        {
            // The task's ID is unknown at first, but its idempotency key returns the same task.
            wait.TaskId ??= (string?)(await send((RecursiveRun)wait.Request with { Wait = false }).ConfigureAwait(false))!["taskId"];
            var task = await send(new RecursiveGet(wait.TaskId!, ProgressOnly: true)).ConfigureAwait(false);
            if ((string?)task!["progress"]?["waitReason"] is { } reason && IsNew(reason))
            {
                log.TaskBlocked(wait.TaskId!, reason);
            }
        }
        catch (Exception e) when (e is HyperspaceException or ObjectDisposedException or OperationCanceledException)
        {
            // The task's own request reports any failure.
            log.ProgressUnavailable(e.Message);
        }
    }

    private bool IsNew(string reason)
    {
        lock (_gate)
        {
            return _logged.Count < MaxRememberedReasons && _logged.Add(reason);
        }
    }

    private sealed record Wait(IRequest Request)
    {
        public string? TaskId { get; set; }
    }
}
