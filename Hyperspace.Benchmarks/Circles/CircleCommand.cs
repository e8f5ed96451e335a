using System.CommandLine;
using System.Diagnostics;
using System.Globalization;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Runtime.Persistence.Sqlite;
using Hyperspace.Benchmarks.Compare;
using Hyperspace.Benchmarks.Lessons;
using Hyperspace.Benchmarks.Loop;
using Hyperspace.Libp2p.Keys;
using Hyperspace.Tests;

namespace Hyperspace.Benchmarks.Circles;

/// <summary>
/// The <c>circle</c> command, which measures the cost of joining a large circle and of adding to it. It reads <c>/proc</c>, so it needs Linux.
/// </summary>
internal static class CircleCommand
{
    private const int SharedLessons = 5_000;
    private const int Members = 10;

    // Enough to include several checkpoints of the write-ahead log.
    private const int WriteSamples = 500;

    private static readonly TimeSpan MaxDuration = TimeSpan.FromHours(1);

    public static Command Create(Option<bool> json)
    {
        var baseline = new Option<DirectoryInfo?>("--baseline") { Description = "A packed earlier build to measure in the same run (default: none)." };
        var build = new Option<DirectoryInfo?>("--build") { Description = "The packed build to measure (default: this build)." };
        var lessons = new Option<int>("--lessons") { Description = "The largest number of lessons.", DefaultValueFactory = _ => 100_000 };
        var command = new Command("circle", "Measure a new member's CPU time and download, and the bytes written for one more lesson.")
        {
            baseline,
            build,
            lessons,
        };
        command.SetAction(
            async (parsed, cancellationToken) =>
            {
                string? Locate(Option<DirectoryInfo?> option) =>
                    parsed.GetValue(option) is { } folder
                        ? BuildLocator.FindProgram(folder) ?? throw new FileNotFoundException($"No build in {folder}.")
                        : null;

                using var deadline = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
                deadline.CancelAfter(MaxDuration);
                var directory = Directory.CreateTempSubdirectory("hyperspace-bench-");
                try
                {
                    var reference = MeasureReference(directory.FullName);
                    Console.Error.WriteLine($"reference: {reference:0.00} s");
                    var figures = await MeasureAsync("this build", Locate(build), parsed.GetValue(lessons), reference, directory, deadline.Token);
                    figures.AddRange(
                        Locate(baseline) is { } old ? await MeasureAsync("baseline", old, SharedLessons, reference, directory, deadline.Token) : []
                    );
                    var report = new FigureReport(figures);
                    Console.Out.WriteLine(parsed.GetValue(json) ? report.ToJson() : report.ToMarkdown());
                }
                finally
                {
                    directory.Delete(recursive: true);
                }
            }
        );
        return command;
    }

    // Halves of three sample lessons, so that the texts have real words and are not near-duplicates.
    private static string GetText(int number)
    {
        var random = new Random(number);
        var parts = Enumerable.Range(0, 3).Select(_ => LessonData.Lessons[random.Next(LessonData.Lessons.Count)].Text.Split(' '));
        return $"{string.Join(' ', parts.SelectMany(words => words.Skip(random.Next(words.Length / 2)).Take(words.Length / 2)))} case{number}";
    }

    /// <summary>Returns the CPU seconds for cloning the texts with Git, checking one signature for each, and building an FTS5 index.</summary>
    private static double MeasureReference(string directory)
    {
        string Run(string script)
        {
            using var shell = Process.Start(new ProcessStartInfo("bash", ["-ec", script]) { WorkingDirectory = directory, RedirectStandardOutput = true })!;
            var output = shell.StandardOutput.ReadToEnd();
            shell.WaitForExit();
            return shell.ExitCode == 0 ? output : throw new InvalidOperationException($"The command failed: {script}");
        }

        using var keys = KeyPair.Generate();
        var origin = Directory.CreateDirectory(Path.Combine(directory, "origin")).FullName;
        List<byte[]> signatures = [];
        for (var i = 0; i < SharedLessons; i++)
        {
            File.WriteAllText(Path.Combine(origin, $"{i}.md"), GetText(i));
            signatures.Add(keys.Sign(Encoding.UTF8.GetBytes(GetText(i))));
        }

        Run("cd origin; git init -q; git add .; git -c user.name=bench -c user.email=bench@example.com commit -qm lessons; git gc -q");
        var clone = Run("LC_ALL=C TIMEFORMAT='%U %S'; { time git clone -q --no-local origin clone; } 2>&1");

        var started = Environment.CpuUsage.TotalTime;
        using var index = new SqliteStatements(SqliteFile.Open(Path.Combine(directory, "index.db"), "CREATE VIRTUAL TABLE texts USING fts5(text)"));
        using var transaction = index.BeginTransaction();
        foreach (var (i, signature) in signatures.Index())
        {
            var text = File.ReadAllBytes(Path.Combine(directory, "clone", $"{i}.md"));
            Assert.True(keys.PublicKey.Verify(text, signature));
            index.Execute("INSERT INTO texts VALUES ($0)", Encoding.UTF8.GetString(text));
        }

        transaction.Commit();
        return (Environment.CpuUsage.TotalTime - started).TotalSeconds + clone.Split(' ').Sum(time => double.Parse(time, CultureInfo.InvariantCulture));
    }

