using System.CommandLine;
using System.Text.Json;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Runtime.Persistence.Sqlite;
using Hyperspace.Benchmarks.Soak;
using Hyperspace.Tests.Network;
using Hyperspace.Tests.Retention;

namespace Hyperspace.Benchmarks.Fleet;

/// <summary>The <c>fleet soak</c> command, which checks that a simulated year of rated runs leaves disk, memory and the lessons' quota flat.</summary>
internal static class FleetSoakCommand
{
    private const int Months = 12;
    private const int StepsPerMonth = 6;
    private const int Lessons = 200;
    private static readonly TimeSpan Step = TimeSpan.FromDays(5);

    public static Command Create(Option<bool> json)
    {
        var runs = new Option<int>("--runs") { Description = "The number of rated runs in the year.", DefaultValueFactory = _ => 1_000_000 };
        var whole = new Option<double>("--whole")
        {
            Description = "The share of runs that have lessons, five calls and a poll. The others are only a task, an answer and a reward, which is faster.",
            DefaultValueFactory = _ => 1,
        };
        var command = new Command("soak", "Record and rate runs over a simulated year. Exit with code 1 if disk, memory or quota use grows.") { runs, whole };
        command.SetAction(
            async (parsed, cancellationToken) =>
            {
                Action<string> print = parsed.GetValue(json) ? _ => { } : Console.Out.WriteLine;
                var months = await RunAsync(parsed.GetValue(runs), parsed.GetValue(whole), print, cancellationToken);
                var isFlat =
                    SoakCommand.IsFlat(months, month => month.DiskMegabytes)
                    && SoakCommand.IsFlat(months, month => month.HeapMegabytes)
                    && months[^1].QuotaBytes <= months[0].QuotaBytes;
                var summary = $"\n{(isFlat ? "Flat" : "GROWING")}. A private lesson was added after the last run.";
                Console.Out.WriteLine(parsed.GetValue(json) ? JsonSerializer.Serialize(new { months, isFlat }, JsonSerializerOptions.Web) : summary);
                return isFlat ? 0 : 1;
            }
        );
        return command;
    }

    private static async Task<List<SoakMonth>> RunAsync(int runs, double whole, Action<string> print, CancellationToken cancellationToken)
    {
        await using var network = TestNetwork.OnRealTime();
        var peer = await network.StartAsync("fleet");
        var agent = new FleetAgent(peer.Api);
        var parallel = new ParallelOptions { MaxDegreeOfParallelism = 64, CancellationToken = cancellationToken };
        await Parallel.ForAsync(0, Lessons, parallel, async (i, _) => await agent.AddLessonAsync(i));
        var months = new List<SoakMonth>();
        var made = 0;
        print("| Month | Rated runs | Disk, MB | Heap, MB | Quota used, bytes |\n|---|---|---|---|---|");
        for (var step = 1; step <= Months * StepsPerMonth; step++)
        {
            var due = (int)((long)runs * step / (Months * StepsPerMonth));
            await Parallel.ForAsync(made, due, parallel, async (i, _) => await (i % 100 < 100 * whole ? agent.RunAsync() : agent.RunBrieflyAsync()));
            made = due;

            // Skipped time fires no timer, so the hourly sweeps are started here.
            await network.AgeAsync(Step);
            await peer.Get<IRunStore>().ExpireAsync();
            peer.Get<RecordStore>().Prune();
            if (step % StepsPerMonth == 0)
            {
                var disk = new DirectoryInfo(peer.DataDirectory).EnumerateFiles("*", SearchOption.AllDirectories).Sum(file => file.Length);
                var month = new SoakMonth(months.Count + 1, made, disk / 1e6, GC.GetTotalMemory(forceFullCollection: true) / 1e6, GetQuotaBytes(peer));
                months.Add(month);
                print($"| {month.Month} | {made:N0} | {month.DiskMegabytes:0.0} | {month.HeapMegabytes:0.0} | {month.QuotaBytes:N0} |");
            }
        }

        await agent.AddLessonAsync(Lessons);
        return months;
    }

    private static long GetQuotaBytes(TestPeer peer)
    {
        using var records = new SqliteDatabase(Path.Combine(peer.DataDirectory, RecordStore.FileName), "");
        return records.Read(file => (long)file.Scalar("SELECT sum(bytes) FROM usage WHERE NOT is_history")!);
    }

    private sealed record SoakMonth(int Month, int Runs, double DiskMegabytes, double HeapMegabytes, long QuotaBytes);
}
