using Hyperspace.Contracts.Inference;

namespace Hyperspace.Actors.Inference.Providers;

/// <summary>Orders the requests that draw on the same token and session, so that only the first one waits for money. This type is thread-safe.</summary>
internal sealed class SpendingLines
{
    private readonly Lock _gate = new();
    private readonly Dictionary<(string? Token, string? Session), Line> _lines = [];

    /// <summary>Returns a request's line. Call <see cref="Leave"/> when the request has ended.</summary>
    public Line Join(InferenceOptions options)
    {
        lock (_gate)
        {
            var key = (options.TokenId, options.SessionId);
            var line = _lines.GetValueOrDefault(key) ?? new();
            _lines[key] = line;
            line.Members++;
            return line;
        }
    }

    public void Leave(InferenceOptions options)
    {
        lock (_gate)
        {
            var key = (options.TokenId, options.SessionId);
            if (--_lines[key].Members == 0)
            {
                _lines.Remove(key);
            }
        }
    }

    /// <summary>The waiting and running requests of one token and session.</summary>
    internal sealed class Line
    {
        private TaskCompletionSource _ended = new(TaskCreationOptions.RunContinuationsAsynchronously);
        private int _running;

        public int Members { get; set; }

        /// <summary>Held by the request whose turn it is to reserve.</summary>
        public SemaphoreSlim Front { get; } = new(1);

        /// <summary>Returns a task that completes when a running request has been charged, or null if none is running.</summary>
        public Task? WatchRunning()
        {
            var ended = Volatile.Read(ref _ended).Task;
            return Volatile.Read(ref _running) > 0 ? ended : null;
        }

        public void OnStarted() => Interlocked.Increment(ref _running);

        public void OnEnded()
        {
            Interlocked.Decrement(ref _running);
            Interlocked.Exchange(ref _ended, new(TaskCreationOptions.RunContinuationsAsynchronously)).SetResult();
        }
    }
}
