using System.Globalization;
using Hyperspace.Benchmarks.Speed;
using Hyperspace.Tests;

namespace Hyperspace.Benchmarks.Loop;

/// <summary>Measures the CPU time and memory of an idle peer with one neighbor.</summary>
internal static class IdleFigures
{
    private static readonly TimeSpan DelayAfterStart = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan DelayAfterCalls = TimeSpan.FromMinutes(4);

    /// <summary>Measures the peer after startup and again after a series of calls. Takes eight minutes.</summary>
    /// <param name="program">The build's <c>hyperspace.dll</c>, or null for the current build.</param>
    /// <param name="cancellationToken">Cancels the measurement.</param>
    public static async Task<IReadOnlyList<Figure>> MeasureAsync(string? program, CancellationToken cancellationToken)
    {
        await using var pair = await PeerPair.StartAsync(cancellationToken, program: program);
        var afterStart = await MeasureAfterStartAsync(pair.Caller, cancellationToken);
        var tool = await pair.RegisterSearchAsync(pair.Provider, cancellationToken, price: 0.0001m);
        await LoopScenario.MeasurePaidThroughputAsync(pair.Caller, tool, callsPerCaller: 160, cancellationToken);
        await Task.Delay(DelayAfterCalls, cancellationToken);
        return [.. afterStart, .. MeasureMemory(pair.Caller, "the caller four minutes after 10,240 paid calls")];
    }

    /// <summary>
    /// Measures the first and third minutes separately, because in the first minute the runtime is still recompiling code that startup and timers call often.
    /// </summary>
    private static async Task<IReadOnlyList<Figure>> MeasureAfterStartAsync(ChildPeer peer, CancellationToken cancellationToken)
    {
        await Task.Delay(DelayAfterStart, cancellationToken);
        var (first, memory) = (await MeasureMinuteAsync(), MeasureMemory(peer, "an idle peer").ToList());
        await MeasureMinuteAsync();
        return
        [
            new Figure("CPU time of an idle peer in its first minute", first, "ms"),
            new Figure("CPU time of an idle peer in its third minute", await MeasureMinuteAsync(), "ms"),
            .. memory,
        ];

        async Task<double> MeasureMinuteAsync()
        {
            var before = LoopScenario.GetCpuMs(peer);
            await Task.Delay(TimeSpan.FromMinutes(1), cancellationToken);
            return LoopScenario.GetCpuMs(peer) - before;
        }
    }

    /// <summary>
    /// Returns the working set. On Linux, also returns the working set without the pages of program files, which the operating system can reclaim.
    /// </summary>
    public static IEnumerable<Figure> MeasureMemory(ChildPeer peer, string of)
    {
        yield return new Figure($"working set of {of}", LoopScenario.GetWorkingSetMiB(peer), "MiB");
        if (OperatingSystem.IsLinux())
        {
            var privateKiB = File.ReadLines($"/proc/{peer.ProcessId}/status")
                .Select(line => line.Split((char[]?)null, StringSplitOptions.RemoveEmptyEntries))
                .Where(words => words is ["RssAnon:" or "RssShmem:", _, "kB"])
                .Sum(words => long.Parse(words[1], CultureInfo.InvariantCulture));
            yield return new Figure($"working set of {of}, excluding program files", privateKiB / 1024.0, "MiB");
        }
    }
}
