namespace Hyperspace.Actors.Runtime.Common;

/// <summary>Counts the process's disk operations that run outside the thread pool. The test network advances time only while none is pending.</summary>
public static class DiskWork
{
    private static int _pending;

    /// <summary>The number of queued and running operations.</summary>
    public static int Pending => Volatile.Read(ref _pending);

    /// <summary>Counts an operation. Call this method before queueing the operation.</summary>
    public static void Begin() => Interlocked.Increment(ref _pending);

    /// <summary>Stops counting operations. Call this method after completing their tasks.</summary>
    public static void End(int count = 1) => Interlocked.Add(ref _pending, -count);

    /// <summary>Runs a blocking operation on its own thread.</summary>
    public static async Task RunAsync(Action operation)
    {
        const TaskCreationOptions Options = TaskCreationOptions.LongRunning | TaskCreationOptions.RunContinuationsAsynchronously;
        Begin();
        try
        {
            await Task.Factory.StartNew(operation, CancellationToken.None, Options, TaskScheduler.Default).ConfigureAwait(false);
        }
        finally
        {
            End();
        }
    }
}
