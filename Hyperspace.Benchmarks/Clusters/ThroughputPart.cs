using System.Diagnostics;
using System.Text.Json.Nodes;
using Hyperspace.Benchmarks.Loop;
using Hyperspace.Tests.Clusters;
using Hyperspace.Tests.Loop;

namespace Hyperspace.Benchmarks.Clusters;

/// <summary>
/// Measures paid MCP calls from buyers on three other peers to a seller on SQLite, and to sellers with one and three processes on PostgreSQL. All
/// sellers run from the start and are measured in alternation, because the same seller's result can vary by up to 40% within a minute.
/// </summary>
internal sealed class ThroughputPart(LocalPostgres server, Action<string> progress)
{
    private const int Buyers = 18;
    private const int Payers = 3;
    private const int Processes = 3;
    private const int Rounds = 10;

    // The runtime recompiles hot code by call count, so a fixed duration would be too short on a slow machine.
    private const int WarmUpCalls = 12_000;
    private const decimal Budget = 900;
    private static readonly TimeSpan TurnDuration = TimeSpan.FromSeconds(3);

    // Zero is the seller on SQLite.
    private static readonly int[] ProcessCounts = [0, 1, Processes];

    private readonly Dictionary<PaidPair, ClusterProcesses> _clusters = [];

    /// <summary>Runs the benchmark and reports the median of each seller's rounds.</summary>
    public async Task<FigureReport> RunAsync(CancellationToken cancellationToken)
    {
        var (sellers, started) = (new List<PaidPair>(), new Stack<IAsyncDisposable>());
        try
        {
            foreach (var count in ProcessCounts)
            {
                progress($"starting seller {sellers.Count + 1} of {ProcessCounts.Length}");
                var database = count == 0 ? null : await server.CreateDatabaseAsync();
                var settings = database is null ? new() { ["HYPERSPACE_MAX_CREDIT"] = "1000" } : ClusterProcesses.CreateEnvironment(database);
                sellers.Add(await PaidPair.StartAsync(side => side == "payee" ? settings : new Dictionary<string, string>()));
                started.Push(sellers[^1]);
                await SharedToolsPart.RegisterAsync(sellers[^1].Payee, PaidPair.Price, cancellationToken);
                await sellers[^1].AddPayersAsync(Payers - 1);
                if (database is not null)
                {
                    var processes = await ClusterProcesses.StartAsync(sellers[^1], database, followerCount: count - 1);
                    started.Push(_clusters[sellers[^1]] = processes);
                    await processes.WaitForMembersAsync();
                }
            }

            var medians = ProcessCounts.Zip(await MeasureInterleavedAsync(sellers, cancellationToken)).ToDictionary();
            const string BaselineName = "one process on SQLite";
            return new FigureReport([
                .. ProcessCounts[1..]
                    .Select(count => new Figure(
                        $"paid calls, {Buyers} concurrent, process count {count} on PostgreSQL",
                        medians[count].PerSecond,
                        "/s",
                        medians[0].PerSecond,
                        BaselineName
                    )),
                .. ProcessCounts[1..]
                    .Select(count => new Figure(
                        $"leader CPU time per call, process count {count} on PostgreSQL",
                        medians[count].GatewayMs,
                        "ms",
                        medians[1].GatewayMs,
                        "one process on PostgreSQL",
                        RatioAtMost: count == Processes ? 0.5 : null
                    )),
                new Figure("CPU time per call, one process on SQLite", medians[0].GatewayMs, "ms"),
                new Figure($"member CPU time per call, process count {Processes} on PostgreSQL", medians[Processes].MembersMs, "ms"),
            ]);
        }
        finally
        {
            while (started.TryPop(out var part))
            {
                await part.DisposeAsync();
            }
        }
    }

    private async Task<IReadOnlyList<Rate>> MeasureInterleavedAsync(List<PaidPair> sellers, CancellationToken cancellationToken)
    {
        var rates = sellers.ConvertAll(_ => new List<Rate>());
        for (var round = 0; round <= Rounds; round++)
        {
            progress(round == 0 ? "warming up" : $"round {round} of {Rounds}");
            foreach (var (seller, turns) in sellers.Zip(rates))
            {
                turns.Add(await CallAsync(seller, round == 0 ? (_, calls) => calls < WarmUpCalls : (elapsed, _) => elapsed < TurnDuration, cancellationToken));
            }
        }

        return rates.ConvertAll(turns => new Rate(
            Median(turns.Select(turn => turn.PerSecond)),
            Median(turns.Select(turn => turn.GatewayMs)),
            Median(turns.Select(turn => turn.MembersMs))
        ));

        static double Median(IEnumerable<double> turns) => turns.Skip(1).Order().ElementAt(Rounds / 2);
    }

    private async Task<Rate> CallAsync(PaidPair pair, Func<TimeSpan, int, bool> shouldContinue, CancellationToken cancellationToken)
    {
        var membersBefore = await GetMemberCpuMsAsync();
        var (clock, completed, before) = (Stopwatch.StartNew(), 0, LoopScenario.GetCpuMs(pair.Payee));
        await Task.WhenAll(
            Enumerable
                .Range(0, Buyers)
                .Select(async buyer =>
                {
                    // Each buyer has its own session, because a shared session would reach the step limit.
                    var payer = pair.Payers[buyer % Payers];
                    var session = await pair.BeginAsync(Budget, payer);
                    while (shouldContinue(clock.Elapsed, Volatile.Read(ref completed)))
                    {
                        cancellationToken.ThrowIfCancellationRequested();
                        var call = new JsonObject
                        {
                            ["toolId"] = $"{pair.Payee.PeerId}/working.compute",
                            ["params"] = new JsonObject { ["rounds"] = 1 },
                            ["sessionId"] = session,
                            ["maxPrice"] = PaidPair.Price,
                        };
                        var result = (await payer.Api.CallAsync("tool.invoke", call, cancellationToken))!;
                        if (!result["ok"]!.GetValue<bool>())
                        {
                            throw new InvalidOperationException(result.ToJsonString());
                        }

                        Interlocked.Increment(ref completed);
                    }
                })
        );
        return new Rate(
            completed / clock.Elapsed.TotalSeconds,
            (LoopScenario.GetCpuMs(pair.Payee) - before) / completed,
            (await GetMemberCpuMsAsync() - membersBefore) / completed
        );

        Task<double> GetMemberCpuMsAsync() => _clusters.GetValueOrDefault(pair)?.GetMemberCpuMsAsync() ?? Task.FromResult(0.0);
    }

    private sealed record Rate(double PerSecond, double GatewayMs, double MembersMs);
}
