using System.Buffers;
using System.Net;
using System.Runtime.ExceptionServices;
using System.Text.Json;

namespace Hyperspace.Client.Transport;

/// <summary>The transfer of one file over HTTP, which can take several attempts.</summary>
internal abstract class FileTransfer : IRetriedRequest
{
    protected const int BufferBytes = 256 * 1024;

    /// <summary>Whether another attempt is possible.</summary>
    public virtual bool IsRepeatable => true;

    /// <summary>The file's size in bytes, or its limit if the size is unknown.</summary>
    public abstract long MaxSize { get; }

    public string LossAdvice => IsRepeatable ? "Transfer the file again." : "A stream that cannot seek is sent only once. Upload it again.";

    public bool CanRepeat(bool mayHaveRun) => IsRepeatable;

    /// <summary>Reads the peer's refusal from a failed response. Returns null if the response has none, as when a proxy has sent it.</summary>
    public static async Task<HyperspaceException?> ReadRefusalAsync(HttpResponseMessage response, CancellationToken cancellationToken)
    {
        if (response.IsSuccessStatusCode || response.Content.Headers.ContentType?.MediaType != "application/json")
        {
            return null;
        }

        var body = await ReadJsonAsync(response, cancellationToken).ConfigureAwait(false);
        return body.ValueKind == JsonValueKind.Object && body.TryGetProperty("code", out var code) && body.TryGetProperty("error", out var error)
            ? new($"{error}", $"{code}")
            : null;
    }

    /// <summary>Returns the request of the next attempt, relative to the API's address.</summary>
    public abstract HttpRequestMessage CreateRequest();

    /// <summary>Reads a successful response.</summary>
    /// <exception cref="NoResponseException">The connection was lost.</exception>
    public abstract Task CompleteAsync(HttpResponseMessage response, CancellationToken cancellationToken);

    /// <summary>Throws the exception of the program's own stream, which the HTTP client reports as a lost connection.</summary>
    public virtual void ThrowIfSourceFailed() { }

    protected static async Task<JsonElement> ReadJsonAsync(HttpResponseMessage response, CancellationToken cancellationToken)
    {
        try
        {
            return JsonElement.Parse(await response.Content.ReadAsByteArrayAsync(cancellationToken).ConfigureAwait(false));
        }
        catch (Exception e) when (e is HttpRequestException or IOException or JsonException)
        {
            throw CreateLoss(e);
        }
    }

    protected static NoResponseException CreateLoss(Exception cause) =>
        new(AttemptFailure.Lost, $"The peer's response is incomplete ({cause.Message}). Check that the peer is running.", cause);
}

/// <summary>An upload of the rest of a stream.</summary>
internal sealed class FileUpload(Stream content, string? name, string? mimeType) : FileTransfer
{
    // The peer stops reading beyond this size, which would look like an outage.
    private const long MaxBytes = 2_000_000_000;

    private readonly long _start = content.CanSeek ? content.Position : 0;
    private bool _hasBegun;
    private ExceptionDispatchInfo? _failure;

    public string? Name => name;

    public string? MimeType => mimeType;

    /// <summary>The uploaded file, after a successful attempt.</summary>
    public StoredFile? File { get; private set; }

    public override bool IsRepeatable => content.CanSeek || !_hasBegun;

    public override long MaxSize => Length ?? MaxBytes;

    private long? Length => content.CanSeek ? Math.Max(0, content.Length - _start) : null;

    /// <summary>Returns the stream, at the file's beginning.</summary>
    public Stream Rewind()
    {
        _hasBegun = true;
        if (content.CanSeek)
        {
            content.Position = _start;
        }

        return content;
    }

    // A large body waits for the peer's consent, so that a refusal arrives before the connection is closed.
    public override HttpRequestMessage CreateRequest() =>
        new(HttpMethod.Put, $"files?name={Uri.EscapeDataString(name ?? "")}&mimeType={Uri.EscapeDataString(mimeType ?? "")}")
        {
            Content = new Body(this),
            Headers = { ExpectContinue = Length is null or > BufferBytes },
        };

