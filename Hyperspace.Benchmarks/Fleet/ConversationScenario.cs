using System.Diagnostics;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Actors.Runtime.Persistence;
using Hyperspace.Actors.Runtime.Persistence.Sqlite;
using Hyperspace.Benchmarks.Clusters;
using Hyperspace.Benchmarks.Loop;
using Hyperspace.Benchmarks.Speed;
using Hyperspace.Host.Api;
using Hyperspace.Tests;
using Hyperspace.Tests.Clusters;

namespace Hyperspace.Benchmarks.Fleet;

/// <summary>Measures the runs of a <see cref="ConversationAgent"/>: their cost, their delay by the log's upkeep, and their spread over a cluster.</summary>
internal sealed class ConversationScenario(FleetSettings settings, string home, Action<string> report, CancellationToken cancellationToken)
{
    public static readonly IReadOnlyList<string> PartNames = ["conversation", "upkeep", "cluster", "tenants"];

    private const int AgentsPerProcess = 16;
    private const int SaturatingAgents = 48;
    private const int WarmUpRounds = 2;
    private const int Tenants = 5000;

    // Three processes, PostgreSQL and the agents share two cores.
    private const double CoresPerProcess = 0.3;

    private static readonly TimeSpan CompilationPause = TimeSpan.FromSeconds(8);

    public async Task<List<Figure>> RunAsync() =>
        [
            .. settings.Parts.Contains("conversation") ? await CompareCostsAsync() : [],
            .. settings.Parts.Contains("upkeep") ? await MeasureUpkeepAsync() : [],
            .. settings.Parts.Contains("cluster") ? await MeasureClusterAsync() : [],
            .. settings.Parts.Contains("tenants") ? await MeasureTenantsAsync() : [],
        ];

    private static (long Runs, long Bytes) MeasureLog(ChildPeerOptions peer)
    {
        const string Query =
            "SELECT (SELECT count(*) FROM runs), (page_count - freelist_count) * page_size FROM pragma_page_count, pragma_freelist_count, pragma_page_size";
        using var file = new SqliteStatements(SqliteFile.OpenExisting(Path.Combine(peer.DataDirectory, RunFile.FileName)));
        return file.Query(Query, row => (row.GetInt64(0), row.GetInt64(1)))[0];
    }

    private ChildPeerOptions GetOptions(string name, string? program) => new(name, Path.Combine(home, $"agents-{name}")) { Program = program };

    private Task RepeatAsync(int count, Func<int, Task> operation) =>
        Parallel.ForAsync(0, count, new ParallelOptions { MaxDegreeOfParallelism = AgentsPerProcess, CancellationToken = cancellationToken }, async (i, _) =>
            await operation(i)
        );

    private async Task<List<Figure>> CompareCostsAsync()
    {
        var now = await MeasureCostAsync(GetOptions("build", settings.Program));
        var old = settings.Baseline is null ? null : await MeasureCostAsync(GetOptions("baseline", settings.Baseline));
        return
        [
            new("CPU time per realistic run", now.CpuMs, "ms", old?.CpuMs, "baseline", RatioAtMost: 0.4),
            new("stored per realistic run", now.StoredKilobytes, "kB", old?.StoredKilobytes, "baseline", RatioAtMost: 0.25),
        ];
    }

    private async Task<RunCost> MeasureCostAsync(ChildPeerOptions options)
    {
        await using var peer = new AgentPeer(options);
        await peer.StartAsync();

        // A baseline limits each token's rate.
        var tokens = await Task.WhenAll(Enumerable.Range(0, 8).Select(_ => peer.ConnectAsync()));
        Task RunOneAsync() => peer.Agent.RunAsync(tokens[Random.Shared.Next(tokens.Length)][0]);
        await RepeatAsync(settings.Runs, _ => RunOneAsync());
        var cost = await new ServerMeter(peer.Leader.ProcessId, options.DataDirectory).MeasureAsync(
            RunOneAsync,
            AgentsPerProcess,
            settings.Duration,
            cancellationToken
        );
        var log = MeasureLog(options);
        report($"{options.Name}: {cost}");
        return new(cost.CpuMs, log.Bytes / 1000.0 / log.Runs);
    }

