using System.Collections.Concurrent;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Contracts.Tools;
using ModelContextProtocol.Protocol;

namespace Hyperspace.Actors.Tools.Mcp;

/// <summary>Routes a connection's progress notifications to the calls that requested them. This type is thread-safe.</summary>
internal sealed class McpProgressListeners
{
    private readonly ConcurrentDictionary<string, Listener> _listeners = new(StringComparer.Ordinal);

    /// <summary>Adds a listener and returns its progress token.</summary>
    public string Add(Action<ToolProgress> onProgress)
    {
        var token = Guid.NewGuid().ToString("N");
        _listeners[token] = new Listener(onProgress);
        return token;
    }

    public void Remove(string token) => _listeners.TryRemove(token, out _);

    /// <summary>Handles <c>notifications/progress</c>. A malformed notification is dropped.</summary>
    public ValueTask OnNotification(JsonRpcNotification notification, CancellationToken cancellationToken)
    {
        if (notification.Params is not JsonObject fields)
        {
            return ValueTask.CompletedTask;
        }

        var token = fields["progressToken"]?.ToString() ?? "";
        if (_listeners.TryGetValue(token, out var listener) && ReadProgress(fields) is { } progress)
        {
            listener.Report(progress);
        }

        return ValueTask.CompletedTask;
    }

    private static ToolProgress? ReadProgress(JsonObject fields) =>
        ProgressReports.Create(GetNumber(fields["progress"]), GetNumber(fields["total"]), fields["message"]?.ToString());

    private static double GetNumber(JsonNode? node) => node is JsonValue value && value.TryGetValue(out double number) ? number : double.NaN;

    private sealed class Listener(Action<ToolProgress> onProgress)
    {
        private readonly Lock _gate = new();
        private double _last = double.NegativeInfinity;

        // The SDK runs notification handlers concurrently, so an older report can arrive after a newer one.
        public void Report(ToolProgress progress)
        {
            lock (_gate)
            {
                if (progress.Progress >= _last)
                {
                    _last = progress.Progress;
                    onProgress(progress);
                }
            }
        }
    }
}
