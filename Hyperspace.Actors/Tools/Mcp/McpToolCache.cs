using System.Threading.Channels;
using Hyperspace.Actors.Runtime.RateLimits;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Tools.Mcp;

/// <summary>Caches an MCP server's tool list until it expires or the server reports a change. This type is thread-safe.</summary>
/// <param name="fetch">Fetches the list from the server.</param>
/// <param name="time">The time provider.</param>
internal sealed class McpToolCache(Func<CancellationToken, Task<McpToolList>> fetch, TimeProvider time)
{
    private static readonly TimeSpan Lifetime = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan ListTimeout = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan RetryDelay = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan MinRefreshDelay = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan MaxRefreshDelay = TimeSpan.FromMinutes(10);

    private readonly SemaphoreSlim _listLock = new(1, 1);
    private readonly Channel<bool> _changes = Channel.CreateBounded<bool>(new BoundedChannelOptions(1) { FullMode = BoundedChannelFullMode.DropWrite });
    private McpToolList? _current;
    private DateTimeOffset _listedAt;
    private DateTimeOffset _retryAt;
    private volatile bool _listChanged;
    private volatile bool _isExpired;

    /// <summary>The most recent list. Available once <see cref="RelistAsync"/> has succeeded.</summary>
    public McpToolList Current => _current ?? throw new InvalidOperationException("The tools have not been listed yet.");

    /// <summary>The limit that kept the latest refresh from running, or null.</summary>
    public RateLimit? Limit { get; private set; }

    /// <summary>Records that the server reported a change.</summary>
    public void Invalidate()
    {
        _listChanged = true;
        _changes.Writer.TryWrite(true);
    }

    /// <summary>Records that a change may have been missed. Unlike after a reported change, the list stays in use if it cannot be fetched.</summary>
    public void Expire()
    {
        _isExpired = true;
        _changes.Writer.TryWrite(true);
    }

    /// <summary>Fetches the tool list, ignoring the cached list.</summary>
    public async Task RelistAsync(CancellationToken cancellationToken)
    {
        await _listLock.WaitAsync(cancellationToken).ConfigureAwait(false);
        try
        {
            await ListAsync(cancellationToken).ConfigureAwait(false);
        }
        finally
        {
            _listLock.Release();
        }
    }

    /// <summary>
    /// Fetches the tool list if the cached list has expired or the server reported a change. If the fetch fails, the cached list stays in use. Returns false if
    /// the server reported a change and the new list is unavailable.
    /// </summary>
    public async Task<bool> RefreshAsync(CancellationToken cancellationToken)
    {
        if (!IsStale())
        {
            return true;
        }

        await _listLock.WaitAsync(cancellationToken).ConfigureAwait(false);
        try
        {
            if (IsStale() && time.GetUtcNow() >= _retryAt)
            {
                await TryListAsync(cancellationToken).ConfigureAwait(false);
            }

            return !_listChanged;
        }
        finally
        {
            _listLock.Release();
        }
    }

    /// <summary>Reports the tools initially and after each change, until canceled. Backs off if changes keep arriving.</summary>
    public async Task WatchAsync(Action<IReadOnlyCollection<McpTool>> onToolsListed, CancellationToken cancellationToken)
    {
        IReadOnlyDictionary<string, McpTool>? lastReported = null;
        var delay = MinRefreshDelay;
        try
        {
            while (true)
            {
                while (!await RefreshAsync(cancellationToken).ConfigureAwait(false) && Limit is not null)
                {
                    await Task.Delay(Clamp(_retryAt - time.GetUtcNow(), MinRefreshDelay), time, cancellationToken).ConfigureAwait(false);
                }

                if (!ReferenceEquals(Current.Tools, lastReported))
                {
                    lastReported = Current.Tools;
                    onToolsListed([.. lastReported.Values]);
                }

                await Task.Delay(delay, time, cancellationToken).ConfigureAwait(false);
                var since = time.GetTimestamp();
                await _changes.Reader.ReadAsync(cancellationToken).ConfigureAwait(false);
                var wasQuiet = time.GetElapsedTime(since) > delay;
                delay = wasQuiet ? MinRefreshDelay : ExponentialBackoff.GetNext(delay, MaxRefreshDelay);
            }
        }
        catch (Exception e) when (cancellationToken.IsCancellationRequested && (e is OperationCanceledException || McpServerPool.IsServerFailure(e)))
        {
            // The connection is being closed.
        }
    }

    private static TimeSpan Clamp(TimeSpan delay, TimeSpan min) => TimeSpan.FromTicks(Math.Clamp(delay.Ticks, min.Ticks, MaxRefreshDelay.Ticks));

    private bool IsStale() => _listChanged || _isExpired || time.GetUtcNow() - _listedAt > Lifetime;

    private async Task TryListAsync(CancellationToken cancellationToken)
    {
        using var timeout = new TimedCancellation(ListTimeout, time, cancellationToken);

        // The cached list usually stays valid, so the request does not hold the lock while the server is busy.
        using var once = new RateLimitScope(TimeSpan.Zero, time, timeout.Token);
        try
        {
            await ListAsync(timeout.Token).ConfigureAwait(false);
        }
        catch (Exception e) when (McpServerPool.IsServerFailure(e) && !cancellationToken.IsCancellationRequested)
        {
            var now = time.GetUtcNow();
            var minDelay = Limit is null && once.Limit is { IsBusy: true } ? MinRefreshDelay : RetryDelay;
            Limit = once.Limit;
            _retryAt = now + Clamp(Limit?.RetryAt - now ?? TimeSpan.Zero, minDelay);
        }
    }

    private async Task ListAsync(CancellationToken cancellationToken)
    {
        // The flag is cleared first, so that a change during the fetch causes another fetch.
        var hadPendingChange = Interlocked.Exchange(ref _listChanged, false);
        _isExpired = false;
        try
        {
            var list = await fetch(cancellationToken).ConfigureAwait(false);
            Store(list);
        }
        catch when (hadPendingChange)
        {
            _listChanged = true;
            throw;
        }
    }

    private void Store(McpToolList list)
    {
        _listedAt = time.GetUtcNow();
        (Limit, _retryAt) = (null, default);
        if (_current is not null && _current.HasSameTools(list))
        {
            // The watcher compares the tools by reference.
            _current = _current with { Warning = list.Warning };
            return;
        }

        _current = list;
        _changes.Writer.TryWrite(true);
    }
}
