using System.Collections.Concurrent;
using System.Threading.Channels;
using Hyperspace.Libp2p.Transports;

namespace Hyperspace.Tests.Network;

/// <summary>
/// The path between two machines. Its connections behave like TCP: bytes arrive in order, and during a partition neither end gets an error. Bytes that are sent
/// during a partition arrive after it, unless the receiver has closed the connection by then.
/// </summary>
internal sealed class Link(TimeProvider time, int seed = 0)
{
    // The value is true for the end that dialed.
    private readonly ConcurrentDictionary<End, bool> _ends = new();
    private readonly Random _random = new(seed);
    private TaskCompletionSource? _healed;
    private long _bytes;

    /// <summary>The number of bytes that were sent in both directions, without TCP/IP headers.</summary>
    public long Bytes => Volatile.Read(ref _bytes);

    /// <summary>The minimum one-way delay. Each write takes up to half as long again.</summary>
    public TimeSpan Delay { get; set; }

    /// <summary>The rate of each connection in each direction, or 0 for no limit.</summary>
    public int BytesPerSecond { get; set; }

    /// <summary>Stops all traffic until <see cref="Heal"/> is called.</summary>
    public void Cut() => Interlocked.CompareExchange(ref _healed, new(TaskCreationOptions.RunContinuationsAsynchronously), null);

    public void Heal() => Interlocked.Exchange(ref _healed, null)?.SetResult();

    /// <summary>Closes both ends of every connection, and discards the bytes in flight.</summary>
    public void Reset() => _ends.Keys.ToList().ForEach(end => end.Dispose());

    /// <summary>Closes the dialer's end of every connection. The listener does not notice, as after a NAT has dropped its mapping.</summary>
    public void ResetDialers() => _ends.Where(end => end.Value).ToList().ForEach(end => end.Key.CloseSilently());

    /// <summary>Closes the listener's end of every connection. The dialer does not notice, as after a power failure.</summary>
    public void ResetListeners() => _ends.Where(end => !end.Value).ToList().ForEach(end => end.Key.CloseSilently());

    /// <summary>Waits for one round trip.</summary>
    public Task HandshakeAsync(CancellationToken cancellationToken) => TravelAsync(Delay * 2, cancellationToken);

    public (End Dialer, End Listener) Connect()
    {
        var (dialer, listener) = (new End(this), new End(this));
        (dialer.Other, listener.Other, _ends[dialer], _ends[listener]) = (listener, dialer, true, false);
        return (dialer, listener);
    }

    private TimeSpan Now => time.GetElapsedTime(0);

    private TimeSpan NextArrival()
    {
        lock (_random)
        {
            return Now + (Delay * (1 + (_random.NextDouble() / 2)));
        }
    }

    private async Task TravelAsync(TimeSpan delay, CancellationToken cancellationToken)
    {
        await Task.Delay(delay > TimeSpan.Zero ? delay : TimeSpan.Zero, time, cancellationToken).ConfigureAwait(false);
        await (Volatile.Read(ref _healed)?.Task ?? Task.CompletedTask).WaitAsync(cancellationToken).ConfigureAwait(false);
    }

    /// <summary>One end of a connection.</summary>
    internal sealed class End(Link link) : DuplexStream
    {
        // An empty segment ends the stream.
        private readonly Channel<(TimeSpan Arrival, byte[] Bytes)> _incoming = Channel.CreateUnbounded<(TimeSpan, byte[])>();
        private readonly CancellationTokenSource _closed = new();
        private ReadOnlyMemory<byte> _unread;
        private TimeSpan _lastArrival;

        public End Other { get; set; } = null!;

        /// <summary>A token that is canceled when this end is closed.</summary>
        public CancellationToken Closed => _closed.Token;

        public override async ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default)
        {
            if (_unread.IsEmpty)
            {
                _unread = await ReceiveAsync(cancellationToken).ConfigureAwait(false);
            }

            var count = Math.Min(buffer.Length, _unread.Length);
            _unread[..count].CopyTo(buffer);
            _unread = _unread[count..];
            return count;
        }

        public override ValueTask WriteAsync(ReadOnlyMemory<byte> buffer, CancellationToken cancellationToken = default)
        {
            if (!buffer.IsEmpty && !_closed.IsCancellationRequested)
            {
                Interlocked.Add(ref link._bytes, buffer.Length);
                foreach (var segment in link.BytesPerSecond == 0 ? [buffer.ToArray()] : buffer.ToArray().Chunk(16 * 1024))
                {
                    var duration = TimeSpan.FromSeconds(link.BytesPerSecond == 0 ? 0 : (double)segment.Length / link.BytesPerSecond);
                    _lastArrival = TimeSpan.FromTicks(Math.Max(_lastArrival.Ticks, link.NextArrival().Ticks)) + duration;
                    Other._incoming.Writer.TryWrite((_lastArrival, segment));
                }
            }

            return ValueTask.CompletedTask;
        }

        public void CloseSilently()
        {
            link._ends.TryRemove(this, out _);
            _ = _closed.CancelAsync();
        }

        protected override void Dispose(bool disposing)
        {
            if (link._ends.TryRemove(this, out _))
            {
                _ = _closed.CancelAsync();
                Other._incoming.Writer.TryWrite((link.NextArrival(), []));
            }

            base.Dispose(disposing);
        }

        private async ValueTask<byte[]> ReceiveAsync(CancellationToken cancellationToken)
        {
            using var either = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, Closed);
            try
            {
                await _incoming.Reader.WaitToReadAsync(either.Token).ConfigureAwait(false);
                _incoming.Reader.TryPeek(out var segment);
                await link.TravelAsync(segment.Arrival - link.Now, either.Token).ConfigureAwait(false);

                // The cancellation's callbacks run on the thread pool, so healing the link right after a reset can overtake them.
                Closed.ThrowIfCancellationRequested();
                return segment.Bytes.Length > 0 && _incoming.Reader.TryRead(out _) ? segment.Bytes : [];
            }
            catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
            {
                throw new IOException("The connection was reset.");
            }
        }
    }
}
