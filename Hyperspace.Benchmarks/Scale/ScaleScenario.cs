using System.Diagnostics;
using Akka.Actor;
using Akka.Hosting;
using Hyperspace.Actors;
using Hyperspace.Actors.Learning;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Network.Circles.Membership;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Benchmarks.Loop;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Matrix;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.Transport;
using Microsoft.Data.Sqlite;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Benchmarks.Scale;

/// <summary>
/// Benchmarks one full peer that follows many task types and ingests signed records from many authors as gossip, while serving occasional queries. The peer is
/// then restarted and queried again. Every task type is queried before memory is measured, so that the working sets reach their memory limit.
/// </summary>
internal sealed class ScaleScenario(int records, int taskTypes, int capabilities, Action<string> progress)
{
    private const int Batch = 4_096;
    private const int QueriesPerBatch = 16;
    private const int Queries = 1_000;

    // The heap limit for a peer on a small machine, regardless of data size: 128 MiB for working sets and the same again for everything else.
    private const double MaxHeapMiB = 256;
    private const double MebiByte = 1 << 20;

    private static readonly int[] Checkpoints = [100_000, 300_000, 1_000_000];
    private static readonly TimeSpan Timeout = TimeSpan.FromMinutes(5);

    private readonly ScaleLoad _load = new(taskTypes);
    private readonly Random _random = new(1);

    public async Task<ScaleReport> RunAsync(CancellationToken cancellationToken)
    {
        var directory = Directory.CreateTempSubdirectory("hyperspace-scale-");
        try
        {
            var figures = new List<Figure>();
            List<ScalePoint> points;
            using (var host = await StartAsync(directory.FullName, cancellationToken))
            {
                figures.Add(new Figure("managed heap before ingestion", GetHeapMiB(), "MiB"));
                await OfferAsync(host, cancellationToken);
                points = await IngestAsync(host, directory.FullName, cancellationToken);
                figures.AddRange(await MeasureQueriesAsync(host, "", cancellationToken));
                await host.StopAsync(cancellationToken);
            }

            using var process = Process.GetCurrentProcess();
            figures.Add(new Figure("peak resident memory, including the signing authors", process.PeakWorkingSet64 / MebiByte, "MiB"));
            figures.Add(new Figure("bytes on disk per record", GetFileSize(directory.FullName, "runs.db*") / (double)records, "B"));
            figures.Add(new Figure("total size of the peer's files", GetFileSize(directory.FullName, "*") / MebiByte, "MiB"));
            figures.Insert(1, new Figure("maximum managed heap during ingestion", points.Max(point => point.HeapMiB), "MiB", AtMost: MaxHeapMiB));

            progress("restart");
            var restart = Stopwatch.StartNew();
            using var restarted = await StartAsync(directory.FullName, cancellationToken);
            await QueryAsync(restarted, 0);
            figures.Add(new Figure("time from restart to the first response", restart.Elapsed.TotalSeconds, "s"));
            await QueryEachTaskTypeAsync(restarted);
            figures.Add(new Figure("time from restart until every task type has responded", restart.Elapsed.TotalSeconds, "s"));
            figures.Add(new Figure("managed heap after the restart", GetHeapMiB(), "MiB", AtMost: MaxHeapMiB));
            figures.AddRange(await MeasureQueriesAsync(restarted, " after the restart", cancellationToken));
            figures.Add(new Figure("records lost", records - CountRows(directory.FullName, "runs.db", "copies"), "records", AtMost: 0));
            figures.Add(new Figure("capabilities lost", capabilities - CountRows(directory.FullName, "matrix.db", "capabilities"), "capabilities", AtMost: 0));
            await restarted.StopAsync(cancellationToken);
            return new ScaleReport(taskTypes, points, figures);
        }
        finally
        {
            directory.Delete(recursive: true);
        }
    }