    public override async Task CompleteAsync(HttpResponseMessage response, CancellationToken cancellationToken) =>
        File = StoredFile.From(await ReadJsonAsync(response, cancellationToken).ConfigureAwait(false));

    public override void ThrowIfSourceFailed() => _failure?.Throw();

    private async Task SendAsync(Stream target, CancellationToken cancellationToken)
    {
        using var buffer = MemoryPool<byte>.Shared.Rent(BufferBytes);
        var sent = 0L;
        Rewind();
        while (await ReadAsync().ConfigureAwait(false) is > 0 and var length)
        {
            await target.WriteAsync(buffer.Memory[..length], cancellationToken).ConfigureAwait(false);
            await target.FlushAsync(cancellationToken).ConfigureAwait(false);
        }

        async ValueTask<int> ReadAsync()
        {
            try
            {
                var read = await content.ReadAsync(buffer.Memory, cancellationToken).ConfigureAwait(false);
                sent += read;
                return sent <= MaxBytes ? read : throw new HyperspaceException($"A file can have at most {MaxBytes} bytes. Send a link.", "TOO_LARGE");
            }
            catch (Exception e) when (e is not OperationCanceledException)
            {
                _failure = ExceptionDispatchInfo.Capture(e);
                throw;
            }
        }
    }

    private sealed class Body(FileUpload upload) : HttpContent
    {
        protected override Task SerializeToStreamAsync(Stream stream, TransportContext? context) => upload.SendAsync(stream, CancellationToken.None);

        protected override Task SerializeToStreamAsync(Stream stream, TransportContext? context, CancellationToken cancellationToken) =>
            upload.SendAsync(stream, cancellationToken);

        // A small file may be the kernel's, such as /proc/cpuinfo, whose stated size is false.
        protected override bool TryComputeLength(out long length)
        {
            length = upload.Length ?? 0;
            return length > BufferBytes;
        }
    }
}

/// <summary>A download into a stream. Each attempt continues where the previous one ended.</summary>
internal sealed class FileDownload(StoredFile file, Stream target) : FileTransfer
{
    public StoredFile File => file;

    public override long MaxSize => Math.Clamp(file.Size, 0, int.MaxValue);

    /// <summary>The number of bytes that have arrived.</summary>
    public long Offset { get; private set; }

    public override HttpRequestMessage CreateRequest() =>
        new(HttpMethod.Get, $"files/{file.Hash}") { Headers = { Range = Offset > 0 ? new(Offset, null) : null } };

    public override async Task CompleteAsync(HttpResponseMessage response, CancellationToken cancellationToken)
    {
        using var buffer = MemoryPool<byte>.Shared.Rent(BufferBytes);
        using var body = await response.Content.ReadAsStreamAsync(cancellationToken).ConfigureAwait(false);

        // A proxy may ignore the range.
        var position = response.StatusCode == HttpStatusCode.PartialContent ? Offset : 0;
        while (await ReadAsync().ConfigureAwait(false) is > 0 and var length)
        {
            var known = (int)Math.Min(length, Offset - position);
            position += length;
            await WriteAsync(buffer.Memory[known..length], cancellationToken).ConfigureAwait(false);
        }

        Validate(position);

        async ValueTask<int> ReadAsync()
        {
            try
            {
                return await body.ReadAtLeastAsync(buffer.Memory, BufferBytes, throwOnEndOfStream: false, cancellationToken).ConfigureAwait(false);
            }
            catch (IOException e)
            {
                throw CreateLoss(e);
            }
        }
    }

    /// <exception cref="HyperspaceException">The file's size differs from its reference.</exception>
    public void Validate(long size)
    {
        if (size != file.Size)
        {
            throw new HyperspaceException($"The file has {size} bytes, but its reference states {file.Size}. Pass the reference unchanged.", "NOT_FOUND");
        }
    }

    public async ValueTask WriteAsync(ReadOnlyMemory<byte> piece, CancellationToken cancellationToken)
    {
        await target.WriteAsync(piece, cancellationToken).ConfigureAwait(false);
        Offset += piece.Length;
    }
}
