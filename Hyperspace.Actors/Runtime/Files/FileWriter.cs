using System.Security.Cryptography;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Libp2p;
using Microsoft.Win32.SafeHandles;

namespace Hyperspace.Actors.Runtime.Files;

/// <summary>Receives the bytes of one file. Disposing it discards a file that was not committed. This type is not thread-safe.</summary>
public sealed class FileWriter : IDisposable
{
    private const long FlushBytes = 16 << 20;

    private readonly FileStore _store;
    private readonly FileSource _source;
    private readonly string? _tokenId;
    private readonly FileStream _file;
    private readonly SafeFileHandle _handle;
    private readonly IncrementalHash _hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
    private Task _flushing = Task.CompletedTask;
    private long _flushedLength;
    private bool _isDisposed;

    internal FileWriter(FileStore store, FileSource source, string path, string? tokenId)
    {
        _store = store;
        _source = source;
        _tokenId = tokenId;
        _file = PrivateFiles.Open(path, FileMode.CreateNew);
        _handle = _file.SafeFileHandle;
    }

    /// <summary>The number of bytes written.</summary>
    public long Length { get; private set; }

    /// <summary>The reference of the bytes written so far.</summary>
    public FileRef Current => new(Convert.ToHexStringLower(_hash.GetCurrentHash()), Length);

    /// <summary>Appends bytes. Returns a refusal if they exceed a limit or the disk fails. The writer must then be disposed.</summary>
    public Refusal? Write(ReadOnlySpan<byte> bytes)
    {
        // Space is counted as it is used, so that a slow sender cannot hold a quota with an announcement.
        if ((_store.ValidateSize(Length + bytes.Length) ?? _store.Reserve(bytes.Length, _source)) is { } refusal)
        {
            return refusal;
        }

        try
        {
            Length += bytes.Length;
            _hash.AppendData(bytes);
            RandomAccess.Write(_handle, bytes, Length - bytes.Length);
            if (Length - _flushedLength >= FlushBytes && _flushing.IsCompletedSuccessfully)
            {
                // The disk works during the transfer, so that the commit has little left to flush.
                _flushedLength = Length;
                _flushing = DiskWork.RunAsync(() => RandomAccess.FlushToDisk(_handle));
            }

            return null;
        }
        catch (IOException e)
        {
            return _store.Explain(e);
        }
    }

    /// <summary>Appends the rest of a stream. Returns a refusal as <see cref="Write"/> does.</summary>
    public async Task<Refusal?> CopyAsync(Stream content, CancellationToken cancellationToken = default)
    {
        var buffer = new byte[FileStore.BufferBytes];
        Refusal? refusal = null;
        while (refusal is null && await content.ReadAsync(buffer, cancellationToken).ConfigureAwait(false) is > 0 and var length)
        {
            refusal = Write(buffer.AsSpan(0, length));
        }

        return refusal;
    }

    /// <summary>Stores the file durably for a holder.</summary>
    public async Task<Reply<FileRef>> CommitAsync(FileHolder holder)
    {
        try
        {
            await _flushing.ConfigureAwait(false);
            _file.Flush(flushToDisk: true);
            await _file.DisposeAsync().ConfigureAwait(false);
            await _store.CommitAsync(_file.Name, Current, holder, _source).ConfigureAwait(false);
            return Current;
        }
        catch (Exception e) when (FileStore.IsStorageFailure(e))
        {
            return _store.Explain(e);
        }
    }

    /// <inheritdoc/>
    public void Dispose()
    {
        if (!_isDisposed)
        {
            _isDisposed = true;
            _store.Release(Length, _source, _tokenId);
            _flushing.OnFailure(failure => _store.Explain(failure));
            _hash.Dispose();
            _file.Dispose();
            File.Delete(_file.Name);
        }
    }
}
