using System.Collections.Concurrent;
using System.Runtime.CompilerServices;
using Google.Protobuf;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Files;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Queueing;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Rpc;
using Hyperspace.Libp2p.Traffic;

namespace Hyperspace.Actors.Tools.Files;

/// <summary>Moves files between peers. The receiver pulls each file once per sender, and verifies its hash. This type is thread-safe.</summary>
internal sealed class FileTransfers(PeerServices peer, FileStore store)
{
    private const int MaxErrorLength = 500;

    // A call can always fetch a few files at once. Small ones wait only for round trips, so more of them travel while the store has few open writes.
    private const int MinWindowFiles = 4;
    private const int MaxWindowFiles = FileLimits.MaxOpenWrites / 4;
    private const long MaxWindowBytes = 2 << 20;

    private static readonly TimeSpan ProgressInterval = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan ResumeDelay = TimeSpan.FromSeconds(1);

    private readonly ConcurrentDictionary<(PeerId, string, long), Lazy<Task<Refusal?>>> _running = new();

    public FileStore Store => store;

    /// <summary>Returns whether another try could complete a failed transfer.</summary>
    public static bool IsTransient(Refusal failure) =>
        failure.Code is ErrorCodes.PeerUnreachable or ErrorCodes.Timeout or ErrorCodes.RateLimited or ErrorCodes.JournalFailed;

    /// <summary>Returns a refusal if files do not fit through the public relay that carries a connection.</summary>
    public static Refusal? ValidateRelay(long bytes, long room) =>
        bytes <= room ? null : new(ErrorCodes.TooLarge, $"The files have {bytes} bytes, but public relays carry only {room} more today. {RelayCap.Remedy}");

    /// <summary>Serves <c>file.get</c>.</summary>
    public async IAsyncEnumerable<ReadOnlyMemory<byte>> ServeAsync(RpcCall call, [EnumeratorCancellation] CancellationToken stop)
    {
        var request = FileRequest.Parser.ParsePayload(call.Payload.Span);
        var file = new FileRef(request.Hash, request.Size);
        if (request.Offset < 0 || request.Offset > file.Size || !store.Holds(FileHolder.Peer(call.Caller.ToString()), file))
        {
            throw new RpcException(RpcStatus.PermissionDenied, "The file has expired, or was never sent to this peer.");
        }

        if (ValidateRelay(file.Size - request.Offset, call.RelayRoom) is { } capped)
        {
            throw new RpcException(RpcStatus.ResourceExhausted, capped.Message);
        }

        var opened = await store.OpenAsync(file).ConfigureAwait(false);
        using var content = opened.Value
            ?? throw new RpcException(IsTransient(opened.Refusal!) ? RpcStatus.Unavailable : RpcStatus.PermissionDenied, opened.Refusal!.Message);
        content.Position = request.Offset;
        var buffer = new byte[FileStore.BufferBytes];
        while (await content.ReadAtLeastAsync(buffer, buffer.Length, throwOnEndOfStream: false, stop).ConfigureAwait(false) is > 0 and var length)
        {
            yield return buffer.AsMemory(0, length);
        }
    }

    /// <summary>Serves <c>file.offer</c>. <paramref name="admit"/> returns a refusal if the caller may not send a tool that many bytes.</summary>
    public async IAsyncEnumerable<ReadOnlyMemory<byte>> AcceptAsync(
        RpcCall call,
        Func<PeerId, string, long, CancellationToken, Task<Refusal?>> admit,
        [EnumeratorCancellation] CancellationToken stop
    )
    {
        var offer = FileOffer.Parser.ParsePayload(call.Payload.Span);
        var files = offer.Files.Take(FileLimits.MaxFiles + 1).Select(file => new FileRef(file.Hash, file.Size)).ToList();
        var refusal = await admit(call.Caller, offer.Tool, FileStore.Measure(files), stop).ConfigureAwait(false);
        Task<Refusal?> fetching;
        if (refusal is null)
        {
            fetching = FetchAllAsync(call.Caller, files, FileSource.StrangersRequest, stop);
        }
        else
        {
            fetching = Task.FromResult<Refusal?>(refusal);
        }

        while (!await WaitAsync(fetching).ConfigureAwait(false))
        {
            yield return new ToolRefused().ToByteArray();
        }

        if (await fetching.ConfigureAwait(false) is { } failure)
        {
            yield return new ToolRefused { Code = failure.Code, Message = failure.Message }.ToByteArray();
        }
    }

