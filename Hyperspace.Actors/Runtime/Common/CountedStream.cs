namespace Hyperspace.Actors.Runtime.Common;

/// <summary>
/// A read-only stream that inspects bytes before returning them to the reader, so that reading can be aborted if a body is too large. This stream takes
/// ownership of <paramref name="inner"/>.
/// </summary>
/// <param name="inner">The stream to read from.</param>
internal abstract class CountedStream(Stream inner) : ReadOnlyStream(inner)
{
    public override async ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default)
    {
        var read = await Inner.ReadAsync(buffer, cancellationToken).ConfigureAwait(false);
        Count(buffer.Span[..read]);
        return read;
    }

    public override int Read(byte[] buffer, int offset, int count)
    {
        var read = Inner.Read(buffer, offset, count);
        Count(buffer.AsSpan(offset, read));
        return read;
    }

    /// <summary>Inspects the bytes of each read. An exception thrown here propagates to the reader.</summary>
    protected abstract void Count(ReadOnlySpan<byte> read);
}

/// <summary>An HTTP message handler that wraps the body of every response in another stream.</summary>
/// <param name="inner">The handler that sends the requests.</param>
/// <param name="wrap">Creates the wrapper stream from the original body stream and the response.</param>
internal class ResponseWrappingHandler(HttpMessageHandler inner, Func<Stream, HttpResponseMessage, ReadOnlyStream> wrap) : DelegatingHandler(inner)
{
    protected override async Task<HttpResponseMessage> SendAsync(HttpRequestMessage request, CancellationToken cancellationToken)
    {
        var response = await base.SendAsync(request, cancellationToken).ConfigureAwait(false);
        var original = response.Content;
        var body = await original.ReadAsStreamAsync(cancellationToken).ConfigureAwait(false);
        var counted = new StreamContent(wrap(body, response));
        foreach (var (name, values) in original.Headers.Where(h => !h.Key.Equals("Content-Length", StringComparison.OrdinalIgnoreCase)))
        {
            counted.Headers.TryAddWithoutValidation(name, values);
        }

        response.Content = counted;
        return response;
    }
}
