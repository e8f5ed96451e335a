using System.Text.Json.Nodes;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Actors.Runtime.Persistence.Sqlite;
using Hyperspace.Benchmarks.Loop;
using Hyperspace.Benchmarks.Speed;
using Hyperspace.Host.Api;
using Hyperspace.Tests;
using Hyperspace.Tests.Circles;
using Hyperspace.Tests.Interop;

namespace Hyperspace.Benchmarks.Fleet;

/// <summary>The settings of <c>bench fleet</c>. A null program is this build, and a null baseline is none.</summary>
internal sealed record FleetSettings(string? Program, string? Baseline, IReadOnlyList<string> Parts, int Lessons, int Runs, int History, TimeSpan Duration);

/// <summary>Measures rated runs, their dependence on the history, and a new replica.</summary>
internal sealed class FleetScenario(FleetSettings settings, string home, Action<string> report, CancellationToken cancellationToken)
{
    public static readonly IReadOnlyList<string> PartNames = ["cost", "replica", "history", "mem0", .. ConversationScenario.PartNames];

    private const int Agents = 64;
    private const int WarmUpRuns = 400;
    private const int Mem0Runs = 10;

    // A baseline that embeds every lesson would take minutes.
    private const double MaxReplicaCpuMs = 60_000;

    public async Task<List<Figure>> RunAsync()
    {
        var builds = new[] { (Name: "build", settings.Program), (Name: "baseline", Program: settings.Baseline) }[..(settings.Baseline is null ? 1 : 2)];
        var options = Array.ConvertAll(builds, build => new ChildPeerOptions(build.Name, Path.Combine(home, build.Name)) { Program = build.Program });
        await Task.WhenAll(settings.Parts.All(ConversationScenario.PartNames.Contains) ? [] : options.Select(FillAsync));
        var figures = await new ConversationScenario(settings, home, report, cancellationToken).RunAsync();
        if (settings.Parts.Contains("cost") || settings.Parts.Contains("mem0"))
        {
            figures.AddRange(await CompareCostsAsync(options));
        }

        if (settings.Parts.Contains("history"))
        {
            var (first, run) = await MeasureRestartedAsync(options[0]);
            var stored = GrowHistory(options[0].DataDirectory, settings.History);
            var (laterFirst, laterRun) = await MeasureRestartedAsync(options[0]);
            figures.Add(new($"CPU time per rated run, {settings.History} stored runs", laterRun, "ms", run, $"{stored} runs", RatioAtMost: 1.3));
            figures.Add(new($"CPU time of the first recording, {settings.History} stored runs", laterFirst, "ms", first, $"{stored} runs", RatioAtMost: 1.3));
        }

        if (settings.Parts.Contains("replica"))
        {
            var replicas = await Task.WhenAll(options.Select(MeasureReplicaAsync));
            var (now, old) = (replicas[0], replicas.ElementAtOrDefault(1));
            var name = old is { IsIdle: false } ? "baseline, still busy" : "baseline";
            figures.Add(new("new replica: CPU time until idle", now.CpuSeconds, "s", old?.CpuSeconds, name, RatioAtMost: 0.33));
            figures.Add(new("new replica: private memory", now.PrivateMiB, "MiB", old?.PrivateMiB, name, RatioAtMost: 0.75));
        }

        return figures;
    }

    // Embedding is measured on the replica. Here, it would only delay a baseline.
    private Task<ChildPeer> StartWithoutModelAsync(ChildPeerOptions options) =>
        ChildPeer.StartAsync(options with { Arguments = ["--embedder", "none"] }, cancellationToken);

    private Task RepeatAsync(int count, Func<int, Task> operation) =>
        Parallel.ForAsync(0, count, new ParallelOptions { MaxDegreeOfParallelism = 16, CancellationToken = cancellationToken }, async (i, _) =>
            await operation(i)
        );

    private async Task FillAsync(ChildPeerOptions options)
    {
        await using var peer = await StartWithoutModelAsync(options);
        await TestCircles.CreateAsync([peer.Api]);
        var agent = new FleetAgent(peer.Api);
        await RepeatAsync(settings.Lessons, agent.AddLessonAsync);
        report($"{options.Name}: added {settings.Lessons} lessons");
        await RepeatAsync(settings.Runs - WarmUpRuns, _ => agent.RecordAsync());
        report($"{options.Name}: recorded the earlier runs");
    }

