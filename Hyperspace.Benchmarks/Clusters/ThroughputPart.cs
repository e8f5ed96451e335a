using System.Diagnostics;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Benchmarks.Loop;
using Hyperspace.Host.Api;
using Hyperspace.Host.Common.Logging;
using Hyperspace.Host.Process;
using Hyperspace.Libp2p.Multiformats;
using Hyperspace.Tests.Circles;
using Hyperspace.Tests.Clusters;
using Hyperspace.Tests.Loop;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Benchmarks.Clusters;

/// <summary>
/// Measures paid MCP calls from 32 peers to a seller on PostgreSQL with four followers, two followers and none. Each size runs once without limits, and once
/// with the same small CPU quota for each of the seller's processes, so that one machine can show scaling. The buyers run in this process.
/// </summary>
internal sealed class ThroughputPart(LocalPostgres server, Action<string> progress, string? program)
{
    private const int Buyers = 32;
    private const double QuotaCores = 0.1;

    // A process commits waiting payments together, so it reaches its capacity only with a queue. The load is the same for every size.
    private const int SaturatingCallsPerBuyer = 4;
    private const int WarmUpCalls = 1000;
    private static readonly TimeSpan Duration = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan RampUp = TimeSpan.FromSeconds(2);
    private readonly List<(PeerProcess Peer, ApiClient Api)> _buyers = [];
    private int _completed;

    /// <summary>Runs the benchmark.</summary>
    public async Task<FigureReport> RunAsync(CancellationToken cancellationToken)
    {
        var database = await server.CreateDatabaseAsync();

        // Under a quota, background recompilation would take minutes and distort every figure.
        var settings = ClusterProcesses.CreateEnvironment(database);
        settings["DOTNET_TieredCompilation"] = "0";
        settings["HYPERSPACE_EMBEDDER"] = "none";
        await using var pair = await PaidPair.StartAsync(side => side == "payee" ? settings : [], program, program);
        await SharedToolsPart.RegisterAsync(pair.Payee, PaidPair.Price, cancellationToken);
        await using var processes = await ClusterProcesses.StartAsync(pair, database, followerCount: 4, createEnvironment: () => settings);
        try
        {
            await StartBuyersAsync(pair, cancellationToken);
            await processes.WaitForFollowersAsync();
            var four = await MeasureAsync(pair, processes, followers: 4, cancellationToken);
            var idleMsPerSecond = await MeasureIdleAsync(pair.Payee.ProcessId, cancellationToken);
            var two = await MeasureAsync(pair, processes, followers: 2, cancellationToken);
            var alone = await MeasureAsync(pair, processes, followers: 0, cancellationToken);
            return new FigureReport([
                new("leader's CPU time per sale, four followers", four.Free.LeaderMs, "ms", alone.Free.LeaderMs, "one process", RatioAtMost: 0.1),
                new(
                    "the same, without its idle CPU time",
                    four.Free.LeaderMs - (idleMsPerSecond / four.Free.PerSecond),
                    "ms",
                    alone.Free.LeaderMs,
                    "one process"
                ),
                four.Limited is { } more && two.Limited is { } fewer
                    ? new($"paid calls, four followers with {QuotaCores} cores each", more.PerSecond, "/s", fewer.PerSecond, "two followers", RatioAtLeast: 1.7)
                    : new(
                        "busiest process's CPU time per sale, four followers",
                        four.Free.BusiestMs,
                        "ms",
                        two.Free.BusiestMs,
                        "two followers",
                        RatioAtMost: 1 / 1.7
                    ),
                .. new[] { four, two, alone }.SelectMany(size => size.Free.ToFigures().Concat(size.Limited?.ToFigures() ?? [])),
            ]);
        }
        finally
        {
            _buyers.ForEach(buyer => buyer.Api.Dispose());
            await Task.WhenAll(_buyers.Select(buyer => buyer.Peer.DisposeAsync().AsTask()));
        }
    }

    private async Task StartBuyersAsync(PaidPair pair, CancellationToken cancellationToken)
    {
        progress($"starting {Buyers} buyers");
        for (var i = 0; i < Buyers; i++)
        {
            // In this mode, the buyers spend no time on each other.
            var options = new PeerOptions
            {
                DataDirectory = $"{pair.PayerData}-buyer-{i}",
                Network = NetworkMode.Circles,
                Bootstrap = [Multiaddr.Parse(pair.Payee.Listen)],
            };
            var peer = await PeerProcess.StartAsync(options, 0, new LogSettings(LogLevel.Error), cancellationToken);
            _buyers.Add((peer, ApiClient.ForDataDirectory(options.DataDirectory)));
            await TestCircles.TrustAsync(_buyers[^1].Api, pair.Payee.PeerId);
            await TestCircles.TrustAsync(pair.Payee.Api, peer.PeerId);
        }
    }