    private async Task<List<Figure>> MeasureUpkeepAsync()
    {
        var options = GetOptions("full", settings.Program);
        var cost = await MeasureCostAsync(options);
        FleetScenario.GrowHistory(options.DataDirectory, (long)(1.1 * RunLogLimits.MaxBytes / 1000 / cost.StoredKilobytes));
        report($"full log: {MeasureLog(options)}");
        await using var peer = new AgentPeer(options);
        await peer.StartAsync();
        var api = (await peer.ConnectAsync())[0];

        // The sweep begins a few seconds after the start. Only the first run, which compiles its code, is left out.
        await peer.Agent.RunAsync(api);
        var expiring = await FindSlowestAsync(
            Eventually.PollAsync(() => Task.FromResult(DataNotices.Read(options.DataDirectory).Any()), isReported => isReported, 900)
        );
        var quiet = await FindSlowestAsync(Task.Delay(settings.Duration, cancellationToken));
        var erasing = await FindSlowestAsync(api.CallAsync("runs.erase", new() { ["user"] = "user-1" }));

        // A graceful stop would rebuild the file.
        peer.Leader.Kill();
        return
        [
            new("slowest rated run while a full log expires", expiring, "ms", quiet, "no upkeep", RatioAtMost: 20),
            new("slowest rated run while a user is erased", erasing, "ms", quiet, "no upkeep", RatioAtMost: 20),
        ];

        async Task<double> FindSlowestAsync(Task work)
        {
            List<double> durations = [];
            do
            {
                var clock = Stopwatch.StartNew();
                await peer.Agent.RunAsync(api);
                durations.Add(clock.Elapsed.TotalMilliseconds);
            } while (!work.IsCompleted);

            await work;
            var slowest = durations.Index().OrderByDescending(run => run.Item).Take(5).Select(run => $"run {run.Index} took {run.Item:0} ms");
            report($"{durations.Count} runs in {durations.Sum():0} ms; {string.Join(", ", slowest)}; log: {MeasureLog(options)}");
            return durations.Max();
        }
    }

    private async Task<List<Figure>> MeasureClusterAsync()
    {
        var postgres = new LocalPostgres();
        try
        {
            var database = await postgres.TryBeginAsync() ? await postgres.CreateDatabaseAsync() : throw new InvalidOperationException(LocalPostgres.Missing);
            var sqlite = await MeasureSqliteAsync(postgres);
            await using var peer = new AgentPeer(GetOptions("cluster", settings.Program) with { Environment = ClusterProcesses.CreateEnvironment(database) });
            await peer.StartAsync();
            peer.AddFollower();
            peer.AddFollower();
            var all = await Eventually.PollAsync(() => LocalPostgres.ListProcessesAsync(database), known => known.Count(process => process.IsMember) == 2, 600);
            int[] processes = [.. all.OrderByDescending(process => process.IsLeader).Select(process => process.ProcessId)];
            var three = await MeasureLoadAsync(peer, processes, postgres);
            var even = await MeasureEvenLoadAsync(peer, processes);
            return
            [
                new($"rated runs, 3 processes of {CoresPerProcess} cores", three.PerSecond, "/s", sqlite.PerSecond, "SQLite peer", RatioAtLeast: 1.7),
                new("CPU time per run, 3 processes", three.CpuMs, "ms", sqlite.CpuMs, "SQLite peer"),
                new("used share of the CPU quota, least busy process", three.MinUsedPercent, "%", sqlite.MinUsedPercent, "SQLite peer"),
                new("PostgreSQL's CPU time per run", three.DatabaseMs, "ms", three.CpuMs, "3 processes"),
                new("the leader's CPU time per run, with evenly spread requests", even[0], "ms", even.Sum(), "3 processes", RatioAtMost: 0.45),
            ];
        }
        finally
        {
            await postgres.EndAsync();
        }
    }

    private async Task<Load> MeasureSqliteAsync(LocalPostgres postgres)
    {
        await using var peer = new AgentPeer(GetOptions("sqlite", settings.Program));
        await peer.StartAsync();
        return await MeasureLoadAsync(peer, [peer.Leader.ProcessId], postgres);
    }

