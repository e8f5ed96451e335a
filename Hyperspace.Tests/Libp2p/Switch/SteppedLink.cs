using System.Buffers;
using System.Collections.Concurrent;
using System.IO.Pipelines;
using Hyperspace.Libp2p.Transports;

namespace Hyperspace.Tests.Libp2p.Switch;

/// <summary>An in-memory connection in which a test can delay either direction, to count flights without measuring time.</summary>
internal sealed class SteppedLink
{
    /// <summary>The direction from the dialer to the listener.</summary>
    public LinkDirection Up { get; } = new();

    /// <summary>The direction from the listener to the dialer.</summary>
    public LinkDirection Down { get; } = new();

    public (Stream Dialer, Stream Listener) CreateEnds() => (new LinkEnd(Down, Up), new LinkEnd(Up, Down));

    internal sealed class LinkDirection
    {
        private readonly Lock _gate = new();
        private readonly Pipe _pipe = new(new PipeOptions(pauseWriterThreshold: 0, resumeWriterThreshold: 0, useSynchronizationContext: false));
        private readonly List<byte[]> _held = [];
        private readonly ConcurrentQueue<int> _writeSizes = new();
        private bool _isHolding;
        private bool _isClosed;
        private long _writtenBytes;
        private long _deliveredBytes;
        private long _processedBytes;

        public PipeReader Reader => _pipe.Reader;

        /// <summary>Whether the receiver has processed all delivered bytes and is reading again.</summary>
        public bool IsIdle => Interlocked.Read(ref _processedBytes) == Interlocked.Read(ref _deliveredBytes);

        /// <summary>The size of each write so far, in bytes.</summary>
        public IReadOnlyList<int> WriteSizes => _writeSizes.ToArray();

        public long WrittenBytes => Interlocked.Read(ref _writtenBytes);

        /// <summary>Delays all further bytes.</summary>
        public void Hold() => Deliver(thenHold: true);

        /// <summary>Delivers the delayed bytes, and either delays or delivers further bytes.</summary>
        public void Deliver(bool thenHold = false)
        {
            lock (_gate)
            {
                _isHolding = thenHold;
                Flush();
            }
        }

        public void Write(byte[] bytes)
        {
            lock (_gate)
            {
                _held.Add(bytes);
                _writeSizes.Enqueue(bytes.Length);
                Interlocked.Add(ref _writtenBytes, bytes.Length);
                if (!_isHolding)
                {
                    Flush();
                }
            }
        }

        public void OnProcessed(int bytes) => Interlocked.Add(ref _processedBytes, bytes);

        public void Close()
        {
            lock (_gate)
            {
                _isClosed = true;
                _pipe.Writer.Complete();
            }
        }

        private void Flush()
        {
            if (!_isClosed)
            {
                _held.ForEach(bytes => _pipe.Writer.Write(bytes));
                Interlocked.Add(ref _deliveredBytes, _held.Sum(bytes => bytes.Length));

                // Without a pause threshold, the flush completes synchronously.
                _ = _pipe.Writer.FlushAsync().AsTask();
            }

            _held.Clear();
        }
    }

    private sealed class LinkEnd(LinkDirection input, LinkDirection output) : DuplexStream
    {
        private readonly Stream _input = input.Reader.AsStream();
        private int _lastRead;

        public override async ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default)
        {
            input.OnProcessed(Interlocked.Exchange(ref _lastRead, 0));
            return _lastRead = await _input.ReadAsync(buffer, cancellationToken);
        }

        public override ValueTask WriteAsync(ReadOnlyMemory<byte> buffer, CancellationToken cancellationToken = default)
        {
            output.Write(buffer.ToArray());
            return ValueTask.CompletedTask;
        }

        protected override void Dispose(bool disposing)
        {
            if (disposing)
            {
                input.Reader.CancelPendingRead();
                output.Close();
            }

            base.Dispose(disposing);
        }
    }
}
