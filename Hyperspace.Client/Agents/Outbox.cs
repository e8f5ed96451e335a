namespace Hyperspace.Client.Agents;

/// <summary>A run's record or rating.</summary>
/// <param name="Length">The number of characters in its texts.</param>
/// <param name="IsRating">Whether it is a rating.</param>
/// <param name="TrySendAsync">Sends it, and returns false if it must be sent again.</param>
internal sealed record OutboxItem(long Length, bool IsRating, Func<Task<bool>> TrySendAsync);

/// <summary>Repeats each run's requests, in their order, until the peer answers them. The peer ignores a duplicate. This type is thread-safe.</summary>
internal sealed class Outbox(TimeProvider time, Action<string> warn)
{
    private const int MaxLength = 40_000_000;
    private const int ItemOverhead = 4000;
    private const int MaxInFlight = 1000;
    private const int BatchSize = 8;
    private static readonly TimeSpan Lifetime = TimeSpan.FromDays(1);
    private static readonly TimeSpan InitialBackoff = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan MaxBackoff = TimeSpan.FromSeconds(32);

    private readonly Lock _gate = new();
    private readonly OrderedDictionary<string, (Queue<OutboxItem> Items, long AddedAt)> _runs = [];
    private readonly Dictionary<string, Task<bool>> _inFlight = [];
    private long _length;
    private TimeSpan _backoff = InitialBackoff;
    private ITimer? _timer;

    private IEnumerable<string> Idle => _runs.Keys.Where(id => !_inFlight.ContainsKey(id));

    /// <summary>Adds a request, and returns whether the first attempt sent all of its run's requests.</summary>
    public Task<bool> AddAsync(string runId, OutboxItem item)
    {
        lock (_gate)
        {
            _length += item.Length + ItemOverhead;
            while (_length > MaxLength && (Idle.FirstOrDefault(IsUnrated) ?? Idle.FirstOrDefault()) is { } evicted)
            {
                Drop(evicted, "too many were waiting for the peer");
            }

            _runs.TryAdd(runId, ([], time.GetTimestamp()));
            _runs[runId].Items.Enqueue(item);
            return SendAsync(runId);
        }

        bool IsUnrated(string id) => id != runId && !_runs[id].Items.Any(waiting => waiting.IsRating);
    }

    /// <summary>Sends the waiting runs, until a whole batch fails.</summary>
    public async Task FlushAsync()
    {
        List<string> waiting;
        Task<bool[]> batch;
        lock (_gate)
        {
            waiting = [.. _runs.Keys];
            batch = Task.WhenAll(_inFlight.Values);
        }

        await batch.ConfigureAwait(false);
        do
        {
            lock (_gate)
            {
                batch = Task.WhenAll(waiting.Where(_runs.ContainsKey).Take(BatchSize).Select(SendAsync));
            }
        } while ((await batch.ConfigureAwait(false)).Contains(true));
    }

    public void Discard()
    {
        lock (_gate)
        {
            _runs.Keys.ToList().ForEach(id => Drop(id, "the middleware was closed before the peer returned"));
        }
    }

    private Task<bool> SendAsync(string runId)
    {
        if (!_inFlight.ContainsKey(runId) && _inFlight.Count < MaxInFlight)
        {
            _inFlight[runId] = Task.Run(() => DrainAsync(runId));
        }

        return _inFlight.GetValueOrDefault(runId) ?? Task.FromResult(false);
    }

    private async Task<bool> DrainAsync(string runId)
    {
        for (var item = Advance(runId, sent: null); item is not null; item = Advance(runId, item))
        {
            if (!await item.TrySendAsync().ConfigureAwait(false))
            {
                Postpone(runId);
                return false;
            }
        }

        return true;
    }

    // Each success sends one more run, so that a backlog does not flood a peer that has just returned.
    private OutboxItem? Advance(string runId, OutboxItem? sent)
    {
        lock (_gate)
        {
            var items = _runs.GetValueOrDefault(runId).Items ?? [];
            if (sent is not null && items.TryDequeue(out _))
            {
                _length -= sent.Length + ItemOverhead;
            }

            if (!items.TryPeek(out var next))
            {
                _runs.Remove(runId);
                _inFlight.Remove(runId);
                _backoff = InitialBackoff;
                Resend(1);
            }

            return next;
        }
    }

    private void Postpone(string runId)
    {
        lock (_gate)
        {
            _inFlight.Remove(runId);
            if (!_runs.Remove(runId, out var run))
            {
                return;
            }

            // A run that always fails must not block the others.
            _runs.Add(runId, run);
            _timer ??= time.CreateTimer(_ => Retry(), null, _backoff, Timeout.InfiniteTimeSpan);
            if (time.GetElapsedTime(run.AddedAt) > Lifetime)
            {
                Drop(runId, "they waited for the peer for a day");
            }
        }
    }

    private void Retry()
    {
        lock (_gate)
        {
            _timer?.Dispose();
            _timer = null;
            _backoff = _backoff < MaxBackoff ? 2 * _backoff : MaxBackoff;
            Resend(_inFlight.Count == 0 ? BatchSize : 0);
        }
    }

    private void Resend(int count)
    {
        foreach (var id in Idle.Take(count))
        {
            _ = SendAsync(id);
        }
    }

    private void Drop(string runId, string cause)
    {
        _runs.Remove(runId, out var run);
        _length -= run.Items.Sum(item => item.Length + ItemOverhead);
        warn($"Runs or ratings were lost, because {cause}. Run 'hyperspace status'.");
    }
}