    // Each process has its own agents, as behind a balancer that counts connections. Requests in turn would saturate only the leader.
    private async Task<Load> MeasureLoadAsync(AgentPeer peer, int[] processes, LocalPostgres postgres)
    {
        var apis = await peer.ConnectAsync();

        // Under load, the runtime's background compilation lags behind. It took a fifth of a new follower's quota.
        for (var round = 0; round < WarmUpRounds; round++)
        {
            await Task.WhenAll(apis.Select(api => RepeatAsync(settings.Runs / WarmUpRounds, _ => peer.Agent.RunAsync(api))));
            await Task.Delay(CompilationPause, cancellationToken);
        }

        using var quotas = CpuQuotas.TryApply(processes, CoresPerProcess) ?? throw new InvalidOperationException("CPU quotas need root and cgroup v1.");
        var runs = new int[apis.Count];
        var databaseBefore = postgres.GetCpuMs();
        var clock = Stopwatch.StartNew();
        var used = await MeasureCpuMsAsync(processes, () => Task.WhenAll(Enumerable.Range(0, SaturatingAgents * apis.Count).Select(RunAgentAsync)));
        var quotaMs = CoresPerProcess * clock.Elapsed.TotalMilliseconds;
        var total = runs.Sum();
        report($"runs by process: {string.Join(", ", runs)}; used quotas: {string.Join(", ", used.Select(ms => $"{ms / quotaMs:P0}"))}");
        return new(total / clock.Elapsed.TotalSeconds, used.Sum() / total, (postgres.GetCpuMs() - databaseBefore) / total, 100 * used.Min() / quotaMs);

        async Task RunAgentAsync(int agent)
        {
            while (clock.Elapsed < settings.Duration && !cancellationToken.IsCancellationRequested)
            {
                await peer.Agent.RunAsync(apis[agent % apis.Count]);
                Interlocked.Increment(ref runs[agent % apis.Count]);
            }
        }
    }

    // Shares are measured without quotas, which would make them equal.
    private async Task<double[]> MeasureEvenLoadAsync(AgentPeer peer, int[] processes)
    {
        var apis = await peer.ConnectAsync();
        var used = await MeasureCpuMsAsync(processes, () => RepeatAsync(settings.Runs, i => peer.Agent.RunAsync(apis[i % apis.Count])));
        return Array.ConvertAll(used, ms => ms / settings.Runs);
    }

    private async Task<double[]> MeasureCpuMsAsync(int[] processes, Func<Task> work)
    {
        var meters = Array.ConvertAll(processes, process => new ServerMeter(process, home));
        var before = Array.ConvertAll(meters, meter => meter.CpuMs);
        await work();
        return [.. meters.Zip(before, (meter, start) => meter.CpuMs - start)];
    }

    private async Task<List<Figure>> MeasureTenantsAsync()
    {
        var options = GetOptions("tenants", settings.Program);
        await using var peer = new AgentPeer(options);
        await peer.StartAsync();
        var apis = new ApiClient[Tenants];
        await RepeatAsync(Tenants, async i =>
        {
            apis[i] = (await peer.ConnectAsync($"tenant-{i}"))[0];
            await peer.Leader.Api.CallAsync("lessons.add", new() { ["text"] = FleetAgent.GetLesson(i), ["taskType"] = $"tenant-{i}" });
        });
        report($"created {Tenants} tenants");
        await RepeatAsync(Tenants, i => peer.Agent.RunAsync(apis[i]));
        var meter = new ServerMeter(peer.Leader.ProcessId, options.DataDirectory);
        var many = await meter.MeasureAsync(
            () => peer.Agent.RunAsync(apis[Random.Shared.Next(Tenants)]),
            AgentsPerProcess,
            settings.Duration,
            cancellationToken
        );
        var one = await meter.MeasureAsync(() => peer.Agent.RunAsync(apis[0]), AgentsPerProcess, settings.Duration, cancellationToken);
        return
        [
            new($"CPU time per realistic run, {Tenants} tenants", many.CpuMs, "ms", one.CpuMs, "1 tenant"),
            new($"private memory, {Tenants} tenants", meter.PrivateMiB, "MiB"),
            new("rated runs of one token", one.PerSecond, "/s"),
        ];
    }

    private sealed record RunCost(double CpuMs, double StoredKilobytes);

    private sealed record Load(double PerSecond, double CpuMs, double DatabaseMs, double MinUsedPercent);
}
