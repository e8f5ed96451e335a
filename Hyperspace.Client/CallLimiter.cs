using System.Collections.Concurrent;
using Hyperspace.Client.Api;

namespace Hyperspace.Client;

/// <summary>Holds back the tool calls and tasks of a burst that would exceed the peer's limit of concurrent requests. This type is thread-safe.</summary>
internal sealed class CallLimiter
{
    private const int MaxCallsPerTool = 512;
    private const int MaxRemoteCalls = 96;
    private const int MaxRemoteTasks = 64;

    // Each tool has its own line, so that a busy tool delays neither another tool nor the calls that its own function makes.
    private readonly ConcurrentDictionary<string, SemaphoreSlim> _lines = new(StringComparer.Ordinal);

    /// <summary>Waits for a request's turn, which lasts until the result is disposed. Returns null for a request that needs no turn.</summary>
    public async ValueTask<IDisposable?> WaitAsync(IRequest request, bool isRemote, CancellationToken cancellationToken)
    {
        var line = request switch
        {
            ToolInvoke when isRemote => _lines.GetOrAdd("", _ => new(MaxRemoteCalls)),
            ToolInvoke call => _lines.GetOrAdd($"{call.ToolId}", _ => new(MaxCallsPerTool)),

            // A subtask must not wait behind the task whose handler awaits it.
            RecursiveRun run when run.SessionId?.Split('_') is ["ses", "task" or "work", ..] => null,
            RecursiveRun when isRemote => _lines.GetOrAdd("remote tasks", _ => new(MaxRemoteTasks)),
            RecursiveRun run => _lines.GetOrAdd($"task {run.TaskType} {run.Wait}", _ => new(MaxCallsPerTool)),
            _ => null,
        };
        if (line is null)
        {
            return null;
        }

        await line.WaitAsync(cancellationToken).ConfigureAwait(false);
        return new Turn(line);
    }

    private sealed class Turn(SemaphoreSlim line) : IDisposable
    {
        public void Dispose() => line.Release();
    }
}