    private async Task<Costs> MeasureAsync(string name, ApiClient api, ServerMeter meter)
    {
        var agent = new FleetAgent(api) { FirstRun = settings.Runs };
        await RepeatAsync(Math.Min(WarmUpRuns, settings.Runs), _ => agent.RunAsync());
        await meter.WaitUntilIdleAsync(cancellationToken);
        var many = await meter.MeasureAsync(agent.RunAsync, Agents, settings.Duration, cancellationToken);
        var one = await meter.MeasureAsync(agent.RunAsync, 1, settings.Duration, cancellationToken);
        var costs = new Costs(one, many, await meter.MeasureAsync(agent.RequestLessonsAsync, 1, settings.Duration, cancellationToken));
        report($"{name}: {costs}");
        return costs;
    }

    private async Task<List<Figure>> CompareCostsAsync(ChildPeerOptions[] builds)
    {
        var measured = new List<Costs>();
        foreach (var options in builds)
        {
            await using var peer = await StartWithoutModelAsync(options);
            measured.Add(await MeasureAsync(options.Name, peer.Api, new(peer.ProcessId, options.DataDirectory)));
        }

        var folder = Directory.CreateDirectory(Path.Combine(home, FloorServer.Name)).FullName;
        await using var server = await ServerProcess.StartAsync(FloorServer.Name, [folder], cancellationToken);
        using var api = new ApiClient(new HttpClient(new SocketsHttpHandler { UseProxy = false }), new Uri(server.Address), "none");
        var floor = await MeasureAsync(FloorServer.Name, api, new(server.ProcessId, folder));
        var (now, old) = (measured[0], measured.ElementAtOrDefault(1));
        Figure Compare(string name, string unit, Func<Costs, double> value) => new(name, value(now), unit, old is null ? null : value(old), "baseline");
        return
        [
            Compare("CPU time per rated run, 1 agent", "ms", costs => costs.One.CpuMs) with
            {
                RatioAtMost = 0.3,
            },
            Compare("CPU time per rated run, 64 agents", "ms", costs => costs.Many.CpuMs) with
            {
                RatioAtMost = 0.3,
            },
            new("CPU time per rated run, 1 agent", now.One.CpuMs, "ms", floor.One.CpuMs, "floor", RatioAtMost: 20),
            new("CPU time per rated run, 64 agents", now.Many.CpuMs, "ms", floor.Many.CpuMs, "floor", RatioAtMost: 20),
            Compare("rated runs, 64 agents", "/s", costs => costs.Many.PerSecond) with
            {
                RatioAtLeast = 3,
            },
            Compare("written per rated run, 1 agent", "kB", costs => costs.One.WrittenKilobytes) with
            {
                RatioAtMost = 0.3,
            },
            Compare("written per rated run, 64 agents", "kB", costs => costs.Many.WrittenKilobytes) with
            {
                RatioAtMost = 0.3,
            },
            Compare("commits per rated run, 64 agents", "", costs => costs.Many.Commits) with
            {
                RatioAtMost = 0.3,
            },
            Compare("CPU time of the request for lessons", "ms", costs => costs.Lessons.CpuMs) with
            {
                RatioAtMost = 0.6,
            },
            .. settings.Parts.Contains("mem0") ? await CompareMem0Async(now) : [],
        ];
    }

