namespace Hyperspace.Actors.Common;

/// <summary>
/// Inspects received bytes before the reader gets them, so that a body that is too long can be ended. Read-only; owns <paramref name="inner"/>.
/// </summary>
/// <param name="inner">What is read.</param>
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

    /// <summary>Called for every read; the reader gets its exception.</summary>
    protected abstract void Count(ReadOnlySpan<byte> read);
}

/// <summary>Puts a stream around the body of every answer of an HTTP server.</summary>
/// <param name="inner">Sends the requests.</param>
/// <param name="around">Makes the stream of the answer's own one and the answer.</param>
internal class WrappedResponses(HttpMessageHandler inner, Func<Stream, HttpResponseMessage, ReadOnlyStream> around) : DelegatingHandler(inner)
{
    protected override async Task<HttpResponseMessage> SendAsync(HttpRequestMessage request, CancellationToken cancellationToken)
    {
        var response = await base.SendAsync(request, cancellationToken).ConfigureAwait(false);
        var original = response.Content;
        var body = await original.ReadAsStreamAsync(cancellationToken).ConfigureAwait(false);
        var counted = new StreamContent(around(body, response));
        foreach (var (name, values) in original.Headers.Where(h => !h.Key.Equals("Content-Length", StringComparison.OrdinalIgnoreCase)))
        {
            counted.Headers.TryAddWithoutValidation(name, values);
        }

        response.Content = counted;
        return response;
    }
}
