namespace Hyperspace.Client.Transport;

/// <summary>
/// Ends a request to a remote peer that has stopped sending heartbeats. A response that never begins throws <see cref="NoResponseException"/>, and a body
/// that stalls throws <see cref="IOException"/>.
/// </summary>
internal sealed class SilenceHandler(HttpMessageHandler inner, TimeProvider time) : DelegatingHandler(inner)
{
    /// <summary>The interval at which a remote peer sends a space while a response is pending.</summary>
    public static readonly TimeSpan HeartbeatInterval = TimeSpan.FromSeconds(5);

    /// <summary>The time without a byte after which a connection is lost. It exceeds a balancer's timeout, so that the balancer notices first.</summary>
    public static readonly TimeSpan MaxSilence = TimeSpan.FromSeconds(40);

    /// <summary>The number of bytes that the peer must receive or load before it can respond. The default is the length of the request's body.</summary>
    public static readonly HttpRequestOptionsKey<long> PendingBytes = new(nameof(PendingBytes));

    // Buffers hide the progress of an upload, so it gets the time that the slowest link needs.
    private const int MinBytesPerSecond = 4096;

    private static readonly string Message = $"The peer sent nothing for {MaxSilence.TotalSeconds} s. Check its status and any proxy's log.";

    protected override async Task<HttpResponseMessage> SendAsync(HttpRequestMessage request, CancellationToken cancellationToken)
    {
        var bytes = request.Options.TryGetValue(PendingBytes, out var pending) ? pending : request.Content?.Headers.ContentLength ?? 0;
        using var silence = new Watch(MaxSilence + TimeSpan.FromSeconds(bytes / MinBytesPerSecond), time, cancellationToken);
        HttpResponseMessage response;
        try
        {
            response = await base.SendAsync(request, silence.Token).ConfigureAwait(false);
        }
        catch (OperationCanceledException e) when (silence.HasExpired)
        {
            throw new NoResponseException(AttemptFailure.Unanswered, Message, e);
        }

        var content = response.Content;
        response.Content = new StreamContent(new WatchedStream(await content.ReadAsStreamAsync(CancellationToken.None).ConfigureAwait(false), time));
        foreach (var (name, values) in content.Headers)
        {
            response.Content.Headers.TryAddWithoutValidation(name, values);
        }

        return response;
    }

    /// <summary>Counts intervals instead of reading the clock, so that a pause of this process counts as one interval.</summary>
    private sealed class Watch : IDisposable
    {
        // A tick can follow disposal, so this source is never disposed. It owns no resources.
        private readonly CancellationTokenSource _ended = new();
        private readonly CancellationTokenRegistration _caller;
        private readonly ITimer _timer;
        private int _remaining;

        public Watch(TimeSpan limit, TimeProvider time, CancellationToken caller)
        {
            _remaining = (int)(limit / HeartbeatInterval);
            _caller = caller.Register(_ended.Cancel);
            _timer = time.CreateTimer(_ => Tick(), null, HeartbeatInterval, HeartbeatInterval);
        }

        public CancellationToken Token => _ended.Token;

        public bool HasExpired => Volatile.Read(ref _remaining) <= 0;

        public void Dispose()
        {
            _timer.Dispose();
            _caller.Dispose();
        }

        private void Tick()
        {
            if (Interlocked.Decrement(ref _remaining) == 0)
            {
                _ended.Cancel();
            }
        }
    }

    /// <summary>Watches each read by itself, so that the time of a slow consumer does not count.</summary>
    private sealed class WatchedStream(Stream body, TimeProvider time) : Stream
    {
        public override bool CanRead => true;

        public override bool CanSeek => false;

        public override bool CanWrite => false;

        public override long Length => throw new NotSupportedException();

        public override long Position
        {
            get => throw new NotSupportedException();
            set => throw new NotSupportedException();
        }

        public override async ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default)
        {
            using var silence = new Watch(MaxSilence, time, cancellationToken);
            try
            {
                return await body.ReadAsync(buffer, silence.Token).ConfigureAwait(false);
            }
            catch (OperationCanceledException e) when (silence.HasExpired)
            {
                throw new IOException(Message, e);
            }
        }

        public override Task<int> ReadAsync(byte[] buffer, int offset, int count, CancellationToken cancellationToken) =>
            ReadAsync(buffer.AsMemory(offset, count), cancellationToken).AsTask();

        public override int Read(byte[] buffer, int offset, int count) => throw new NotSupportedException();

        public override void Flush() { }

        public override long Seek(long offset, SeekOrigin origin) => throw new NotSupportedException();

        public override void SetLength(long value) => throw new NotSupportedException();

        public override void Write(byte[] buffer, int offset, int count) => throw new NotSupportedException();

        protected override void Dispose(bool disposing)
        {
            body.Dispose();
            base.Dispose(disposing);
        }
    }
}
