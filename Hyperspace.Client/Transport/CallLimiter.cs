using Hyperspace.Client.Api;

namespace Hyperspace.Client.Transport;

/// <summary>Holds back the requests of a burst. Each method, tool and task type has its own line, so none delays another. This type is thread-safe.</summary>
internal sealed class CallLimiter(PeerRoute route)
{
    private const int MaxShortRequests = 32;
    private const int MaxLongRequests = 512;
    private const int MaxLongHttpsRequests = 96;

    private readonly Dictionary<string, (SemaphoreSlim Slots, int Users)> _lines = new(StringComparer.Ordinal);
    private readonly int _maxLong = route == PeerRoute.Https ? MaxLongHttpsRequests : MaxLongRequests;

    /// <summary>Returns whether a request lasts until its task ends.</summary>
    public static bool WaitsForTask(IRequest request) => request is RecursiveRun { Wait: true } or RecursiveGet { Wait: true };

    /// <summary>Sends a request in its turn.</summary>
    public async Task<T> RunAsync<T>(IRequest request, Func<Task<T>> send, CancellationToken cancellationToken)
    {
        var (name, limit) = request switch
        {
            ToolInvoke call => ($"tool {call.ToolId}", _maxLong),

            // A subtask must not wait behind the task whose handler awaits it.
            RecursiveRun { Wait: true } run => ($"task {run.TaskType} {run.HandlerSessionId ?? run.SessionId}", _maxLong),
            _ when request is ToolDrain or LessonsPoll || WaitsForTask(request) => ($"wait {request.GetType().Name}", _maxLong),
            _ => (request.GetType().Name, MaxShortRequests),
        };
        var slots = CountUser(name, limit, 1);
        try
        {
            await slots.WaitAsync(cancellationToken).ConfigureAwait(false);
            try
            {
                return await send().ConfigureAwait(false);
            }
            finally
            {
                slots.Release();
            }
        }
        finally
        {
            CountUser(name, limit, -1);
        }
    }

    private SemaphoreSlim CountUser(string name, int limit, int change)
    {
        lock (_lines)
        {
            var (slots, users) = _lines.Remove(name, out var line) ? line : (new SemaphoreSlim(limit), 0);
            if (users + change > 0)
            {
                _lines.Add(name, (slots, users + change));
            }

            return slots;
        }
    }
}