    private async Task<(Rate Free, Rate? Limited)> MeasureAsync(PaidPair pair, ClusterProcesses processes, int followers, CancellationToken cancellationToken)
    {
        var running = await processes.GetFollowerIdsAsync();
        foreach (var surplus in running.Skip(followers))
        {
            await processes.StopFollowerAsync(surplus);
        }

        int[] sellers = [pair.Payee.ProcessId, .. running.Take(followers)];
        progress($"warming up {followers} followers");
        var warmAt = _completed + WarmUpCalls;
        await CallAsync(pair, callsPerBuyer: 1, () => Volatile.Read(ref _completed) < warmAt, cancellationToken);
        var free = SampleAsync($"{followers} followers", pair, sellers, cancellationToken);
        await CallAsync(pair, callsPerBuyer: 1, () => !free.IsCompleted, cancellationToken);
        var limited = SampleWithQuotasAsync();
        await CallAsync(pair, SaturatingCallsPerBuyer, () => !limited.IsCompleted, cancellationToken);
        return (await free, await limited);

        async Task<Rate?> SampleWithQuotasAsync()
        {
            await Task.Delay(RampUp, cancellationToken);
            using var quotas = CpuQuotas.TryApply(sellers, QuotaCores);
            return quotas is null ? null : await SampleAsync($"{followers} followers with quotas", pair, sellers, cancellationToken);
        }
    }

    /// <summary>Measures a period in the middle of a load, so that the load's start and end do not count.</summary>
    private async Task<Rate> SampleAsync(string name, PaidPair pair, int[] sellers, CancellationToken cancellationToken)
    {
        await Task.Delay(RampUp, cancellationToken);
        var before = await ReadCpuMsAsync();
        var earlier = Volatile.Read(ref _completed);
        var clock = Stopwatch.StartNew();
        await Task.Delay(Duration, cancellationToken);
        var after = await ReadCpuMsAsync();
        var calls = Volatile.Read(ref _completed) - earlier;
        var perSecond = calls / clock.Elapsed.TotalSeconds;
        var cpu = after.Zip(before, (end, start) => (end - start) / calls).ToArray();
        var rate = new Rate(name, perSecond, BuyersMs: cpu[0], DatabaseMs: cpu[1], LeaderMs: cpu[2], FollowersMs: cpu[3..].Sum(), BusiestMs: cpu[2..].Max());
        progress(rate.ToString());
        return rate;

        // The query makes the ledger post every sale so far, so that this deferred work is counted.
        async Task<double[]> ReadCpuMsAsync()
        {
            await pair.Payee.Api.CallAsync("ledger.balances", [], cancellationToken);
            return [GetCpuMs(Environment.ProcessId), server.GetCpuMs(), .. sellers.Select(GetCpuMs)];
        }
    }

    /// <summary>Returns the CPU milliseconds per second that a process uses without sales, mostly for the cluster's timers.</summary>
    private static async Task<double> MeasureIdleAsync(int processId, CancellationToken cancellationToken)
    {
        await Task.Delay(RampUp, cancellationToken);
        var before = GetCpuMs(processId);
        await Task.Delay(Duration, cancellationToken);
        return (GetCpuMs(processId) - before) / Duration.TotalSeconds;
    }

    private static double GetCpuMs(int processId)
    {
        using var process = Process.GetProcessById(processId);
        return process.TotalProcessorTime.TotalMilliseconds;
    }

    private async Task CallAsync(PaidPair pair, int callsPerBuyer, Func<bool> shouldContinue, CancellationToken cancellationToken)
    {
        await Task.WhenAll(_buyers.SelectMany(buyer => Enumerable.Repeat(buyer.Api, callsPerBuyer)).Select(BuyAsync));

        async Task BuyAsync(ApiClient api)
        {
            var session = await api.CallAsync("state.begin", new JsonObject { ["budget"] = new JsonObject { ["max"] = 900 } }, cancellationToken);
            while (shouldContinue())
            {
                var call = new JsonObject
                {
                    ["toolId"] = $"{pair.Payee.PeerId}/working.compute",
                    ["params"] = new JsonObject { ["rounds"] = 1 },
                    ["sessionId"] = session!["id"]!.GetValue<string>(),
                    ["maxPrice"] = PaidPair.Price,
                };
                var result = (await api.CallAsync("tool.invoke", call, cancellationToken))!;
                if (!result["ok"]!.GetValue<bool>())
                {
                    throw new InvalidOperationException(result.ToJsonString());
                }

                Interlocked.Increment(ref _completed);
            }
        }
    }

    private sealed record Rate(string Name, double PerSecond, double BuyersMs, double DatabaseMs, double LeaderMs, double FollowersMs, double BusiestMs)
    {
        public Figure[] ToFigures() =>
            [
                new($"{Name}: paid calls", PerSecond, "/s"),
                new($"{Name}: leader's CPU time per sale", LeaderMs, "ms"),
                new($"{Name}: followers' CPU time per sale", FollowersMs, "ms"),
                new($"{Name}: database's CPU time per sale", DatabaseMs, "ms"),
                new($"{Name}: buyers' CPU time per sale", BuyersMs, "ms"),
            ];
    }
}