    private static async Task<IHost> StartAsync(string directory, CancellationToken cancellationToken)
    {
        var builder = new HostApplicationBuilder(new HostApplicationBuilderSettings { DisableDefaults = true });
        builder.Logging.AddConsole(console => console.LogToStandardErrorThreshold = LogLevel.Trace).SetMinimumLevel(LogLevel.Warning);
        builder.Services.AddHyperspacePeer(
            new PeerOptions
            {
                DataDirectory = directory,

                // Disable the per-author rate limit, the traffic budgets and the strangers' quota, because the benchmark measures ingestion.
                Learning = new LearningOptions
                {
                    TrafficBudgetFactor = 1e6,
                    MaxRecordsPerAuthorPerMinute = int.MaxValue,
                    Experience = new ExperienceLimits { MaxStrangerBytes = long.MaxValue },
                },
            },
            new LearningModule()
        );
        builder.Services.AddSingleton<IPeerDirectory>(s => new TrustingDirectory(s.GetRequiredService<PeerDirectory>()));
        var host = builder.Build();
        await host.StartAsync(cancellationToken);
        return host;
    }

    private static ActorRegistry GetActors(IHost host) => host.Services.GetRequiredService<ActorRegistry>();

    private static double GetHeapMiB() => GC.GetTotalMemory(forceFullCollection: true) / MebiByte;

    private static long GetFileSize(string directory, string files) =>
        new DirectoryInfo(directory).GetFiles(files, SearchOption.AllDirectories).Sum(file => file.Length);

    private static long CountRows(string directory, string file, string table) => ExecuteScalar(directory, file, $"SELECT count(*) FROM {table}");

    private static long ExecuteScalar(string directory, string file, string sql)
    {
        using var connection = new SqliteConnection(
            new SqliteConnectionStringBuilder { DataSource = Path.Combine(directory, file), Mode = SqliteOpenMode.ReadOnly }.ToString()
        );
        connection.Open();
        using var command = connection.CreateCommand();
        command.CommandText = sql;
        return (long)command.ExecuteScalar()!;
    }

    private async Task OfferAsync(IHost host, CancellationToken cancellationToken)
    {
        var matrix = GetActors(host).Get<ActorKeys.Matrix>();
        foreach (var offered in ScaleLoad.CreateCapabilities(capabilities))
        {
            matrix.Tell(offered);
        }

        await matrix.Ask<object>(new MatrixCommands.Search(ScaleLoad.GetSearchQuery(0), [], 1), Timeout, cancellationToken);
    }

    private async Task<List<ScalePoint>> IngestAsync(IHost host, string directory, CancellationToken cancellationToken)
    {
        var entities = await FollowAsync(host, cancellationToken);
        var points = new List<ScalePoint>();
        var watch = new Stopwatch();
        var (done, before) = (0, 0);
        var checkpoints = new Queue<int>(Checkpoints.Where(checkpoint => checkpoint < records).Append(records));
        while (done < records)
        {
            cancellationToken.ThrowIfCancellationRequested();

            // Signing is done by the authors, so it is excluded from the measurement.
            var batch = Enumerable.Range(done, Math.Min(Batch, Math.Min(checkpoints.Peek(), records) - done)).AsParallel().Select(_load.CreateRecord).ToList();
            watch.Start();
            foreach (var (taskType, envelope) in batch)
            {
                entities[taskType].Tell(new GossipReceived(Topics.Trajectories(ScaleLoad.GetTaskType(taskType)), "a peer", envelope));
            }

            done += batch.Count;
            await Task.WhenAll(Enumerable.Range(0, QueriesPerBatch).Select(_ => QueryAsync(host, _random.Next(taskTypes))));
            while (ExecuteScalar(directory, "runs.db", "SELECT coalesce(max(place), 0) FROM envelopes") < done)
            {
                cancellationToken.ThrowIfCancellationRequested();
                await Task.Yield();
            }

            watch.Stop();
            if (done == checkpoints.Peek())
            {
                await QueryEachTaskTypeAsync(host);
                points.Add(
                    new ScalePoint(
                        done,
                        (done - before) / watch.Elapsed.TotalSeconds,
                        Environment.WorkingSet / MebiByte,
                        GetHeapMiB(),
                        GetFileSize(directory, "runs.db*") / MebiByte
                    )
                );
                progress($"{done:N0} records, {points[^1].PerSecond:N0}/s, heap {points[^1].HeapMiB:N0} MiB, working set {points[^1].WorkingSetMiB:N0} MiB");
                before = checkpoints.Dequeue();
                watch.Reset();
            }
        }

        return points;
    }

