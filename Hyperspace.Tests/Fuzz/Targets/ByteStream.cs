using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Keys;
using Hyperspace.Libp2p.Transports;

namespace Hyperspace.Fuzz;

/// <summary>A fake peer stream that returns an input in chunks of a given size and discards writes. All operations complete synchronously.</summary>
internal sealed class ByteStream(byte[] input, int chunkSize) : DuplexStream, IPeerStream
{
    private static readonly PeerId Remote = KeyPair.FromSeed(new byte[32]).PeerId;
    private int _position;

    public PeerId RemotePeer => Remote;

    public string Protocol => "/fuzz/1.0.0";

    /// <summary>The number of unread bytes.</summary>
    public int Remaining => input.Length - _position;

    public override ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default)
    {
        var count = Math.Min(Math.Min(chunkSize, buffer.Length), Remaining);
        input.AsMemory(_position, count).CopyTo(buffer);
        _position += count;
        return new(count);
    }

    public override ValueTask WriteAsync(ReadOnlyMemory<byte> buffer, CancellationToken cancellationToken = default) => default;

    public ValueTask CloseWriteAsync(CancellationToken cancellationToken = default) => default;

    public void Reset() { }
}
