namespace Hyperspace.Host.Endpoints.Inference.Forwarding;

/// <summary>Reads pieces of pooled memory as one stream. No read touches them after the disposal, when they may hold another tenant's request.</summary>
internal sealed class SegmentStream(List<ReadOnlyMemory<byte>> segments) : Stream
{
    private readonly Lock _gate = new();
    private int _index;
    private int _offset;
    private bool _isDisposed;

    /// <summary>Whether the last byte has been read.</summary>
    public bool IsSent => _index == segments.Count;

    public override bool CanRead => true;

    public override bool CanSeek => false;

    public override bool CanWrite => false;

    public override long Length => segments.Sum(segment => segment.Length);

    public override long Position
    {
        get => throw new NotSupportedException();
        set => throw new NotSupportedException();
    }

    public override int Read(Span<byte> buffer)
    {
        lock (_gate)
        {
            ObjectDisposedException.ThrowIf(_isDisposed && !IsSent, this);
            var written = 0;
            while (!IsSent && written < buffer.Length)
            {
                var count = Math.Min(segments[_index].Length - _offset, buffer.Length - written);
                segments[_index].Span.Slice(_offset, count).CopyTo(buffer[written..]);
                written += count;
                _offset += count;
                if (_offset == segments[_index].Length)
                {
                    _index++;
                    _offset = 0;
                }
            }

            return written;
        }
    }

    public override int Read(byte[] buffer, int offset, int count) => Read(buffer.AsSpan(offset, count));

    public override ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default) => new(Read(buffer.Span));

    public override void Flush() { }

    public override long Seek(long offset, SeekOrigin origin) => throw new NotSupportedException();

    public override void SetLength(long value) => throw new NotSupportedException();

    public override void Write(byte[] buffer, int offset, int count) => throw new NotSupportedException();

    protected override void Dispose(bool disposing)
    {
        lock (_gate)
        {
            _isDisposed = true;
        }

        base.Dispose(disposing);
    }
}
