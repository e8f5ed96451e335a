namespace Hyperspace.Libp2p.Kademlia;

/// <summary>
/// A pool of idle Kademlia streams. Reusing a stream for the next request to the same peer avoids opening and negotiating a new stream. The pool is bounded,
/// holds one stream per peer, and closes streams after an idle timeout.
/// </summary>
internal sealed class StreamPool : IAsyncDisposable
{
    private readonly Lock _gate = new();
    private readonly Dictionary<PeerId, IdleStream> _idle = [];
    private readonly int _maxStreams;
    private readonly TimeSpan _maxIdle;
    private readonly TimeProvider _time;
    private readonly ITimer _sweep;
    private bool _disposed;

    /// <summary>Creates an empty pool.</summary>
    /// <param name="maxStreams">The maximum number of idle streams.</param>
    /// <param name="maxIdle">The maximum time that a stream can stay idle.</param>
    /// <param name="time">The time provider.</param>
    public StreamPool(int maxStreams, TimeSpan maxIdle, TimeProvider time)
    {
        _maxStreams = maxStreams;
        _maxIdle = maxIdle;
        _time = time;
        _sweep = time.CreateTimer(_ => _ = CloseAsync(RemoveExpired()), null, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
    }

    /// <summary>Removes and returns the idle stream to a peer, or returns null if there is none.</summary>
    public IPeerStream? Take(PeerId peer)
    {
        IdleStream idle;
        lock (_gate)
        {
            if (!_idle.Remove(peer, out idle))
            {
                return null;
            }
        }

        if (_time.GetUtcNow() - idle.Since < _maxIdle && !idle.MoveRequested.IsCancellationRequested)
        {
            return idle.Stream;
        }

        _ = CloseAsync([idle.Stream]);
        return null;
    }

    /// <summary>Returns a stream to the pool after its last response was read in full. The stream is closed if the pool cannot hold it.</summary>
    public async ValueTask ReturnAsync(IPeerStream stream)
    {
        var idle = new IdleStream(stream, _time.GetUtcNow(), stream.MoveRequested);
        lock (_gate)
        {
            if (!_disposed && _idle.Count < _maxStreams && _idle.TryAdd(stream.RemotePeer, idle))
            {
                if (_idle.Count == 1)
                {
                    _sweep.Change(_maxIdle, Timeout.InfiniteTimeSpan);
                }

                return;
            }
        }

        await CloseAsync([stream]).ConfigureAwait(false);
    }

    /// <summary>Closes the idle streams and stops accepting returned streams.</summary>
    public async ValueTask DisposeAsync()
    {
        List<IPeerStream> all;
        lock (_gate)
        {
            _disposed = true;
            all = [.. _idle.Values.Select(i => i.Stream)];
            _idle.Clear();
        }

        await _sweep.DisposeAsync().ConfigureAwait(false);
        await CloseAsync(all).ConfigureAwait(false);
    }

    private static async Task CloseAsync(IReadOnlyList<IPeerStream> streams)
    {
        foreach (var stream in streams)
        {
            try
            {
                await stream.CloseWriteAsync().ConfigureAwait(false);
                await stream.DisposeAsync().ConfigureAwait(false);
            }
            catch (Exception e) when (e is IOException or ObjectDisposedException)
            {
                // The remote peer already closed the stream.
                stream.Reset();
            }
        }
    }

    private List<IPeerStream> RemoveExpired()
    {
        lock (_gate)
        {
            var expired = _idle.Where(i => _time.GetUtcNow() - i.Value.Since >= _maxIdle).ToList();
            expired.ForEach(i => _idle.Remove(i.Key));
            _sweep.Change(_idle.Count > 0 ? _maxIdle : Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
            return [.. expired.Select(i => i.Value.Stream)];
        }
    }

    private readonly record struct IdleStream(IPeerStream Stream, DateTimeOffset Since, CancellationToken MoveRequested);
}