    /// <summary>Has a provider fetch the files of a call. Returns a refusal if they did not all arrive.</summary>
    public async Task<Refusal?> SendAsync(PeerId provider, string tool, IReadOnlyList<FileRef> files, Action onProgress, CancellationToken stop)
    {
        var offer = new FileOffer { Tool = tool, Files = { files.Select(file => new FileRequest { Hash = file.Hash, Size = file.Size }) } };
        if (await store.GrantAsync(files, FileHolder.Peer(provider.ToString())).ConfigureAwait(false) is { } failure)
        {
            return failure;
        }

        long? advancedAt = null;
        while (true)
        {
            try
            {
                await foreach (var frame in CallAsync(provider, RpcMethods.FileOffer, offer, stop).ConfigureAwait(false))
                {
                    if (ToolRefused.Parser.ParsePayload(frame.Span) is { Code.Length: > 0 } refused)
                    {
                        return new(ToKnownCode(TurnOutcomes.ToCallerCode(refused.Code)), Truncation.ToLength(refused.Message, MaxErrorLength));
                    }

                    advancedAt = peer.Time.GetTimestamp();
                    onProgress();
                }

                return null;
            }
            catch (Exception e) when (e is RpcException or OperationCanceledException)
            {
                if (stop.IsCancellationRequested || !MayResume(advancedAt, e))
                {
                    return Explain(e);
                }

                await Task.Delay(ResumeDelay, peer.Time, stop).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
        }
    }

    /// <summary>Fetches the files of a provider's result. Returns a refusal if they did not all arrive.</summary>
    public async Task<Refusal?> ReceiveAsync(PeerId provider, IReadOnlyList<FileRef> files, Action? onProgress, CancellationToken stop)
    {
        var fetching = FetchAllAsync(provider, files, FileSource.StrangersResult, stop);
        while (!await WaitAsync(fetching).ConfigureAwait(false))
        {
            onProgress?.Invoke();
        }

        return await fetching.ConfigureAwait(false);
    }

    // A provider must not choose a code that ends the caller's task, or that makes the caller repeat the call.
    private static string ToKnownCode(string code) =>
        code is ErrorCodes.TooLarge or ErrorCodes.StrangerQuotaExceeded or ErrorCodes.RateLimited or ErrorCodes.PeerUnreachable or ErrorCodes.ToolNotFound
            ? code
            : ErrorCodes.ToolFailed;

    private static Refusal Explain(Exception e)
    {
        var code = e switch
        {
            RpcException { IsBusy: true } => ErrorCodes.RateLimited,
            RpcException { Status: RpcStatus.ResourceExhausted } => ErrorCodes.TooLarge,
            RpcException { Status: RpcStatus.Unavailable or RpcStatus.DeadlineExceeded } => ErrorCodes.PeerUnreachable,
            RpcException { Status: RpcStatus.Cancelled } or OperationCanceledException => ErrorCodes.Timeout,
            _ => ErrorCodes.ToolFailed,
        };
        return new(code, $"A file could not be transferred: {Truncation.ToLength(e.Message, MaxErrorLength)}");
    }

    private IAsyncEnumerable<ReadOnlyMemory<byte>> CallAsync(PeerId other, string method, IMessage request, CancellationToken stop) =>
        peer.Rpc.CallAsync(other, method, request.ToByteArray(), RpcLimits.MaxDeadline, FileLimits.IdleTimeout, stop);

    // A transfer that has begun outlasts a short outage, and continues at its offset.
    private bool MayResume(long? advancedAt, Exception e) =>
        advancedAt is { } last && peer.Time.GetElapsedTime(last) <= FileLimits.IdleTimeout && IsTransient(Explain(e));

    private async Task<bool> WaitAsync(Task task)
    {
        await task.WaitAsync(ProgressInterval, peer.Time).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return task.IsCompleted;
    }

    private async Task<Refusal?> FetchAllAsync(PeerId sender, IReadOnlyList<FileRef> files, FileSource ifStranger, CancellationToken stop)
    {
        if (files.Count > FileLimits.MaxFiles)
        {
            return FileCalls.TooMany;
        }

        using var pin = store.Pin(files);
        var source = peer.Directory.IsTrusted(sender.ToString()) ? FileSource.Trusted : ifStranger;
        if (store.ValidateSize(FileStore.Measure(files)) is { } tooLarge)
        {
            return tooLarge;
        }

        try
        {
            var failure = await FetchInWindowAsync(sender, files, source, stop).ConfigureAwait(false);
            if (failure is not null)
            {
                return failure;
            }
        }
        catch (OperationCanceledException e)
        {
            return Explain(e);
        }

        return await store.GrantAsync(files, FileHolder.Peer(sender.ToString())).ConfigureAwait(false);
    }

    private async Task<Refusal?> FetchInWindowAsync(PeerId sender, IEnumerable<FileRef> files, FileSource source, CancellationToken stop)
    {
        var waiting = new Queue<FileRef>(files.DistinctBy(file => (file.Hash, file.Size)));
        var window = new List<(Task<Refusal?> Transfer, long Size)>();
        while (waiting.Count + window.Count > 0)
        {
            while (waiting.TryPeek(out var file) && HasRoom(file))
            {
                // A transfer outlives its callers, so that a repeated call joins it instead of starting again.
                var transfer = _running.GetOrAdd((sender, file.Hash, file.Size), _ => new(() => FetchAsync(sender, file, source))).Value;
                window.Add((transfer, Math.Max(0, waiting.Dequeue().Size)));
            }

            var ended = await Task.WhenAny(window.Select(entry => entry.Transfer)).WaitAsync(stop).ConfigureAwait(false);
            if (await ended.ConfigureAwait(false) is { } refusal)
            {
                return refusal;
            }

            window.RemoveAll(entry => entry.Transfer == ended);
        }

        return null;

        bool HasRoom(FileRef next) =>
            window.Count < MinWindowFiles || (store.CountWrites(source) < MaxWindowFiles && window.Sum(entry => entry.Size) + next.Size <= MaxWindowBytes);
    }

    // A file that came from someone else is transferred again. Otherwise its hash would prove that this peer has it, and would grant access.
    private async Task<Refusal?> FetchAsync(PeerId sender, FileRef file, FileSource source)
    {
        try
        {
            var holder = FileHolder.Peer(sender.ToString());
            if (store.Holds(holder, file))
            {
                return null;
            }

            var begun = store.BeginWrite(source, Math.Max(0, file.Size));
            using var writer = begun.Value;
            if (begun.IsRefused)
            {
                return begun.Refusal;
            }

            var failure = await CopyAsync(sender, file, writer!).ConfigureAwait(false);
            if (failure is not null)
            {
                return failure;
            }

            var committed = await writer!.CommitAsync(holder).ConfigureAwait(false);
            return committed.Refusal;
        }
        catch (Exception e) when (FileStore.IsStorageFailure(e) || e is ObjectDisposedException)
        {
            return store.Explain(e);
        }
        finally
        {
            _running.TryRemove((sender, file.Hash, file.Size), out _);
        }
    }

    private async Task<Refusal?> CopyAsync(PeerId sender, FileRef file, FileWriter writer)
    {
        var mismatch = new Refusal(ErrorCodes.ToolFailed, "The contents of a file do not match its hash or size. Its sender must upload it again.");
        long? advancedAt = null;
        while (true)
        {
            var request = new FileRequest
            {
                Hash = file.Hash,
                Size = file.Size,
                Offset = writer.Length,
            };
            try
            {
                await foreach (var frame in CallAsync(sender, RpcMethods.FileGet, request, CancellationToken.None).ConfigureAwait(false))
                {
                    // Every frame restarts the idle timeout, so small ones would let a sender hold a transfer open for free.
                    var missing = file.Size - writer.Length;
                    var isValid = frame.Length <= missing && frame.Length >= Math.Clamp(missing, 1, RpcLimits.ProgressBytes);
                    if ((!isValid ? mismatch : writer.Write(frame.Span)) is { } refusal)
                    {
                        return refusal;
                    }
                }

                return writer.Current == new FileRef(file.Hash, file.Size) ? null : mismatch;
            }
            catch (RpcException e)
            {
                advancedAt = writer.Length - request.Offset >= FileStore.BufferBytes ? peer.Time.GetTimestamp() : advancedAt;
                if (!MayResume(advancedAt, e))
                {
                    return Explain(e);
                }

                await Task.Delay(ResumeDelay, peer.Time).ConfigureAwait(false);
            }
        }
    }
}
