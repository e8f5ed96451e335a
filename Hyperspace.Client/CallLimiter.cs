using System.Collections.Concurrent;
using Hyperspace.Client.Api;

namespace Hyperspace.Client;

/// <summary>Holds back the tool calls of a burst that would exceed the peer's limit of concurrent requests. This type is thread-safe.</summary>
internal sealed class CallLimiter
{
    private const int MaxCallsPerTool = 512;
    private const int MaxRemoteCalls = 96;

    // Each tool has its own line, so that a busy tool delays neither another tool nor the calls that its own function makes.
    private readonly ConcurrentDictionary<string, SemaphoreSlim> _lines = new(StringComparer.Ordinal);

    /// <summary>Waits for a request's turn, which lasts until the result is disposed. Returns null for a request that needs no turn.</summary>
    public async ValueTask<IDisposable?> WaitAsync(IRequest request, bool isRemote, CancellationToken cancellationToken)
    {
        if (request is not ToolInvoke call)
        {
            return null;
        }

        var line = isRemote ? _lines.GetOrAdd("", _ => new(MaxRemoteCalls)) : _lines.GetOrAdd($"{call.ToolId}", _ => new(MaxCallsPerTool));
        await line.WaitAsync(cancellationToken).ConfigureAwait(false);
        return new Turn(line);
    }

    private sealed class Turn(SemaphoreSlim line) : IDisposable
    {
        public void Dispose() => line.Release();
    }
}
