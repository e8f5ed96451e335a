namespace Hyperspace.Tests.Interop.Sdks.Scenarios;

/// <summary>A fault of the <see cref="SdkTestbed"/>'s relay, which lasts until it is disposed.</summary>
internal abstract class RelayFault : IDisposable
{
    private readonly TaskCompletionSource _ended = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private int _count;

    /// <summary>The number of times that the fault has occurred.</summary>
    public int Count => _count;

    protected Task Ended => _ended.Task;

    /// <summary>Returns whether bytes are forwarded. Otherwise their connection ends.</summary>
    public abstract Task<bool> PassAsync(ReadOnlyMemory<byte> bytes, bool isUpload);

    public void Dispose() => _ended.TrySetResult();

    protected void Record() => Interlocked.Increment(ref _count);
}

internal sealed class HeldDeliveries : RelayFault
{
    public override async Task<bool> PassAsync(ReadOnlyMemory<byte> bytes, bool isUpload)
    {
        if (bytes.Span.IndexOf("\"recursive.task\""u8) >= 0)
        {
            Record();
            await Ended;
        }

        return true;
    }
}

internal sealed class HeldRequests : RelayFault
{
    public override async Task<bool> PassAsync(ReadOnlyMemory<byte> bytes, bool isUpload)
    {
        await Ended;
        return true;
    }
}

internal sealed class CutTransfers(int afterBytes) : RelayFault
{
    private readonly long[] _carried = [0, 0];

    public override Task<bool> PassAsync(ReadOnlyMemory<byte> bytes, bool isUpload)
    {
        var total = Interlocked.Add(ref _carried[isUpload ? 1 : 0], bytes.Length);
        var isCut = !Ended.IsCompleted && total >= afterBytes && total - bytes.Length < afterBytes;
        if (isCut)
        {
            Record();
        }

        return Task.FromResult(!isCut);
    }
}