    private static async Task<List<Figure>> MeasureAsync(
        string build,
        string? program,
        int maxLessons,
        double reference,
        DirectoryInfo directory,
        CancellationToken ct
    )
    {
        List<ChildPeer> peers = [];
        List<Figure> figures = [];
        var written = 0;
        try
        {
            await CallAsync(await StartAsync(), "circle.create", new { name = "team" });
            await MeasureWritesAsync(2_000);
            await MeasureWritesAsync(SharedLessons);

            List<(double Seconds, long Bytes)> joins = [];
            while (peers.Count < Members)
            {
                joins.Add(await JoinAsync(await StartAsync()));
                Console.Error.WriteLine($"{build}, member {peers.Count}: {joins[^1].Seconds:0.00} s, {joins[^1].Bytes} bytes");
            }

            figures.Add(new($"{build}: second member's CPU time", joins[0].Seconds, "s", reference, "git, signatures, FTS5", RatioAtMost: 4));
            figures.Add(new($"{build}: tenth member's download", joins[^1].Bytes / 1000.0, "kB", joins[0].Bytes / 1000.0, "second member", RatioAtMost: 1.5));
            await Task.WhenAll(peers.Skip(1).Select(peer => peer.DisposeAsync().AsTask()));
            await (maxLessons > SharedLessons ? MeasureWritesAsync(maxLessons) : Task.CompletedTask);
            return figures;
        }
        finally
        {
            await Task.WhenAll(peers.Select(peer => peer.DisposeAsync().AsTask()));
        }

        async Task<ChildPeer> StartAsync()
        {
            var name = $"{build[..4]}{peers.Count}";
            peers.Add(await ChildPeer.StartAsync(new(name, Path.Combine(directory.FullName, name), Arguments: ["--name", name]) { Program = program }, ct));
            return peers[^1];
        }

        async Task<JsonNode> CallAsync(ChildPeer peer, string method, object parameters) =>
            (await peer.Api.CallAsync(method, JsonSerializer.SerializeToNode(parameters)!.AsObject(), ct))!;

        async Task<bool> FindsAsync(ChildPeer peer, int number) =>
            (await CallAsync(peer, "learning.recall", new { query = GetText(number) })).ToJsonString().Contains($"case{number}\"", StringComparison.Ordinal);

        async Task MeasureWritesAsync(int count)
        {
            await Parallel.ForAsync(written, count - WriteSamples, ct, async (i, _) => await CallAsync(peers[0], "lessons.add", new { text = GetText(i) }));
            await FindsAsync(peers[0], 0);
            await WaitUntilIdleAsync(peers[0], ct);
            var before = GetBytesWritten(peers[0]);
            for (written = count - WriteSamples; written < count; written++)
            {
                await CallAsync(peers[0], "lessons.add", new { text = GetText(written) });
                await FindsAsync(peers[0], written);
            }

            await WaitUntilIdleAsync(peers[0], ct);
            figures.Add(new($"{build}: written for a lesson and a search at {count}", (GetBytesWritten(peers[0]) - before) / 1000.0 / WriteSamples, "kB"));
            Console.Error.WriteLine($"{figures[^1].Name}: {figures[^1].Value:0} kB");
        }

        async Task<(double, long)> JoinAsync(ChildPeer member)
        {
            var ticket = (string)(await CallAsync(peers[0], "circle.invite", new { name = "team" }))["ticket"]!;
            var before = await WaitUntilIdleAsync(member, ct);
            await CallAsync(member, "circle.join", new { ticket });
            do
            {
                // Polling a busy peer would add to its CPU time.
                await WaitUntilIdleAsync(member, ct);
            } while (
                (int)(await CallAsync(member, "lessons.list", new { limit = 1 }))["total"]! < SharedLessons || !await FindsAsync(member, SharedLessons - 1)
            );

            var seconds = (GetCpuTime(member) - before).TotalSeconds;
            return (seconds, (await CallAsync(member, "node.info", new { }))["traffic"]!["protocols"]!.AsArray().Sum(protocol => (long)protocol!["received"]!));
        }
    }

    private static async Task<TimeSpan> WaitUntilIdleAsync(ChildPeer peer, CancellationToken cancellationToken)
    {
        TimeSpan before;
        do
        {
            before = GetCpuTime(peer);
            await Task.Delay(TimeSpan.FromSeconds(1), cancellationToken);
        } while (GetCpuTime(peer) - before > TimeSpan.FromMilliseconds(30));

        return GetCpuTime(peer);
    }

    private static TimeSpan GetCpuTime(ChildPeer peer)
    {
        using var process = Process.GetProcessById(peer.ProcessId);
        return process.TotalProcessorTime;
    }

    // wchar counts the bytes passed to write calls. Sockets use other calls.
    private static long GetBytesWritten(ChildPeer peer) =>
        long.Parse(
            File.ReadLines($"/proc/{peer.ProcessId}/io").Single(line => line.StartsWith("wchar", StringComparison.Ordinal))[6..],
            CultureInfo.InvariantCulture
        );
}
