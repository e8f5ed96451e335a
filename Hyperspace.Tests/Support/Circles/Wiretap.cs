using System.Collections.Concurrent;
using System.Reflection;
using System.Text;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Traffic;

namespace Hyperspace.Tests.Circles;

/// <summary>Records the decrypted bytes of every gossip, DHT and RPC stream that a peer reads, whether or not the peer uses them.</summary>
internal sealed class Wiretap
{
    // A flood would otherwise fill the heap, and its collections pause every other test in the process.
    private const long MaxBytes = 64 << 20;
    private readonly ConcurrentQueue<RecordedStream> _streams = new();
    private long _receivedBytes;

    /// <summary>Returns a switch whose streams are recorded.</summary>
    public ISwitch Wrap(ISwitch inner)
    {
        var proxy = DispatchProxy.Create<ISwitch, RecordingSwitch>();
        (((RecordingSwitch)proxy).Inner, ((RecordingSwitch)proxy).Record) = (inner, Record);
        return proxy;
    }

    /// <summary>Returns the content of each stream so far, one character per byte.</summary>
    /// <exception cref="InvalidOperationException">The peer received more than a wiretap records.</exception>
    public IEnumerable<(string Protocol, string Content)> Read() =>
        Volatile.Read(ref _receivedBytes) <= MaxBytes
            ? _streams.Select(stream => (stream.Protocol, stream.Content))
            : throw new InvalidOperationException($"The peer received {_receivedBytes} bytes, and a wiretap records only {MaxBytes}. Send less in this test.");

    /// <summary>Returns whether any stream contained an ASCII string.</summary>
    public bool HasReceived(string text) => Read().Any(stream => stream.Content.Contains(text, StringComparison.OrdinalIgnoreCase));

    private RecordedStream Record(IPeerStream stream)
    {
        var recorded = new RecordedStream(stream, this);
        _streams.Enqueue(recorded);
        return recorded;
    }

#pragma warning disable CA1852 // DispatchProxy derives from this class at run time.
    internal class RecordingSwitch : DispatchProxy
#pragma warning restore CA1852
    {
        public ISwitch Inner { get; set; } = null!;

        public Func<IPeerStream, IPeerStream> Record { get; set; } = null!;

        protected override object? Invoke(MethodInfo? targetMethod, object?[]? args)
        {
            if (args is [_, StreamHandler handler, ..])
            {
                args[1] = new StreamHandler((stream, cancellationToken) => handler(Record(stream), cancellationToken));
            }

            var result = targetMethod!.Invoke(Inner, BindingFlags.DoNotWrapExceptions, null, args, null);
            return result is Task<IPeerStream> opening ? RecordAsync(opening) : result;
        }

        private async Task<IPeerStream> RecordAsync(Task<IPeerStream> opening) => Record(await opening);
    }

    private sealed class RecordedStream(IPeerStream inner, Wiretap wiretap) : IPeerStream
    {
        private readonly ConcurrentQueue<string> _chunks = new();

        public string Content => string.Concat(_chunks);

        public PeerId RemotePeer => inner.RemotePeer;

        public string Protocol => inner.Protocol;

        public CancellationToken MoveRequested => inner.MoveRequested;

        public async ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default)
        {
            var count = await inner.ReadAsync(buffer, cancellationToken);
            if (Interlocked.Add(ref wiretap._receivedBytes, count) <= MaxBytes)
            {
                _chunks.Enqueue(Encoding.Latin1.GetString(buffer.Span[..count]));
            }

            return count;
        }

        public ValueTask WriteAsync(ReadOnlyMemory<byte> data, CancellationToken cancellationToken = default) => inner.WriteAsync(data, cancellationToken);

        public ValueTask WriteLastAsync(ReadOnlyMemory<byte> data, CancellationToken cancellationToken = default) =>
            inner.WriteLastAsync(data, cancellationToken);

        public ValueTask CloseWriteAsync(CancellationToken cancellationToken = default) => inner.CloseWriteAsync(cancellationToken);

        public void ApplyRelayCap(RelayUse use, int requestBytes, int readBytes) => inner.ApplyRelayCap(use, requestBytes, readBytes);

        public void ReserveRelayCap(int bytes) => inner.ReserveRelayCap(bytes);

        public uint GetRelayRoom() => inner.GetRelayRoom();

        public void SetCallersRelayRoom(uint bytes) => inner.SetCallersRelayRoom(bytes);

        public void Reset() => inner.Reset();

        public ValueTask DisposeAsync() => inner.DisposeAsync();
    }
}