    private async Task<IReadOnlyList<IActorRef>> FollowAsync(IHost host, CancellationToken cancellationToken)
    {
        var learning = GetActors(host).Get<ActorKeys.Learning>();
        var region = GetActors(host).Get<LearningKeys.Examples>().Path.ToStringWithoutAddress();
        var entities = new List<IActorRef>();
        for (var i = 0; i < taskTypes; i++)
        {
            await learning.Ask<TaskTypeFollowed>(new TrajectoryCommands.Follow(ScaleLoad.GetTaskType(i)), Timeout, cancellationToken);

            // Gossip messages go directly to the subscribing actor, not through the shard region.
            entities.Add(
                await host
                    .Services.GetRequiredService<ActorSystem>()
                    .ActorSelection($"{region}/{ScaleLoad.GetTaskType(i)}")
                    .ResolveOne(Timeout, cancellationToken)
            );
        }

        return entities;
    }

    private async Task QueryAsync(IHost host, int taskType)
    {
        var found = await GetActors(host)
            .Get<ActorKeys.Learning>()
            .Ask<TrajectoryMatches>(new TrajectoryCommands.Query(ScaleLoad.GetTaskType(taskType), ScaleLoad.GetInput(_random.Next(200)), 10), Timeout);
        if (found.Trajectories.Any(run => run.TaskType != ScaleLoad.GetTaskType(taskType)))
        {
            throw new InvalidOperationException("A query returned a run of a different task type.");
        }
    }

    private async Task QueryEachTaskTypeAsync(IHost host)
    {
        foreach (var batch in Enumerable.Range(0, taskTypes).Chunk(QueriesPerBatch))
        {
            await Task.WhenAll(batch.Select(taskType => QueryAsync(host, taskType)));
        }
    }

    private async Task<IEnumerable<Figure>> MeasureQueriesAsync(IHost host, string when, CancellationToken cancellationToken)
    {
        var (any, same, search) = (new Latencies(), new Latencies(), new Latencies());
        var matrix = GetActors(host).Get<ActorKeys.Matrix>();
        for (var i = 0; i < Queries; i++)
        {
            var taskType = _random.Next(taskTypes);
            any.Add(await TimeAsync(() => QueryAsync(host, taskType)));
            same.Add(await TimeAsync(() => QueryAsync(host, taskType)));
            search.Add(await TimeAsync(() => matrix.Ask<object>(new MatrixCommands.Search(ScaleLoad.GetSearchQuery(i), [], 10), Timeout, cancellationToken)));
        }

        return
        [
            new Figure($"query of any task type{when}, p50", any.Percentile(0.5), "ms"),
            new Figure($"query of any task type{when}, p99", any.Percentile(0.99), "ms"),
            new Figure($"query of an active task type{when}, p50", same.Percentile(0.5), "ms"),
            new Figure($"query of an active task type{when}, p99", same.Percentile(0.99), "ms"),
            new Figure($"search over {capabilities:N0} capabilities{when}, p50", search.Percentile(0.5), "ms"),
            new Figure($"search over {capabilities:N0} capabilities{when}, p99", search.Percentile(0.99), "ms"),
        ];
    }

    private static async Task<TimeSpan> TimeAsync(Func<Task> act)
    {
        var start = Stopwatch.GetTimestamp();
        await act();
        return Stopwatch.GetElapsedTime(start);
    }
}