    private async Task<List<Figure>> CompareMem0Async(Costs costs)
    {
        if (await NpmFolder.InstallAsync("mem0") is { } missing)
        {
            throw new InvalidOperationException($"Cannot measure Mem0. {missing}");
        }

        var runs = Enumerable.Range(1, Mem0Runs).Select(i => new JsonObject { ["task"] = FleetAgent.GetTask(i), ["run"] = FleetAgent.GetRun(i) });
        var workload = new JsonObject
        {
            ["lessons"] = new JsonArray([.. Enumerable.Range(0, settings.Lessons).Select(FleetAgent.GetLesson)]),
            ["runs"] = new JsonArray([.. runs]),
        };
        var path = Path.Combine(Directory.CreateDirectory(Path.Combine(home, "mem0")).FullName, "workload.json");
        await File.WriteAllTextAsync(path, workload.ToJsonString(), cancellationToken);
        var mem0 = await NpmFolder.RunScriptAsync("mem0", "fleet.mjs", path);
        report($"mem0: {mem0.ToJsonString()}");
        return
        [
            new("CPU time per rated run, 1 agent", costs.One.CpuMs, "ms", (double)mem0["searchMs"]! + (double)mem0["storeMs"]!, "Mem0"),
            new("the same without the request for lessons", costs.One.CpuMs - costs.Lessons.CpuMs, "ms", (double)mem0["storeMs"]!, "Mem0"),
        ];
    }

    private async Task<(double FirstRecordingMs, double RunMs)> MeasureRestartedAsync(ChildPeerOptions options)
    {
        await using var peer = await StartWithoutModelAsync(options);
        var meter = new ServerMeter(peer.ProcessId, options.DataDirectory);
        var agent = new FleetAgent(peer.Api) { FirstRun = settings.History };
        await meter.WaitUntilIdleAsync(cancellationToken);
        var before = meter.CpuMs;
        await agent.RecordAsync();
        var first = meter.CpuMs - before;
        await RepeatAsync(WarmUpRuns, _ => agent.RunAsync());
        await meter.WaitUntilIdleAsync(cancellationToken);
        var cost = await meter.MeasureAsync(agent.RunAsync, Agents, settings.Duration, cancellationToken);
        report($"restarted: first recording {first} ms, {cost}");
        return (first, cost.CpuMs);
    }

    /// <summary>Copies a stopped peer's runs under new locators, which is far faster than recording as many. Returns the earlier number of runs.</summary>
    public static long GrowHistory(string directory, long runs)
    {
        using var database = new SqliteDatabase(Path.Combine(directory, RunFile.FileName), "");
        const string Copied = "SELECT group_concat(name) FROM pragma_table_info('runs') WHERE name NOT IN ('number', 'locator')";
        var columns = database.Write(file => file.Scalar(Copied));
        var stored = database.Write(file => (long)file.Scalar("SELECT max(number) FROM runs")!);
        var copyRuns = $"INSERT INTO runs (number, locator, {columns}) SELECT number + $0, randomblob(32), {columns} FROM runs WHERE number <= $1";
        for (var offset = stored; offset < runs; offset += stored)
        {
            object[] range = [offset, Math.Min(stored, runs - offset)];
            database.Write(file =>
            {
                file.Execute(copyRuns, range);
                file.Execute("INSERT INTO contents SELECT number + $0, bytes FROM contents WHERE number <= $1", range);
            });
        }

        return stored;
    }

    private async Task<Replica> MeasureReplicaAsync(ChildPeerOptions source)
    {
        await using var peer = await StartWithoutModelAsync(source);
        var options = source with { Name = source.Name + "-replica", DataDirectory = source.DataDirectory + "-replica" };
        await using var replica = await ChildPeer.StartAsync(options, cancellationToken);
        var meter = new ServerMeter(replica.ProcessId, options.DataDirectory);
        await TestCircles.JoinAsync(peer.Api, replica.Api);
        await meter.WaitUntilIdleAsync(cancellationToken, MaxReplicaCpuMs);
        await new FleetAgent(replica.Api).RunAsync();
        var isIdle = await meter.WaitUntilIdleAsync(cancellationToken, MaxReplicaCpuMs);
        var measured = new Replica(meter.CpuMs / 1000, meter.PrivateMiB, isIdle);
        var lessons = (int)(await replica.Api.CallAsync("lessons.list", new() { ["limit"] = 1 }, cancellationToken))!["total"]!;
        report($"{options.Name}: {measured}, {lessons} lessons");
        return lessons >= settings.Lessons ? measured : throw new InvalidOperationException($"The replica has {lessons} of {settings.Lessons} lessons.");
    }

    private sealed record Costs(OperationCost One, OperationCost Many, OperationCost Lessons);

    private sealed record Replica(double CpuSeconds, double PrivateMiB, bool IsIdle);
}
