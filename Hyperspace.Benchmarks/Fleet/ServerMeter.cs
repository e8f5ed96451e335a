using System.Diagnostics;
using Hyperspace.Benchmarks.Footprint;

namespace Hyperspace.Benchmarks.Fleet;

/// <summary>The cost of one operation for its server.</summary>
internal sealed record OperationCost(double CpuMs, double PerSecond, double WrittenKilobytes, double Commits);

/// <summary>Measures a server's process from the outside, so that it works for any build. It requires Linux.</summary>
internal sealed class ServerMeter(int processId, string directory)
{
    // The offset of the transaction counter in the header of SQLite's WAL index.
    private const int CommitCounterOffset = 8;
    private const double MaxIdleShare = 0.02;

    // Longer than the delay of a peer's background saves, so that they count.
    private static readonly TimeSpan IdleWindow = TimeSpan.FromSeconds(6);

    public double CpuMs
    {
        get
        {
            using var process = Process.GetProcessById(processId);
            return process.TotalProcessorTime.TotalMilliseconds;
        }
    }

    public double PrivateMiB => FootprintCommand.ReadCounters($"/proc/{processId}/status", "RssAnon", "RssShmem") / 1024.0;

    private long WrittenBytes => FootprintCommand.ReadCounters($"/proc/{processId}/io", "wchar");

    /// <summary>Repeats an operation for some time, and includes the background work that follows.</summary>
    public async Task<OperationCost> MeasureAsync(Func<Task> operation, int agents, TimeSpan duration, CancellationToken cancellationToken)
    {
        var (cpu, written, commits) = (CpuMs, WrittenBytes, CountCommits());
        var count = 0;
        var clock = Stopwatch.StartNew();
        await Task.WhenAll(Enumerable.Range(0, agents).Select(_ => RepeatAsync()));
        var perSecond = count / clock.Elapsed.TotalSeconds;
        await Task.Delay(IdleWindow, cancellationToken);
        return new((CpuMs - cpu) / count, perSecond, (WrittenBytes - written) / 1000.0 / count, (double)(CountCommits() - commits) / count);

        async Task RepeatAsync()
        {
            while (clock.Elapsed < duration && !cancellationToken.IsCancellationRequested)
            {
                await operation();
                Interlocked.Increment(ref count);
            }
        }
    }

    /// <summary>Waits until the process is idle. Returns false if its total CPU time reaches a limit first.</summary>
    public async Task<bool> WaitUntilIdleAsync(CancellationToken cancellationToken, double maxCpuMs = double.MaxValue)
    {
        for (var before = CpuMs; before < maxCpuMs; before = CpuMs)
        {
            await Task.Delay(IdleWindow, cancellationToken);
            if (CpuMs - before < MaxIdleShare * IdleWindow.TotalMilliseconds)
            {
                return true;
            }
        }

        return false;
    }

    private long CountCommits() =>
        Directory
            .EnumerateFiles(directory, "*.db-shm")
            .Sum(path =>
            {
                using var index = new BinaryReader(new FileStream(path, FileMode.Open, FileAccess.Read, FileShare.ReadWrite));
                index.BaseStream.Position = CommitCounterOffset;
                return (long)index.ReadUInt32();
            });
}
